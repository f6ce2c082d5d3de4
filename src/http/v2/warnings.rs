//! The zone checker's warnings: `/v2/zones/{zone_id}/warnings`, and its warnings and notes in the responses to
//! writes.
//!
//! After a write, the API asks central for the warnings in a second call, unless the recordset can be judged by itself.
//!
//! Invariant: a write that was made is never reported as failed because of its check. It gets a warning instead.

use std::time::Duration;

use actix_web::{HttpResponse, HttpResponseBuilder};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{Applied, Effect, ItemOutcome};
use ordain_domain::zone::check::changes::{Changed, Edit, MAX_CHANGES};
use ordain_domain::zone::check::{self, Code, Site, Warning, losses};
use ordain_domain::zone::recordset::Recordset;
use schemars::JsonSchema;
use serde::Serialize;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::Central;
use crate::actors::central::api::warnings::{Call, CheckMerge, CheckWrite, CheckZone, CheckedChange};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::{Operation, Parameter};
use crate::http::routes::Routes;
use crate::transport::{Message, Open};

const WARNING_HEADER: &str = "X-Ordain-Warning";
const NOTE_HEADER: &str = "X-Ordain-Note";
const MAX_HEADERS: usize = 5;
/// The total size of the warning headers in one response. By default, nginx refuses a response whose headers have more
/// than 4 KiB.
const MAX_HEADER_BYTES: usize = 2048;
/// How long the response to a single call waits for its warnings.
const SINGLE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long that to a change set does.
const CHANGESET_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/warnings", method_not_allowed).get(list, || {
        Operation::new("listZoneWarnings", "Lists the probable mistakes in a zone's records")
            .within_rules()
            .with(Parameter::Condition("marker", "The marker of the previous page."))
            .answers::<PageView>(200)
    });
}

/// The warnings about a part of a zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneWarnings")]
struct PageView {
    /// It can be empty although further pages are not.
    warnings: Vec<WarningView>,
    /// Requests the next page. Null on the last one.
    marker: Option<String>,
}

/// Data that is legal, but almost surely a mistake. As a note, an effect of a change that is probably intended.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneWarning")]
pub(super) struct WarningView {
    /// Identifies the kind of mistake, and never changes.
    #[schemars(example = &"dangling_cname")]
    code: String,
    name: String,
    #[serde(rename = "type")]
    kind: String,
    /// The start of the record's data. Null if the whole recordset is meant.
    record: Option<String>,
    harm: String,
    correction: String,
    /// All of the above in one line.
    message: String,
}

impl From<Warning> for WarningView {
    fn from(warning: Warning) -> Self {
        let message = warning.to_string();
        let Warning { code, name, kind, record, harm, correction, .. } = warning;
        Self { code, name: name.to_string(), kind: kind.to_string(), record, harm, correction, message }
    }
}

async fn list(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let after = ctx.query.get("marker").map(read_marker).transpose()?;
    let page = ctx.search(CheckZone { zone_id: path.zone_id, after }).await?.into_inner();
    let view = PageView {
        warnings: page.warnings.into_iter().map(WarningView::from).collect(),
        marker: page.next.map(|(name, kind)| format!("{kind}:{name}")),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

fn read_marker(text: &str) -> Result<(Name, RecordType), ApiError> {
    let read =
        || text.split_once(':').and_then(|(kind, name)| Some((Name::parse(name).ok()?, kind.parse().ok()?)));
    read().ok_or_else(|| ApiError::bad_request("marker must be that of a previous page"))
}

/// The warnings, and the notes, for a change set or a rollback.
pub(super) async fn of_applied(ctx: &Ctx, applied: &Applied) -> [Vec<WarningView>; 2] {
    let change = |ItemOutcome { effect, recordset, .. }: &ItemOutcome| CheckedChange {
        before: match effect {
            Effect::Created => Some(Vec::new()),
            Effect::Deleted => Some(recordset.records.clone()),
            Effect::Updated | Effect::Unchanged => None,
        },
        after: Changed::of(recordset, *effect == Effect::Deleted),
    };
    let checked = MAX_CHANGES.min(applied.complete_results());
    let effects = applied.effects.iter().take(checked);
    let update = applied.effects.iter().find(|one| one.effect == Effect::Updated && !applied.dry_run);
    let write = CheckWrite {
        zone_id: applied.zone.id,
        call: Call::ChangeSet,
        changes: effects.map(change).collect(),
        written_in: update.map(|one| one.recordset.generation),
    };
    let apex = &applied.zone.name;
    let found = ask(ctx, apex, write, CHANGESET_TIMEOUT).await;
    let (notes, mut warnings): (Vec<_>, Vec<_>) = found.into_iter().partition(Warning::is_note);
    if checked < applied.effects.len() {
        warnings.retain(|warning| warning.code != Code::CheckIncomplete.as_str());
        warnings
            .push(Warning::incomplete(apex, format_args!("it covers only the first {checked} recordsets")));
    }
    [warnings, notes].map(|list| list.into_iter().map(WarningView::from).collect())
}

/// Adds the warnings and notes for a single call as headers, which Designate's clients ignore. They cannot go into the
/// body, because Designate's tests compare the body of a write with that of a later GET. `before` has the recordset's
/// earlier records.
pub(super) async fn add_headers(
    ctx: &Ctx,
    response: &mut HttpResponseBuilder,
    before: &[String],
    set: &Recordset,
    is_deleted: bool,
) {
    let after = Changed::of(set, is_deleted);
    let edit = Edit::new(before, after.parse());
    let warnings = if edit.needs_zone(&set.zone_name) {
        let changes = vec![CheckedChange { before: Some(before.to_vec()), after }];
        let write = CheckWrite { zone_id: set.zone_id, call: Call::Single, changes, written_in: None };
        ask(ctx, &set.zone_name, write, SINGLE_TIMEOUT).await
    } else {
        let mut found = check::by_itself(&Site::new(set.zone_name.clone(), None), &edit.after);
        found.extend(losses::of(std::slice::from_ref(&edit)));
        found.sort_by_key(Warning::is_note);
        found
    };
    if warnings.is_empty() {
        return;
    }
    let omission = Warning::incomplete(&set.zone_name, "the headers have no room for all warnings");
    let mut listed = fitting(&warnings, MAX_HEADERS, MAX_HEADER_BYTES);
    let count = |all: &[&Warning]| all.iter().filter(|warning| !warning.is_note()).count();
    if count(&listed) < count(&Vec::from_iter(&warnings)) {
        listed =
            fitting(&warnings, MAX_HEADERS - 1, MAX_HEADER_BYTES.saturating_sub(omission.to_string().len()));
        listed.push(&omission);
    }
    for warning in listed {
        response.append_header((
            if warning.is_note() { NOTE_HEADER } else { WARNING_HEADER },
            warning.to_string(),
        ));
    }
}

/// Those of the first `count` warnings that fit into headers of `room` bytes.
fn fitting(warnings: &[Warning], count: usize, mut room: usize) -> Vec<&Warning> {
    let fits = |warning: &&Warning| {
        let text = warning.to_string();
        // A value that a header cannot have would make the response an error.
        let fits = text.len() <= room && text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        room -= if fits { text.len() } else { 0 };
        fits
    };
    warnings.iter().take(count).filter(fits).collect()
}

/// The warnings and the notes about the records that depend on the changes of a planned merge.
pub(super) async fn of_merge(ctx: &Ctx, zone: &Zone, changes: Vec<CheckedChange>) -> Vec<Warning> {
    ask(ctx, &zone.name, CheckMerge { zone_id: zone.id, changes }, CHANGESET_TIMEOUT).await
}

async fn ask<M>(ctx: &Ctx, apex: &Name, check: M, timeout: Duration) -> Vec<Warning>
where
    M: Message<To = Central, Reply = Open<Vec<Warning>>>,
{
    match ctx.api.central.call(&ctx.cx.within(timeout), check).await {
        Ok(found) => found.into_inner(),
        Err(fault) => {
            tracing::debug!(%fault, "failed to check a write for mistakes");
            vec![Warning::incomplete(apex, "it failed or took too long")]
        }
    }
}
