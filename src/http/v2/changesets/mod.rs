//! `/v2/zones/{zone_id}/changesets` and `…/tasks/rollback`: atomic changes to multiple recordsets.
//!
//! A rejected changeset reports all of its errors in one response, both syntactic and semantic.

pub(crate) mod body;
mod large;

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};
use ordain_domain::auth::policy::Rule;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::changeset::{Applied, ItemOutcome, Reverted};
use ordain_domain::zone::edit_id::EditId;
use ordain_domain::zone::generation::Generation;
use schemars::JsonSchema;
use serde::Serialize;

use super::changes::TtlView;
use super::plans::blocking;
use super::recordsets::view::RecordsetView;
use super::warnings::{self, WarningView};
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::api::file_changes::{ApplyFileChanges, ApplyUndo, UndoChange};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::{Object, Streamed, check_media};
use crate::http::extract::path_id::ZonePath;
use crate::http::link::{Link, Links};
use crate::http::openapi::{
    ActionSchema, Body, EffectSchema, Operation, Parameter, RecordTypeSchema, StatusSchema, StepSchema,
    link_properties,
};
use crate::http::routes::Routes;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/changesets", method_not_allowed).post(create, || {
        Operation::new("createChangeset", "Changes multiple recordsets of a zone atomically")
            .within_rules()
            .takes(Body::named(
                "NewChangeset",
                "Recordset changes that are applied atomically.",
                body::CHANGESET.specs(),
            ))
            .answers::<View<'_>>(200)
            .answers::<View<'_>>(202)
            .with(Parameter::EditManagedRecords)
            .with(Parameter::Condition("edit_id", "Makes the change a part of this edit of many zones."))
            .fails(&[409, 412])
    });
    routes.at("/zones/{zone_id}/tasks/rollback", method_not_allowed).post(roll_back, || {
        Operation::new("rollbackZone", "Restores a zone's recordsets and TTL to an earlier change or serial")
            .takes(Body::named(
                "Rollback",
                "A request to restore a zone's earlier recordsets.",
                body::ROLLBACK.specs(),
            ))
            .answers::<View<'_>>(200)
            .answers::<View<'_>>(202)
            .with(Parameter::EditManagedRecords)
            .fails(&[409])
    });
}

#[derive(JsonSchema)]
#[schemars(inline, description = "At least one, except in an undo.")]
#[expect(dead_code, reason = "only its schema is used")]
struct Changes(Vec<Change>);

/// An operation on one recordset, identified by name and type or, for `replace` and `delete`, by ID.
#[derive(JsonSchema)]
#[schemars(rename = "ChangesetItem", deny_unknown_fields)]
#[expect(dead_code, reason = "only its schema is used")]
struct Change {
    /// `create` requires that the recordset does not exist, `replace` and `delete` that it does. `upsert` allows both.
    #[schemars(with = "StepSchema")]
    op: (),
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<RecordsetId>,
    #[schemars(example = "www.example.com.")]
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<RecordTypeSchema>")]
    kind: Option<()>,
    /// The complete list of records. It replaces any existing records.
    #[schemars(example = ["192.0.2.1"])]
    #[serde(skip_serializing_if = "Option::is_none")]
    records: Option<Vec<String>>,
    /// TTL in seconds. Null means the zone's TTL.
    #[schemars(range(max = 2147483647))]
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<u32>,
    #[schemars(length(max = 160))]
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    /// Apply only if the recordset has this version.
    #[serde(skip_serializing_if = "Option::is_none")]
    if_match: Option<u64>,
}

/// Rejects body fields sent as query parameters. Ignoring `?dry_run=true` would apply a change by accident.
fn reject_in_query(ctx: &Ctx, members: &[&str]) -> Result<(), ApiError> {
    match members.iter().find(|member| ctx.query.get(member).is_some()) {
        Some(member) => {
            Err(ApiError::bad_request(format!("{member} must be sent in the body, not the query")))
        }
        None => Ok(()),
    }
}

async fn create(ctx: Ctx, path: ZonePath, mut stream: Streamed) -> HandlerResult {
    check_media(&stream.media, &Method::POST)?;
    reject_in_query(&ctx, &["dry_run", "if_serial"])?;
    // The pipeline has put a well-formed id into the request id.
    super::activity::edit_id(ctx.query.get("edit_id"))?;
    // The parsed tree is dropped here, because the write may wait for long.
    let (read, _permit) = match stream.large_json(&ctx, Rule::FindRecordsets).await? {
        (text, None) => {
            let object = Object::parse(&text)?;
            let settings = &ctx.api.settings;
            let max_items = settings.max_changeset_items;
            (body::changeset(&object, path.zone_id, &settings.supported_types, max_items)?, None)
        }
        (text, Some(permit)) => {
            let api = ctx.api.clone();
            // The task owns the permit, because it goes on if the client leaves.
            let parse = move || (large::changeset(&text, path.zone_id, &api.settings), permit);
            let (read, permit) = blocking(parse).await?;
            (read?, Some(permit))
        }
    };
    let send = |message| apply(&ctx, message, read.is_from_file, read.undoes);
    if read.violations.is_empty() {
        let done = read.replacements.restore(send(read.message).await)?;
        return Ok(respond(&ctx, &done).await);
    }
    // Dry-run the well-formed items too, so that the client gets all errors in one response.
    let dry_run_error = match read.message.items.is_empty() {
        true => None,
        false => {
            read.replacements.restore(send(ApplyChangeset { dry_run: true, ..read.message }).await).err()
        }
    };
    Err(body::merge_errors(read.violations, dry_run_error))
}

async fn apply(
    ctx: &Ctx,
    changeset: ApplyChangeset,
    is_from_file: bool,
    undoes: Option<Generation>,
) -> Result<Reverted, ApiError> {
    if let Some(undoes) = undoes {
        ctx.write_unless_abandoned(UndoChange(ApplyUndo { changeset, undoes, is_from_file })).await
    } else if is_from_file {
        ctx.write_unless_abandoned(ApplyFileChanges(changeset)).await.map(Reverted::from)
    } else {
        ctx.write_unless_abandoned(changeset).await.map(Reverted::from)
    }
}

async fn roll_back(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    reject_in_query(&ctx, &["dry_run", "serial", "change"])?;
    let message = body::rollback(&object, path.zone_id)?;
    let done = ctx.write_unless_abandoned(message).await?;
    Ok(respond(&ctx, &done).await)
}

/// Returns 202 if the zone changed, otherwise 200.
async fn respond(ctx: &Ctx, done: &Reverted) -> HttpResponse {
    let applied = &done.applied;
    let status = if done.is_pending() { StatusCode::ACCEPTED } else { StatusCode::OK };
    let [warnings, notes] =
        warnings::of_applied(ctx, applied).await.map(|all| Some(all).filter(|all| !all.is_empty()));
    let edit_id = EditId::of_request(&ctx.cx.request.to_string()).map(|edit| edit.to_string());
    let zone_ttl = done.zone_ttl.map(TtlView::from);
    let view = View { edit_id, zone_ttl, warnings, notes, ..View::of(applied, &ctx.base) };
    json(&mut HttpResponse::build(status), &view)
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Changeset")]
struct View<'a> {
    zone_id: ZoneId,
    /// The serial currently served in DNS. It advances when the change set is published.
    serial: u32,
    /// The change's sequence number within the zone.
    generation: u64,
    /// The edit of many zones that the change belongs to, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    edit_id: Option<String>,
    /// The zone's status.
    #[schemars(with = "StatusSchema")]
    status: &'static str,
    #[schemars(with = "ActionSchema")]
    action: &'static str,
    /// True if this was a dry run and nothing was applied.
    dry_run: bool,
    changes: Vec<Changed<'a>>,
    /// Present only if the zone's TTL changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone_ttl: Option<TtlView>,
    /// True if the results after the first 8 MiB lack their records. Otherwise missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    shortened: Option<bool>,
    /// The first 100 probable mistakes that the changes leave. Present only if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<Vec<WarningView>>,
    /// The first 100 effects on other records that are probably intended. Present only if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    notes: Option<Vec<WarningView>>,
    #[schemars(extend("properties" = link_properties(&["zone"]), "required" = ["zone"]))]
    links: Links<'a>,
}

/// The result of one operation.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ChangesetResult")]
struct Changed<'a> {
    #[schemars(with = "StepSchema")]
    op: &'static str,
    #[schemars(with = "EffectSchema")]
    result: &'static str,
    recordset: RecordsetView<'a>,
}

impl<'a> View<'a> {
    fn of(applied: &'a Applied, base: &'a str) -> Self {
        let Applied { zone, dry_run, effects } = applied;
        let changed = |ItemOutcome { step, effect, recordset }: &'a ItemOutcome| Changed {
            op: step.as_str(),
            result: effect.as_str(),
            recordset: RecordsetView::of(recordset, base),
        };
        Self {
            zone_id: zone.id,
            serial: zone.serial.number(),
            generation: zone.progress.generation.number(),
            status: zone.progress.status.as_str(),
            action: zone.progress.action.as_str(),
            dry_run: *dry_run,
            changes: effects.iter().map(changed).collect(),
            shortened: (applied.complete_results() < effects.len()).then_some(true),
            edit_id: None,
            zone_ttl: None,
            warnings: None,
            notes: None,
            links: Links::only("zone", Link::zone(base, zone.id)),
        }
    }
}
