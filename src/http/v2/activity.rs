//! `/v2/changes`: who changed what in all of the caller's zones.

use actix_web::HttpResponse;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::activity::{Change, ChangeKind, OriginFilter, Position, Selection};
use ordain_domain::zone::edit_id::EditId;
use schemars::JsonSchema;
use serde::Serialize;

use super::changes::{SetView, TtlView};
use super::collection::filter;
use super::plans::flag;
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::activity::FindChangesByOrigin;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::paging::{check_filters, unsorted_page};
use crate::http::openapi::{Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/changes", method_not_allowed).get(list, || {
        Operation::new("listChanges", "Lists the changes that users have made in all zones, newest first")
            .within_rules()
            .with(Parameter::Limit)
            .with(Parameter::Condition("marker", "The marker of the previous page."))
            .with(Parameter::Condition(
                "user",
                "Returns only changes by the user with this id, or the token or update key with this name.",
            ))
            .with(Parameter::Condition(
                "name",
                "Returns only changes of a recordset with this name. * matches any characters.",
            ))
            .with(Parameter::Condition(
                "since",
                "Returns only changes since this UTC time (2026-11-23T00:43:10).",
            ))
            .with(Parameter::Condition("update_keys", "With false, leaves out the changes by update keys."))
            .with(Parameter::Condition("edit_id", "Returns only the changes of this edit."))
            .answers::<PageView<'_>>(200)
            .fails(&[400])
    });
}

async fn list(ctx: Ctx) -> HandlerResult {
    let (limit, after) = unsorted_page(&ctx.query, &ctx.api.settings, Position::parse)?;
    check_filters(&ctx.query, &["user", "name", "since", "update_keys", "edit_id"])?;
    let not_a_time = || ApiError::bad_request("since must be a date or a time, such as 2026-11-23T00:43:10");
    let since = ctx.query.get("since").map(|text| ApiTime::parse(text).ok_or_else(not_a_time)).transpose()?;
    let (user, name) = (filter(&ctx, "user"), filter(&ctx, "name"));
    let selection = Selection { user, name, since, after, limit, ..Selection::default() };
    let origin = OriginFilter {
        edit: edit_id(ctx.query.get("edit_id"))?,
        without_update_keys: !flag(&ctx.query, "update_keys", true)?,
    };
    let page = ctx.search(FindChangesByOrigin { selection, origin }).await?.into_inner();
    let view = PageView {
        changes: page.items.iter().map(ChangeView::of).collect(),
        marker: page.next.map(|position| position.to_string()),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

pub(super) fn edit_id(text: Option<&str>) -> Result<Option<EditId>, ApiError> {
    text.map(str::parse::<EditId>).transpose().map_err(ApiError::bad_request)
}

/// Up to 100 changes.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "UserChangeList")]
struct PageView<'a> {
    /// It can be empty although further pages are not.
    changes: Vec<ChangeView<'a>>,
    /// Requests the next page. Null on the last one.
    marker: Option<String>,
}

/// A change that a user has made to a zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "UserChange")]
pub(super) struct ChangeView<'a> {
    zone_id: ZoneId,
    zone_name: &'a str,
    /// True if the zone is deleted by now.
    zone_deleted: bool,
    /// The change's sequence number within the zone.
    generation: u64,
    /// Only a change of `records`, or one with a `zone_ttl`, can be undone.
    #[schemars(extend("enum" = ChangeKind::ALL.map(ChangeKind::as_str)))]
    event: &'static str,
    created_at: ApiTime,
    request_id: Option<&'a str>,
    /// The edit of many zones that the change belongs to, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    edit_id: Option<String>,
    user_id: Option<&'a str>,
    /// The author's project.
    project_id: Option<&'a ProjectId>,
    recordsets: Vec<SetView<'a>>,
    /// Present only if the zone's TTL changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone_ttl: Option<TtlView>,
    /// True for a large change, of which only up to 100 recordsets are named, without records. Otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    shortened: Option<bool>,
}

impl<'a> ChangeView<'a> {
    pub(super) fn of(change: &'a Change) -> Self {
        let Change { position, zone_name, is_zone_deleted, author, kind, sets, zone_ttl, is_shortened } =
            change;
        Self {
            zone_id: position.zone_id,
            zone_name: zone_name.as_str(),
            zone_deleted: *is_zone_deleted,
            generation: position.generation.number(),
            event: kind.as_str(),
            created_at: ApiTime(position.at),
            request_id: author.request.as_deref(),
            edit_id: author.edit().map(|edit| edit.to_string()),
            user_id: author.user.as_deref(),
            project_id: author.project.as_ref(),
            recordsets: sets.iter().map(SetView::of).collect(),
            zone_ttl: zone_ttl.map(TtlView::from),
            shortened: is_shortened.then_some(true),
        }
    }
}
