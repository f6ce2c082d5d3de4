//! `/v2/zones/{zone_id}/dependents`: the records of other zones that depend on a zone.
//!
//! Clients ask before a deletion, so that Designate's DELETE does not pay for the search.

use actix_web::HttpResponse;
use ordain_domain::zone::check::zone_dependents::DependentRecord;
use schemars::JsonSchema;
use serde::Serialize;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::warnings::FindZoneDependents;
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::Operation;
use crate::http::routes::Routes;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/dependents", method_not_allowed).get(list, || {
        Operation::new("listZoneDependents", "Lists the records of other zones that depend on a zone")
            .answers::<DependentsView>(200)
    });
}

/// The records of the project's other zones that depend on names in a zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneDependents")]
struct DependentsView {
    /// The first 100.
    dependents: Vec<DependentView>,
    /// The number that were found.
    total: usize,
    /// True if the search has met a bound, so that there may be more. Otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    incomplete: Option<bool>,
}

/// A record that depends on a name in another zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneDependent")]
struct DependentView {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    /// The record's data.
    record: String,
}

impl From<DependentRecord> for DependentView {
    fn from(DependentRecord { name, kind, record }: DependentRecord) -> Self {
        Self { name: name.to_string(), kind: kind.to_string(), record }
    }
}

async fn list(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let found = ctx.search(FindZoneDependents { zone_id: path.zone_id }).await?.into_inner();
    let dependents = found.records.into_iter().map(DependentView::from).collect();
    let incomplete = found.is_incomplete.then_some(true);
    Ok(json(&mut HttpResponse::Ok(), &DependentsView { dependents, total: found.total, incomplete }))
}
