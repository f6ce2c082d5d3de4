//! `/v2/quota_usage`: a project's quotas beside what it uses of them.

use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::tenancy::quota::ZoneUsage;
use schemars::JsonSchema;
use serde::Serialize;

use super::quotas::{own_project, project};
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::details::GetQuotaUsage;
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::openapi::Operation;
use crate::http::routes::Routes;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/quota_usage", method_not_allowed).get(show_own, || {
        Operation::new("getOwnQuotaUsage", "Shows what the caller's project uses of its quotas")
            .answers::<View>(200)
    });
    routes.at("/quota_usage/{project_id}", method_not_allowed).get(show, || {
        Operation::new("getQuotaUsage", "Shows what a project uses of its quotas").answers::<View>(200)
    });
}

async fn show_own(ctx: Ctx) -> HandlerResult {
    respond(&ctx, own_project(&ctx)?).await
}

async fn show(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    respond(&ctx, project(&request)?).await
}

async fn respond(ctx: &Ctx, project_id: ProjectId) -> HandlerResult {
    let (quotas, usage) = ctx.central(GetQuotaUsage { project: project_id.clone() }).await?;
    let view = View {
        project_id,
        zones: QuotaView { limit: quotas.zones, used: Some(usage.zones), zone: None },
        zone_recordsets: QuotaView::per_zone(quotas.zone_recordsets, usage.recordsets),
        zone_records: QuotaView::per_zone(quotas.zone_records, usage.records),
        recordset_records: QuotaView { limit: quotas.recordset_records, used: None, zone: None },
        api_export_size: QuotaView::per_zone(quotas.api_export_size, usage.export),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

/// A project's quotas and their use.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "QuotaUsage")]
struct View {
    project_id: ProjectId,
    zones: QuotaView,
    zone_recordsets: QuotaView,
    zone_records: QuotaView,
    recordset_records: QuotaView,
    api_export_size: QuotaView,
}

/// One quota and its use.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "UsedQuota")]
struct QuotaView {
    /// -1 means unlimited.
    limit: i64,
    /// For a limit on each zone, the use of the largest. Null if it is not counted.
    used: Option<u64>,
    zone: Option<ZoneView>,
}

/// The zone that uses the most of a quota.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "LargestZone")]
struct ZoneView {
    id: ZoneId,
    name: String,
}

impl QuotaView {
    fn per_zone(limit: i64, largest: Option<ZoneUsage>) -> Self {
        let used = Some(largest.as_ref().map_or(0, |zone| zone.used));
        Self { limit, used, zone: largest.map(|zone| ZoneView { id: zone.id, name: zone.name.to_string() }) }
    }
}
