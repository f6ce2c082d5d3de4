//! `/v2/service_statuses` (alias `/v2/service_status`): the running service instances.
//!
//! Responses have exactly Designate's fields, so the internal instance id is not exposed.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use ordain_domain::ids::ServiceStatusId;
use ordain_domain::page::{ServiceFilter, ServiceSortKey};
use ordain_domain::service::instances::status::ServiceStatus;
use schemars::JsonSchema;
use serde::Serialize;

use super::collection::{Collection, filter, page_request};
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::services::{FindServiceStatuses, GetServiceStatus};
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::extract::path_id::ServicePath;
use crate::http::link::{Link, Links};
use crate::http::openapi::{self, HealthSchema, Operation};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

const PATH: &str = "/v2/service_statuses";
const SORT_KEYS: [(&str, ServiceSortKey); 6] = [
    ("created_at", ServiceSortKey::CreatedAt),
    ("id", ServiceSortKey::Id),
    ("updated_at", ServiceSortKey::UpdatedAt),
    ("hostname", ServiceSortKey::Hostname),
    ("service_name", ServiceSortKey::ServiceName),
    ("status", ServiceSortKey::Status),
];

const FILTERS: [&str; 3] = ["hostname", "service_name", "status"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/service_statuses", method_not_allowed)
        .get(find, || list("listServiceStatuses", "Lists service instances"));
    routes
        .at("/service_statuses/{service_id}", method_not_allowed)
        .get(show, || one("getServiceStatus", "Shows a service instance"));
    routes
        .at("/service_status", method_not_allowed)
        .get(find, || list("listServiceStatus", "Alias of /v2/service_statuses"));
    routes
        .at("/service_status/{service_id}", method_not_allowed)
        .get(show, || one("getServiceStatusAlias", "Alias of /v2/service_statuses/{service_id}"));
}

fn list(id: &'static str, summary: &'static str) -> Operation {
    Operation::new(id, summary)
        .lists::<StatusView<'_>>("service_statuses", openapi::Count::Never)
        .sorted(&SORT_KEYS)
        .filtered(&FILTERS)
}

fn one(id: &'static str, summary: &'static str) -> Operation {
    Operation::new(id, summary).answers::<StatusView<'_>>(200)
}

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &SORT_KEYS, ServiceSortKey::CreatedAt, &FILTERS)?;
    let limit = page.limit;
    let filter = ServiceFilter {
        hostname: filter(&ctx, "hostname"),
        service_name: filter(&ctx, "service_name"),
        status: filter(&ctx, "status"),
    };
    let found = ctx.central(FindServiceStatuses { filter, page }).await?;
    let list = Collection { collection: "service_statuses", path: &PATH, counted: false };
    Ok(list.page(&ctx, limit, &found, |status| status.id.uuid(), |status| StatusView::of(status, &ctx.base)))
}

async fn show(ctx: Ctx, path: ServicePath) -> HandlerResult {
    let status = ctx.central(GetServiceStatus { id: path.service_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &StatusView::of(&status, &ctx.base)))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ServiceStatus")]
struct StatusView<'a> {
    id: ServiceStatusId,
    hostname: &'a str,
    service_name: &'a str,
    #[schemars(with = "HealthSchema")]
    status: &'static str,
    stats: &'a BTreeMap<String, String>,
    capabilities: &'a BTreeMap<String, String>,
    heartbeated_at: ApiTime,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    links: Links<'a>,
}

impl<'a> StatusView<'a> {
    fn of(status: &'a ServiceStatus, base: &'a str) -> Self {
        Self {
            id: status.id,
            hostname: &status.hostname,
            service_name: &status.service_name,
            status: status.health.as_str(),
            stats: &status.stats,
            capabilities: &status.capabilities,
            heartbeated_at: ApiTime(status.heartbeated_at),
            created_at: ApiTime(status.created_at),
            updated_at: status.updated_at.map(ApiTime),
            links: Links::own(Link::new(base, PATH, status.id.uuid())),
        }
    }
}
