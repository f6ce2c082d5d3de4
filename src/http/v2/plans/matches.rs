//! `/v2/record_matches`: the records that have an address or a host name, as a plan to replace it would find them.
//!
//! No index knows every spelling, so each request reads one page of the recordsets that may have the value.

use actix_web::HttpResponse;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::page::{PageRequest, RecordsetFilter, RecordsetSortKey};
use ordain_domain::zone::mention::{Match, Mention};
use ordain_domain::zone::recordset::Recordset;
use schemars::JsonSchema;
use serde::Serialize;

use super::{blocking, load};
use crate::actors::central::api::details::{FindBoundedPage, FindMentions};
use crate::actors::central::api::recordsets::FindRecordsets;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::paging::{check_filters, unsorted_page};
use crate::http::extract::path_id;
use crate::http::openapi::{Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::v2::recordsets::{read_page, zone_filter};
use crate::http::v2::{HandlerResult, method_not_allowed};

const MAX_RECORDSETS: u64 = 1000;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/record_matches", method_not_allowed).get(list, || {
        Operation::new("listRecordMatches", "Finds the records that have an address or a host name")
            .within_rules()
            .with(Parameter::Required("value", "An IP address or a full host name, in any spelling."))
            .with(Parameter::Condition("zone_id", "Searches this zone instead of the project's recordsets."))
            .with(Parameter::Condition("marker", "The marker of the previous page."))
            .answers::<PageView>(200)
            .fails(&[400, 404])
    });
}

/// The matches among up to 1000 recordsets.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RecordMatchList")]
struct PageView {
    /// It can be empty although further pages are not.
    matches: Vec<MatchView>,
    /// Requests the next page. Null on the last one.
    marker: Option<RecordsetId>,
}

/// A record that has the value.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RecordMatch")]
struct MatchView {
    zone_id: ZoneId,
    zone_name: String,
    recordset_id: RecordsetId,
    name: String,
    #[serde(rename = "type")]
    kind: String,
    record: String,
    /// True if the record has only a network that contains the address, which a replacement does not change.
    in_network: bool,
}

async fn list(ctx: Ctx) -> HandlerResult {
    let (_, marker) = unsorted_page(&ctx.query, &ctx.api.settings, path_id::uuid)?;
    check_filters(&ctx.query, &["value", "zone_id"])?;
    let value =
        ctx.query.get("value").ok_or_else(|| ApiError::bad_request("the parameter value is required"))?;
    let value = Mention::parse(value).map_err(ApiError::bad_request)?;
    let zone_id = zone_filter(ctx.query.get("zone_id"))?;
    let limit = ctx.api.settings.max_limit.min(MAX_RECORDSETS);
    let page = PageRequest { limit, ..load::page(&ctx, RecordsetSortKey::CreatedAt, marker) };
    let find = FindRecordsets { zone_id, filter: RecordsetFilter::default(), page, count: false };
    // Most zones fit on one page, which then need not wait among the project's searches.
    let found = match marker {
        None => read_page(&ctx, FindBoundedPage { find, exact_first: false }).await?,
        Some(_) => read_page(&ctx, FindMentions { find, value: value.to_string() }).await?,
    };
    let sets = found.page.items;
    let marker = sets.last().filter(|_| found.is_cut || sets.len() as u64 >= limit).map(|last| last.id);
    let matches = blocking(move || sets.iter().flat_map(|set| matches_in(set, &value)).collect()).await?;
    Ok(json(&mut HttpResponse::Ok(), &PageView { matches, marker }))
}

fn matches_in(set: &Recordset, value: &Mention) -> impl Iterator<Item = MatchView> {
    set.records.iter().filter_map(|record| {
        let found = value.find_in(&read_stored(set.kind, record).ok()?)?;
        Some(MatchView {
            zone_id: set.zone_id,
            zone_name: set.zone_name.to_string(),
            recordset_id: set.id,
            name: set.name.to_string(),
            kind: set.kind.to_string(),
            record: record.clone(),
            in_network: found == Match::InNetwork,
        })
    })
}
