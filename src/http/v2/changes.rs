//! `/v2/zones/{zone_id}/changes`: a zone's change history.

use std::collections::HashMap;
use std::fmt;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ProjectId;
use ordain_domain::violation::ValidatorValue;
use ordain_domain::zone::delta::RrSet;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{
    ChangeFilter, ChangePage, DescriptionChange, HistoryItem, MOST, SetChange, Since, TtlChange,
};
use schemars::JsonSchema;
use serde::Serialize;

use super::collection::filter;
use super::plans::flag;
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::activity::FindHistory;
use crate::actors::central::api::changes::FindZoneChanges;
use crate::actors::central::api::details::FindPreviousSerials;
use crate::actors::central::api::dnssec::FindDnssecEvents;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, Printed};
use crate::http::extract::paging::{Count, List, check_filters, generation_page};
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::{self, Operation, Parameter, RecordTypeSchema};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

const SORT_KEYS: [(&str, ()); 1] = [("generation", ())];
const FILTERS: [&str; 5] = ["name", "type", "serial", "since", "update_keys"];

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/changes", method_not_allowed).get(find, || {
        Operation::new("listZoneChanges", "Lists a zone's changes, oldest first")
            .within_rules()
            .lists::<View<'_>>("changes", openapi::Count::Always)
            .numbered()
            .sorted(&SORT_KEYS)
            .filtered(&["name", "type"])
            .with(Parameter::Condition("serial", "Returns only changes published with this serial."))
            .with(Parameter::Condition(
                "since",
                "Returns only changes after this serial, or since this UTC time (2026-11-23T00:43:10).",
            ))
            .with(Parameter::Condition("update_keys", "With false, leaves out the changes by update keys."))
            .fails(&[409])
    });
}

async fn find(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let (limit, marker, direction) = generation_page(&ctx.query, &ctx.api.settings, &SORT_KEYS)?;
    check_filters(&ctx.query, &FILTERS)?;
    let serial = filter(&ctx, "serial").map(|text| serial(&text)).transpose()?;
    let since = filter(&ctx, "since").map(|text| since(&text)).transpose()?;
    let filter = ChangeFilter { name: filter(&ctx, "name"), kind: filter(&ctx, "type"), serial, since };
    let with_keys = flag(&ctx.query, "update_keys", true)?;
    let mut limit = limit.min(MOST);
    // With a lower limit, a page of large changes is still full, and so links to the next one.
    let found = loop {
        let (filter, page) = (filter.clone(), ChangePage { limit, marker, direction });
        let find = FindZoneChanges { zone_id: path.zone_id, filter, page };
        match ctx.central(FindHistory { find, without_keys: !with_keys }).await {
            Ok(found) => break found.into_inner(),
            Err(error) => {
                limit = fitting_limit(&error).filter(|lower| (1..limit).contains(lower)).ok_or(error)?;
            }
        }
    };
    let last = found.items.last().map(|change| change.generation);
    let (first, mut events) = (found.items.first().map(|change| change.generation), HashMap::new());
    // A DNSSEC step changes no recordset.
    if let Some((first, last)) =
        first.zip(last).filter(|_| found.items.iter().any(|change| change.sets.is_empty()))
    {
        let generations = (first.min(last), first.max(last));
        events.extend(ctx.central(FindDnssecEvents { zone_id: path.zone_id, generations }).await?);
    }
    let generations = found.items.iter().map(|change| change.generation).collect();
    let previous = ctx.central(FindPreviousSerials { zone_id: path.zone_id, generations }).await?;
    let previous: HashMap<Generation, Serial> = previous.into_iter().collect();
    let view = |change| View::of(change, &events, &previous);
    let list = List {
        collection: "changes",
        path: &format!("/v2/zones/{}/changes", path.zone_id),
        items: found.items.iter().map(view).collect(),
        last: last.as_ref().map(|generation| generation as &dyn fmt::Display),
        limit,
        count: found.total.map_or(Count::Hidden, Count::Total),
    };
    Ok(list.respond(&ctx))
}

/// The limit that central names when it refuses a page for its size.
fn fitting_limit(error: &ApiError) -> Option<u64> {
    let ApiError::Fault(fault) = error else { return None };
    match &fault.details.first()?.validator_value {
        ValidatorValue::Text(limit) if error.is("page_too_large") => limit.parse().ok(),
        _ => None,
    }
}

fn serial(text: &str) -> Result<Serial, ApiError> {
    let number = text.parse().map(Serial::new);
    number.map_err(|_| ApiError::bad_request(format!("serial must be a number from 0 to {}", u32::MAX)))
}

/// Parses `since` as a serial or a timestamp.
fn since(text: &str) -> Result<Since, ApiError> {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return serial(text).map(Since::Serial);
    }
    let at = ApiTime::parse(text).map(Since::Time);
    at.ok_or_else(|| ApiError::bad_request("since must be a serial or a time such as 2026-11-23T00:43:10"))
}

/// An accepted change to a zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneChange")]
struct View<'a> {
    /// The change's sequence number within the zone.
    generation: u64,
    /// The serial it was published with. Null until it is published.
    serial: Option<u32>,
    /// The last serial without the change. Present only if the zone can be rolled back to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    previous_serial: Option<u32>,
    /// When the change was accepted.
    created_at: ApiTime,
    published_at: Option<ApiTime>,
    /// Null for changes made by the service itself, and for changes older than this field.
    request_id: Option<&'a str>,
    /// The edit of many zones that the change belongs to, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    edit_id: Option<String>,
    user_id: Option<&'a str>,
    project_id: Option<&'a ProjectId>,
    recordsets: Vec<SetView<'a>>,
    /// Present only if the zone's TTL changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone_ttl: Option<TtlView>,
    /// True for a large change, of which only up to 100 recordsets are named, without records. Otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    shortened: Option<bool>,
    /// The DNSSEC step that the change is, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    dnssec: Option<&'a str>,
}

/// A recordset before and after a change.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ChangedRecordset")]
pub(super) struct SetView<'a> {
    name: &'a str,
    #[serde(rename = "type")]
    #[schemars(with = "RecordTypeSchema")]
    kind: Printed<RecordType>,
    old: Option<Records<'a>>,
    new: Option<Records<'a>>,
    /// Present only if the description changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<DescriptionView<'a>>,
}

/// A recordset's description before and after a change.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ChangedDescription")]
pub(super) struct DescriptionView<'a> {
    old: Option<&'a str>,
    new: Option<&'a str>,
}

impl<'a> DescriptionView<'a> {
    pub(super) fn of(change: &'a DescriptionChange) -> Self {
        Self { old: change.old.as_deref(), new: change.new.as_deref() }
    }
}

/// A zone's TTL before and after a change, in seconds.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ChangedTtl")]
pub(super) struct TtlView {
    old: u32,
    new: u32,
}

impl From<TtlChange> for TtlView {
    fn from(change: TtlChange) -> Self {
        Self { old: change.old.seconds(), new: change.new.seconds() }
    }
}

/// The TTL and records of a recordset.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RecordsetContent")]
struct Records<'a> {
    /// TTL in seconds. Null means the zone's TTL.
    ttl: Option<u32>,
    records: &'a [String],
}

impl<'a> Records<'a> {
    fn of(set: &'a RrSet) -> Self {
        Self { ttl: set.ttl.map(Ttl::seconds), records: &set.records }
    }
}

impl<'a> SetView<'a> {
    pub(super) fn of(SetChange { name, kind, before, after, description }: &'a SetChange) -> Self {
        Self {
            name: name.as_str(),
            kind: Printed(*kind),
            old: before.as_ref().map(Records::of),
            new: after.as_ref().map(Records::of),
            description: description.as_ref().map(DescriptionView::of),
        }
    }
}

impl<'a> View<'a> {
    fn of(
        change: &'a HistoryItem,
        events: &'a HashMap<Generation, String>,
        previous: &HashMap<Generation, Serial>,
    ) -> Self {
        Self {
            generation: change.generation.number(),
            serial: change.serial.map(Serial::number),
            previous_serial: previous.get(&change.generation).copied().map(Serial::number),
            created_at: ApiTime(change.at),
            published_at: change.published_at.map(ApiTime),
            request_id: change.author.request.as_deref(),
            edit_id: change.author.edit().map(|edit| edit.to_string()),
            user_id: change.author.user.as_deref(),
            project_id: change.author.project.as_ref(),
            recordsets: change.sets.iter().map(SetView::of).collect(),
            zone_ttl: change.zone_ttl.map(TtlView::from),
            shortened: change.is_shortened.then_some(true),
            dnssec: events.get(&change.generation).map(String::as_str),
        }
    }
}
