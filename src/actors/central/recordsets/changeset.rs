//! Validates and applies a change set: many recordset changes to one zone.
//!
//! Invariants:
//! - Rules are checked against the resulting state, and all invalid items are reported together.
//! - A change set is one transaction and one generation. The zone is locked before the first read.

use std::collections::{HashMap, HashSet};

use super::placement;
use super::writes::{adjust_count, author, entry, is_reserved, with_status, writable};
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::policy::remote;
use crate::actors::central::zones::handlers::lock_visible;
use crate::actors::central::zones::wakeup::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::Rule;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::RecordsetId;
use crate::domain::tenancy::quota::Resource;
use crate::domain::time::Timestamp;
use crate::domain::violation::{PathElement, ValidatorValue, Violation};
use crate::domain::zone::Zone;
use crate::domain::zone::changeset::{Applied, Effect, Effected, Item, Step, Subject};
use crate::domain::zone::delta::JournalEntry;
use crate::domain::zone::record_rules::{Held, check_records};
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::recordset_rules::{
    Placement, PlacementError, check_creatable, check_owner, is_glue,
};
use crate::domain::zone::status::{Action, Status};
use crate::store::Tx;
use crate::store::repo::recordsets::{self, Place, Spread};
use crate::store::repo::{journal, zones};
use crate::transport::{Cx, Fault, FaultCode};

/// How errors identify the offending item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorPath {
    /// By index in the request.
    ByIndex,
    /// By name and type, for items that the client did not submit (rollback).
    ByRecordset,
}

/// A recordset before and after an item. At least one side is set.
struct Transition<'i> {
    item: &'i Item,
    before: Option<Recordset>,
    after: Option<Recordset>,
}

/// The writes that [`CentralService::stage_in`] leaves to its caller, who must also save the zone.
#[derive(Debug, Default)]
pub(crate) struct Staged {
    pub(crate) new: Vec<Recordset>,
    pub(crate) entries: Vec<JournalEntry>,
}

/// An error in one item or, with `None`, in the change set as a whole.
type ItemError<'i> = (Option<&'i Item>, Fault);

impl CentralService {
    pub(crate) async fn apply_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &ApplyChangeset,
        lag: &Lag,
    ) -> Result<Applied, CentralError> {
        let zone = lock_visible(tx, cx, m.zone_id).await?;
        writable(&zone)?;
        self.allow_zone(cx, Rule::CreateChangeset, &zone)?;
        if m.if_serial.is_some_and(|serial| serial != zone.serial || zone.progress.is_unpublished()) {
            return Err(refusals::serial_mismatch(&zone).into());
        }
        let (mut names, mut ids) = (Vec::new(), Vec::new());
        for item in &m.items {
            match &item.subject {
                Subject::Named(name, _) => names.push(name),
                Subject::Known(id) => ids.push(*id),
            }
        }
        let rules = self.config.quota_rules();
        let existing = recordsets::spread(tx, &zone, names.into_iter(), &ids, rules).await?;
        self.change_in(tx, cx, zone, existing, &m.items, ErrorPath::ByIndex, m.dry_run, lag).await
    }

    /// Applies `items` to a locked zone, or fails with all their errors.
    #[expect(clippy::too_many_arguments, reason = "takes both the zone state and the request")]
    pub(crate) async fn change_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: Zone,
        existing: Spread,
        items: &[Item],
        error_path: ErrorPath,
        dry_run: bool,
        lag: &Lag,
    ) -> Result<Applied, CentralError> {
        // Read first: a rollback keeps, without records, a recordset that is older than its journal entry.
        let now = self.clock.now();
        let mut staged = Staged::default();
        let mut applied =
            self.stage_in(tx, cx, zone, &existing, items, error_path, dry_run, &mut staged).await?;
        if !dry_run && applied.effects.iter().any(|one| one.effect != Effect::Unchanged) {
            recordsets::insert_many(tx, &staged.new).await?;
            journal::append_by(tx, applied.zone.id, &staged.entries, now, &author(cx)).await?;
            zones::advance(tx, &mut applied.zone, now).await?;
            lag.note(applied.zone.progress);
        }
        Ok(applied)
    }

    /// Validates `items`, then updates and deletes rows and adds the other writes to `staged`. A refusal writes nothing.
    #[expect(clippy::too_many_arguments, reason = "takes both the zone state and the request")]
    pub(crate) async fn stage_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        mut zone: Zone,
        existing: &Spread,
        items: &[Item],
        error_path: ErrorPath,
        dry_run: bool,
        Staged { new, entries }: &mut Staged,
    ) -> Result<Applied, CentralError> {
        let now = self.clock.now();
        let (transitions, mut errors) = self.evaluate_items(cx, &zone, existing, items, error_path, now);
        self.check_result(&zone, existing, &transitions, &mut errors);
        if let Some(fault) = combine_errors(errors, error_path) {
            return Err(fault.into());
        }
        let effects: Vec<Effected> = transitions.iter().filter_map(effected).collect();
        let is_change = effects.iter().any(Effected::changes_zone);
        let progress = if is_change { zone.progress.changed() } else { zone.progress };
        let generation = progress.generation;
        zone.progress = progress;
        let mut done = Vec::with_capacity(effects.len());
        for (Transition { before, after, .. }, Effected { step, effect, recordset }) in
            transitions.into_iter().zip(effects)
        {
            let mut set = recordset;
            match effect {
                Effect::Unchanged => {}
                Effect::Deleted => {
                    if !dry_run {
                        recordsets::take_away(tx, &set).await?;
                    }
                    let (action, status) = (Action::Delete, Status::Pending);
                    set =
                        Recordset { action, status, version: set.version + 1, updated_at: Some(now), ..set };
                }
                Effect::Created => {
                    set.generation = generation;
                    new.push(set.clone());
                    set = with_status(progress, set);
                }
                Effect::Updated => {
                    set.generation = generation;
                    set.change = Action::Update;
                    match dry_run {
                        true => (set.version, set.updated_at) = (set.version + 1, Some(now)),
                        false => recordsets::update(tx, &mut set, now).await?,
                    }
                    set = with_status(progress, set);
                }
            }
            if effect != Effect::Unchanged {
                update_counts(&mut zone, before.as_ref(), after.as_ref());
                entries.extend(entry(generation, before.as_ref(), after.as_ref()));
                let event = match (effect, &before) {
                    (Effect::Deleted, _) => Event::RecordsetDeleted(&set),
                    (_, Some(before)) => Event::RecordsetUpdated(before, &set),
                    _ => Event::RecordsetCreated(&set),
                };
                if !dry_run {
                    self.emit(tx, cx, event, now).await?;
                }
            }
            done.push(Effected { step, effect, recordset: set });
        }
        Ok(Applied { zone, dry_run, effects: done })
    }

    /// Evaluates each item in isolation and returns the transitions and errors.
    fn evaluate_items<'i>(
        &self,
        cx: &Cx,
        zone: &Zone,
        existing: &Spread,
        items: &'i [Item],
        error_path: ErrorPath,
        now: Timestamp,
    ) -> (Vec<Transition<'i>>, Vec<ItemError<'i>>) {
        let (mut transitions, mut errors) = (Vec::with_capacity(items.len()), Vec::new());
        let mut seen = HashSet::new();
        for item in items {
            let place = match &item.subject {
                Subject::Named(name, kind) => Some(Place::of(name, *kind)),
                Subject::Known(id) => existing.places.get(id).cloned(),
            };
            let before = place.as_ref().and_then(|place| existing.rows.get(place));
            let is_first = place.is_none_or(|place| seen.insert(place));
            let after = match is_first {
                true => self.evaluate_item(cx, zone, item, before, error_path == ErrorPath::ByIndex, now),
                false => Err(refusals::duplicate_change()),
            };
            match after {
                Ok(after) => transitions.push(Transition { item, before: before.cloned(), after }),
                Err(fault) => errors.push((Some(item), fault)),
            }
        }
        (transitions, errors)
    }

    /// Returns the recordset that results from `item`; `None` if it is deleted. A rollback's items are not submitted
    /// by the client, and restore names and data that only an import could create.
    fn evaluate_item(
        &self,
        cx: &Cx,
        zone: &Zone,
        item: &Item,
        before: Option<&Recordset>,
        is_submitted: bool,
        now: Timestamp,
    ) -> Result<Option<Recordset>, Fault> {
        let records = |name: &Name, kind, held: &[String]| match is_submitted {
            true => validate_records(name, kind, &item.records, held),
            false => Ok(item.records.clone()),
        };
        let edits_managed = cx.caller.flags.edit_managed_records;
        if let (Some(set), Some(wanted)) = (before, item.if_version)
            && set.version != wanted
        {
            return Err(refusals::version_mismatch(set.version));
        }
        match (item.step, before) {
            (Step::Create, Some(set)) if set.kind == RecordType::Cname => {
                self.allow_zone(cx, Rule::CreateRecordset, zone)?;
                Err(placement::refused(&PlacementError::CnameNotAlone))
            }
            (Step::Create, Some(_)) => {
                self.allow_zone(cx, Rule::CreateRecordset, zone)?;
                Err(refusals::duplicate_recordset())
            }
            (Step::Replace | Step::Delete, None) => Err(refusals::recordset_not_found()),
            (Step::Upsert, None) if item.if_version.is_some() => Err(refusals::recordset_not_found()),
            (Step::Create | Step::Upsert, None) => {
                let Subject::Named(name, kind) = &item.subject else {
                    return Err(refusals::recordset_not_found());
                };
                self.allow_zone(cx, Rule::CreateRecordset, zone)?;
                if is_submitted {
                    check_creatable(*kind, name).map_err(|error| placement::refused(&error))?;
                    check_owner(*kind, name).map_err(|error| placement::refused(&error))?;
                }
                placement::check_apex(zone, name, *kind)?;
                self.recordset_ttl(cx, item.ttl, None).map_err(Fault::from)?;
                let managed = is_reserved(zone, name, *kind);
                if managed && !edits_managed {
                    return Err(refusals::duplicate_recordset());
                }
                Ok(Some(Recordset {
                    id: RecordsetId::made_at(now),
                    zone_id: zone.id,
                    zone_name: zone.name.clone(),
                    project_id: cx.caller.project.clone().or_else(|| zone.project_id.clone()),
                    name: name.clone(),
                    kind: *kind,
                    ttl: item.ttl,
                    description: item.description.clone().flatten(),
                    records: records(name, *kind, &[])?,
                    managed,
                    generation: zone.progress.generation,
                    change: Action::Create,
                    action: Action::None,
                    status: Status::Active,
                    version: 1,
                    created_at: now,
                    updated_at: None,
                }))
            }
            (Step::Replace | Step::Upsert, Some(set)) => {
                if set.managed && !edits_managed {
                    return Err(refusals::managed_record());
                }
                if set.kind == RecordType::Soa {
                    return Err(refusals::bad_request("Updating SOA recordsets is not allowed"));
                }
                if set.kind == RecordType::Ns && set.name == zone.name {
                    return Err(refusals::bad_request("Updating a root zone NS record is not allowed"));
                }
                self.allow_recordset(cx, Rule::UpdateRecordset, zone, set)?;
                self.recordset_ttl(cx, item.ttl, set.ttl).map_err(Fault::from)?;
                let records = records(&set.name, set.kind, &set.records)?;
                let description = item.description.clone().unwrap_or_else(|| set.description.clone());
                Ok(Some(Recordset { ttl: item.ttl, description, records, ..set.clone() }))
            }
            (Step::Delete, Some(set)) => {
                if set.kind == RecordType::Soa {
                    return Err(refusals::bad_request("Deleting a SOA recordset is not allowed"));
                }
                self.allow_recordset(cx, Rule::DeleteRecordset, zone, set)?;
                match set.managed && !edits_managed {
                    true => Err(refusals::managed_record()),
                    false => Ok(None),
                }
            }
        }
    }

    /// Checks the resulting state against placement rules and quotas.
    fn check_result<'i>(
        &self,
        zone: &Zone,
        existing: &Spread,
        transitions: &[Transition<'i>],
        errors: &mut Vec<ItemError<'i>>,
    ) {
        let mut kinds: HashMap<String, HashSet<RecordType>> = HashMap::new();
        for set in existing.rows.values() {
            kinds.entry(set.name.key()).or_default().insert(set.kind);
        }
        for Transition { before, after, .. } in transitions {
            match (before, after) {
                (Some(set), None) => {
                    kinds.entry(set.name.key()).or_default().remove(&set.kind);
                }
                (_, Some(set)) => {
                    kinds.entry(set.name.key()).or_default().insert(set.kind);
                }
                (None, None) => {}
            }
        }
        let mut counted = zone.clone();
        let (mut creates, mut changes) = (false, false);
        for Transition { item, before, after } in transitions {
            update_counts(&mut counted, before.as_ref(), after.as_ref());
            let Some(set) = after else { continue };
            (creates, changes) = (creates || before.is_none(), true);
            let neighbours: Vec<RecordType> = kinds
                .get(&set.name.key())
                .into_iter()
                .flatten()
                .copied()
                .filter(|kind| *kind != set.kind)
                .collect();
            let child = existing.children.iter().find(|child| set.name.is_within(child));
            let is_glue = child
                .is_some_and(|child| is_glue(&set.name, set.kind, delegation(existing, transitions, child)));
            let placement = Placement {
                zone: &zone.name,
                name: &set.name,
                rtype: set.kind,
                record_count: set.records.len(),
                neighbours: &neighbours,
                child_zones: if is_glue { &[] } else { &existing.children },
                max_name_len: self.config.max_recordset_name_len,
            };
            if let Err(error) = placement.check() {
                errors.push((Some(item), placement::refused(&error)));
                continue;
            }
            let size = (Resource::RecordsetRecords, set.records.len() as u64);
            let over = existing.quotas.filter(|_| !set.managed).map(|quotas| quotas.exceeded(&[size]));
            if let Some(over) = over.filter(|over| !over.is_empty()) {
                errors.push((Some(item), refusals::over_quota(&over)));
            }
        }
        let mut wanted = Vec::new();
        if creates {
            wanted.push((Resource::ZoneRecordsets, counted.recordset_count));
        }
        if changes {
            wanted.push((Resource::ZoneRecords, counted.record_count));
        }
        let over = existing.quotas.map_or_else(Vec::new, |quotas| quotas.exceeded(&wanted));
        if !over.is_empty() {
            errors.push((None, refusals::over_quota(&over)));
        }
    }
}

/// The NS records at the name of a child zone, after the transitions.
fn delegation<'a>(existing: &'a Spread, transitions: &'a [Transition<'_>], child: &Name) -> &'a [String] {
    let is_it = |set: &Recordset| set.kind == RecordType::Ns && set.name == *child;
    let changed =
        transitions.iter().find(|Transition { before, after, .. }| before.iter().chain(after).any(is_it));
    let set = changed
        .map_or_else(|| existing.rows.get(&Place::of(child, RecordType::Ns)), |one| one.after.as_ref());
    set.map_or(&[], |set| &set.records)
}

/// Updates the zone's counters for one transition. Managed records are not counted.
fn update_counts(zone: &mut Zone, before: Option<&Recordset>, after: Option<&Recordset>) {
    let records = |set: Option<&Recordset>| set.filter(|set| !set.managed).map_or(0, |set| set.records.len());
    zone.recordset_count =
        adjust_count(zone.recordset_count, usize::from(before.is_some()), usize::from(after.is_some()));
    zone.record_count = adjust_count(zone.record_count, records(before), records(after));
}

fn effected(Transition { item, before, after }: &Transition<'_>) -> Option<Effected> {
    let (effect, recordset) = match (before, after) {
        (Some(before), Some(after)) if before == after => (Effect::Unchanged, after),
        (Some(_), Some(after)) => (Effect::Updated, after),
        (None, Some(after)) => (Effect::Created, after),
        (Some(before), None) => (Effect::Deleted, before),
        (None, None) => return None,
    };
    Some(Effected { step: item.step, effect, recordset: recordset.clone() })
}

/// Deduplicates an item's records and validates them. The error lists every invalid record.
fn validate_records(
    name: &Name,
    kind: RecordType,
    records: &[String],
    held: &[String],
) -> Result<Vec<String>, Fault> {
    let checked =
        check_records(kind, Some(name), records.iter().map(|text| Ok(text.as_str())), Held::Records(held));
    if !checked.violations.is_empty() {
        return Err(Fault::violations(checked.violations));
    }
    checked.volume.check().map_err(|error| placement::refused(&error))?;
    Ok(checked.records)
}

/// Combines the errors into one fault.
fn combine_errors(mut errors: Vec<ItemError<'_>>, error_path: ErrorPath) -> Option<Fault> {
    if let Some((_, open)) = errors.iter().find(|(_, fault)| remote::is_pending_query(fault)) {
        return Some(open.clone());
    }
    errors.sort_by_key(|(item, _)| item.map_or(u32::MAX, |item| item.at));
    let code = errors.first()?.1.code;
    if let [(None, fault)] = errors.as_slice() {
        return Some(fault.clone());
    }
    let is_one_kind = errors.iter().all(|(_, fault)| fault.code == code);
    let code = if is_one_kind { code } else { FaultCode::Invalid };
    let details =
        errors.into_iter().flat_map(|(item, fault)| to_violations(item, fault, error_path)).collect();
    Some(Fault { details, ..Fault::new(code, "invalid_changeset") })
}

fn to_violations(item: Option<&Item>, fault: Fault, error_path: ErrorPath) -> Vec<Violation> {
    let name = |text: &str| PathElement::Name(text.to_owned());
    let path = match (item, error_path) {
        (None, _) => vec![name("changes")],
        (Some(item), ErrorPath::ByIndex) => vec![name("changes"), PathElement::Index(item.at)],
        (Some(item), ErrorPath::ByRecordset) => match &item.subject {
            Subject::Named(owner, kind) => vec![name(owner.as_str()), name(&kind.to_string())],
            Subject::Known(id) => vec![name(&id.to_string())],
        },
    };
    if fault.details.is_empty() {
        return vec![Violation {
            path,
            message: fault.message.unwrap_or_else(|| fault.kind.to_string()),
            validator: fault.kind.into_owned(),
            validator_value: ValidatorValue::Text(fault.code.status().to_string()),
        }];
    }
    let below =
        |detail: Violation| Violation { path: path.iter().cloned().chain(detail.path).collect(), ..detail };
    fault.details.into_iter().map(below).collect()
}
