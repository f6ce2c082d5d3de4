//! `/v2/deleted_zones` and `/v2/zones/{zone_id}/tasks/undelete`: zones that are deleted and not yet purged.

use actix_web::HttpResponse;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::zone::deleted::DeletedZone;
use schemars::JsonSchema;
use serde::Serialize;

use super::view::ZoneView;
use crate::actors::central::api::deleted_zones::{FindDeletedZones, UndeleteZone};
use crate::actors::central::api::parent::ForceUndeleteZone;
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::extract::path_id::ZonePath;
use crate::http::link::Link;
use crate::http::openapi::{self, Operation, Parameter, ZoneKindSchema};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::http::v2::collection::{Collection, filter, page_request};
use crate::http::v2::{HandlerResult, is_forced, method_not_allowed};

const SORT_KEYS: [(&str, ()); 1] = [("name", ())];
const FILTERS: [&str; 1] = ["name"];

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/deleted_zones", method_not_allowed).get(find, || {
        Operation::new("listDeletedZones", "Lists the deleted zones that can be undeleted")
            .lists::<View<'_>>("zones", openapi::Count::Always)
            .sorted(&SORT_KEYS)
            .filtered(&FILTERS)
    });
    routes.at("/zones/{zone_id}/tasks/undelete", method_not_allowed).post(undelete, || {
        Operation::new("undeleteZone", "Brings back a deleted zone with its records and DNSSEC keys")
            .with(Parameter::Force)
            .answers::<ZoneView<'_>>(202)
            .located()
            .fails(&[409, 413])
    });
}

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &SORT_KEYS, (), &FILTERS)?;
    let limit = page.limit;
    let found = ctx.central(FindDeletedZones { name: filter(&ctx, "name"), page }).await?;
    let list = Collection { collection: "zones", path: &"/v2/deleted_zones", counted: true };
    Ok(list.page(&ctx, limit, &found, |deleted| deleted.zone.id.uuid(), View::of))
}

async fn undelete(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let zone = match is_forced(&ctx)? {
        true => ctx.central(ForceUndeleteZone { zone_id: path.zone_id }).await?.into_inner(),
        false => ctx.central(UndeleteZone { id: path.zone_id }).await?,
    };
    let mut response = HttpResponse::Accepted();
    Link::zone(&ctx.base, zone.id).locate(&mut response);
    Ok(json(&mut response, &ZoneView::of(&zone, &ctx.base)))
}

/// A deleted zone that has not been purged.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DeletedZone")]
struct View<'a> {
    id: ZoneId,
    pool_id: PoolId,
    project_id: Option<&'a ProjectId>,
    #[schemars(example = "example.com.")]
    name: &'a str,
    #[serde(rename = "type")]
    #[schemars(with = "ZoneKindSchema")]
    kind: &'static str,
    description: Option<&'a str>,
    /// The last serial that was served.
    serial: u32,
    created_at: ApiTime,
    deleted_at: ApiTime,
}

impl<'a> View<'a> {
    fn of(DeletedZone { zone, deleted_at }: &'a DeletedZone) -> Self {
        Self {
            id: zone.id,
            pool_id: zone.pool_id,
            project_id: zone.project_id.as_ref(),
            name: zone.name.as_str(),
            kind: zone.kind.as_str(),
            description: zone.description.as_deref(),
            serial: zone.serial.number(),
            created_at: ApiTime(zone.created_at),
            deleted_at: ApiTime(*deleted_at),
        }
    }
}
