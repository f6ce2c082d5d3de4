//! Validates and applies a change set: many recordset changes to one zone.
//!
//! Invariants:
//! - Rules are checked against the resulting state, and all invalid items are reported together.
//! - A change set is atomic and one generation. The zone is locked before the first read.

use std::collections::{HashMap, HashSet};

use super::occlusion;
use super::placement;
use super::prepared::Prepared;
use super::writer::ZoneWriter;
use super::writes::{assign_owner, check_quotas, writable};
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::remote;
use crate::actors::central::policy::token_rules::check_write;
use crate::actors::central::zones::handlers::lock_visible;
use crate::actors::central::zones::wakeup::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::rules::Rule;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::RecordsetId;
use crate::domain::tenancy::quota::{Quotas, Resource};
use crate::domain::time::Timestamp;
use crate::domain::violation::{PathElement, ValidatorValue, Violation};
use crate::domain::zone::changeset::{Applied, Effect, Effected, Item, Step, Subject};
use crate::domain::zone::edit::{self, Counts};
use crate::domain::zone::record_rules::{Held, check_records};
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::recordset_rules::{PlacementError, check_creatable, check_owner, name_servers};
use crate::domain::zone::{Zone, alias};
use crate::store::Tx;
use crate::store::repo::recordsets::{self, ChangesetContext, Place};
use crate::transport::{Cx, Fault, FaultCode};

/// Where the items of a change set come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// A client submitted them. Errors identify an item by its index.
    Client,
    /// They result from a dynamic update, whose evaluation has checked names and records by the rules of DNS instead of
    /// the API's. Errors identify an item by its index.
    Update,
    /// They restore earlier data, which may include names and records that only an import could create. Errors identify
    /// an item by name and type.
    Rollback,
}

/// The items of a change set, with what they are validated against.
pub(crate) struct Changeset<'a> {
    pub(crate) cx: &'a Cx,
    pub(crate) prepared: &'a Prepared,
    pub(crate) source: Source,
    pub(crate) items: &'a [Item],
    pub(crate) existing: &'a ChangesetContext,
}

/// A recordset before and after an item. At least one side is set.
struct Transition<'i> {
    item: &'i Item,
    before: Option<Recordset>,
    after: Option<Recordset>,
}

/// The address recordsets of the aliases that a change set deletes. Its items are evaluated without them.
type Released<'a> = HashMap<RecordsetId, &'a Recordset>;

/// An error in one item or, with `None`, in the change set as a whole.
type ItemError<'i> = (Option<&'i Item>, Fault);

impl CentralService {
    pub(crate) async fn apply_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        prepared: &Prepared,
        m: &ApplyChangeset,
        lag: &Lag,
    ) -> Result<Applied, CentralError> {
        let mut writer = ZoneWriter::new(lock_visible(tx, cx, m.zone_id).await?).with_dry_run(m.dry_run);
        let effects = self.write_submitted(tx, cx, prepared, m, None, &mut writer).await?;
        let zone = writer.save(tx, self.clock.now()).await?;
        lag.note(zone.progress);
        Ok(Applied { zone, dry_run: m.dry_run, effects })
    }

    /// Writes a client's change set to a zone that it can see. `loaded` is its context, if that is known and current.
    pub(crate) async fn write_submitted(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        prepared: &Prepared,
        m: &ApplyChangeset,
        loaded: Option<ChangesetContext>,
        writer: &mut ZoneWriter,
    ) -> Result<Vec<Effected>, CentralError> {
        let zone = writer.zone();
        writable(zone)?;
        self.allow_zone(cx, Rule::CreateChangeset, zone)?;
        if m.if_serial.is_some_and(|serial| serial != zone.serial || zone.progress.is_unpublished()) {
            return Err(refusals::serial_mismatch(zone).into());
        }
        let existing = match loaded {
            Some(existing) => existing,
            None => {
                let mut names = Vec::new();
                let mut ids = Vec::new();
                for item in &m.items {
                    match &item.subject {
                        Subject::Named(name, _) => names.push(name),
                        Subject::Known(id) => ids.push(*id),
                    }
                }
                writer.flush(tx).await?;
                let rules = self.config.quota_rules();
                let (existing, has_dname) =
                    recordsets::load_context_and_dname(tx, writer.zone(), names.into_iter(), &ids, rules)
                        .await?;
                writer.set_has_dname(has_dname);
                existing
            }
        };
        let changeset =
            Changeset { cx, prepared, source: Source::Client, items: &m.items, existing: &existing };
        self.write_changeset(tx, writer, &changeset).await
    }

    /// Applies a change set to a locked zone and saves it, or fails with the errors of all items.
    pub(crate) async fn change_in(
        &self,
        tx: &mut dyn Tx,
        zone: Zone,
        changeset: &Changeset<'_>,
        dry_run: bool,
        lag: &Lag,
    ) -> Result<Applied, CentralError> {
        let mut writer = ZoneWriter::new(zone).with_dry_run(dry_run);
        let effects = self.write_changeset(tx, &mut writer, changeset).await?;
        let zone = writer.save(tx, self.clock.now()).await?;
        lag.note(zone.progress);
        Ok(Applied { zone, dry_run, effects })
    }

    /// Validates a change set and writes it as one change. A refusal writes nothing.
    pub(crate) async fn write_changeset(
        &self,
        tx: &mut dyn Tx,
        writer: &mut ZoneWriter,
        changeset: &Changeset<'_>,
    ) -> Result<Vec<Effected>, CentralError> {
        // New recordsets get the time of their journal entries: a rollback would keep older ones, without records.
        let now = self.clock.now();
        let released = released_addresses(changeset);
        let transitions = self.validate(writer.zone(), changeset, &released, now)?;
        let writes = transitions.iter().map(|one| (one.before.as_ref(), one.after.as_ref()));
        let writes: Vec<_> = writes.chain(released.values().map(|set| (Some(*set), None))).collect();
        let conflicts =
            occlusion::conflicts(tx, changeset.cx, &changeset.prepared.scan, writer, &writes).await?;
        let errors =
            conflicts.into_iter().map(|(at, fault)| (transitions.get(at).map(|one| one.item), fault));
        if let Some(fault) = combine_errors(errors.collect(), changeset.source) {
            return Err(fault.into());
        }
        self.check_added_aliases(tx, writer.zone(), &writes).await?;
        super::record_bytes::check(tx, writer, changeset.existing.quotas, &writes).await?;
        let mut change = writer.change_by(self, changeset.cx, now);
        let mut effects = Vec::with_capacity(transitions.len());
        let mut transitions: Vec<_> = transitions.into_iter().enumerate().collect();
        transitions.sort_by_key(|(_, one)| alias::write_order(one.before.as_ref(), one.after.as_ref()));
        for (at, Transition { item, before, after }) in transitions {
            let (effect, recordset) = match (before, after) {
                (Some(old), Some(new)) if old == new => (Effect::Unchanged, new),
                (Some(old), Some(new)) => (Effect::Updated, change.put(tx, Some(&old), new).await?),
                (None, Some(new)) => (Effect::Created, change.put(tx, None, new).await?),
                (Some(old), None) => (Effect::Deleted, change.delete(tx, old).await?),
                (None, None) => continue,
            };
            effects.push((at, Effected { step: item.step, effect, recordset }));
        }
        effects.sort_by_key(|(at, _)| *at);
        Ok(effects.into_iter().map(|(_, effect)| effect).collect())
    }

    /// Evaluates each item in isolation, and then their result.
    fn validate<'i>(
        &self,
        zone: &Zone,
        changeset: &Changeset<'i>,
        released: &Released<'_>,
        now: Timestamp,
    ) -> Result<Vec<Transition<'i>>, Fault> {
        let Changeset { prepared, source, items, existing, .. } = *changeset;
        let mut transitions = Vec::with_capacity(items.len());
        let mut errors = Vec::new();
        let mut seen = HashSet::new();
        for item in items {
            let place = match &item.subject {
                Subject::Named(name, kind) => Some(Place::of(name, *kind)),
                Subject::Known(id) => existing.places.get(id).cloned(),
            };
            let before = place.as_ref().and_then(|place| existing.rows.get(place));
            let before = before.filter(|set| !released.contains_key(&set.id));
            let is_first = place.is_none_or(|place| seen.insert(place));
            let allowed = match (before, &item.subject) {
                (Some(set), _) => check_write(&prepared.access, &set.name, set.kind),
                (None, Subject::Named(name, kind)) => check_write(&prepared.access, name, *kind),
                // Its evaluation fails, since there is no such recordset.
                (None, Subject::Known(_)) => Ok(()),
            };
            let after = allowed.and_then(|()| match is_first {
                true => self.evaluate_item(zone, changeset, item, before, now),
                false => Err(refusals::duplicate_change()),
            });
            match after {
                Ok(after) => transitions.push(Transition { item, before: before.cloned(), after }),
                Err(fault) => errors.push((Some(item), fault)),
            }
        }
        self.check_result(zone, existing, released, &transitions, &mut errors);
        combine_errors(errors, source).map_or(Ok(transitions), Err)
    }

    /// Returns the recordset that results from `item`; `None` if it is deleted.
    fn evaluate_item(
        &self,
        zone: &Zone,
        changeset: &Changeset<'_>,
        item: &Item,
        before: Option<&Recordset>,
        now: Timestamp,
    ) -> Result<Option<Recordset>, Fault> {
        let cx = changeset.cx;
        let is_submitted = changeset.source == Source::Client;
        let records = |set: &Recordset| match is_submitted {
            true => validate_records(set, &item.records, changeset.existing.quotas),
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
                let mut set = Recordset::empty(RecordsetId::made_at(now), zone, name.clone(), *kind, now);
                assign_owner(cx, zone, &mut set)?;
                let records = records(&set)?;
                Ok(Some(Recordset {
                    ttl: item.ttl,
                    description: item.description.clone().flatten(),
                    records,
                    ..set
                }))
            }
            (Step::Replace | Step::Upsert, Some(set)) => {
                edit::check_update(set, edits_managed)?;
                self.allow_recordset(cx, Rule::UpdateRecordset, zone, set)?;
                self.recordset_ttl(cx, item.ttl, set.ttl).map_err(Fault::from)?;
                let records = records(set)?;
                let description = item.description.clone().unwrap_or_else(|| set.description.clone());
                Ok(Some(Recordset { ttl: item.ttl, description, records, ..set.clone() }))
            }
            (Step::Delete, Some(set)) => {
                let authorize = || self.allow_recordset(cx, Rule::DeleteRecordset, zone, set);
                edit::check_delete(set, edits_managed, authorize).map(|()| None)
            }
        }
    }

    /// Checks the resulting state against placement rules and quotas.
    fn check_result<'i>(
        &self,
        zone: &Zone,
        existing: &ChangesetContext,
        released: &Released<'_>,
        transitions: &[Transition<'i>],
        errors: &mut Vec<ItemError<'i>>,
    ) {
        let mut kinds: HashMap<String, HashSet<RecordType>> = HashMap::new();
        for set in existing.rows.values().filter(|set| !released.contains_key(&set.id)) {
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
        let mut counts = released.values().fold(Counts::of(zone), |counts, set| counts.with(Some(set), None));
        let (children, mut servers): (HashSet<&Name>, _) =
            (existing.children.iter().collect(), HashMap::new());
        for Transition { item, before, after } in transitions {
            counts = counts.with(before.as_ref(), after.as_ref());
            let Some(set) = after else { continue };
            let neighbours: Vec<RecordType> = kinds
                .get(&set.name.key())
                .into_iter()
                .flatten()
                .copied()
                .filter(|kind| *kind != set.kind)
                .collect();
            let child = enclosing(&children, &set.name);
            let is_glue = alias::ADDRESS_TYPES.contains(&set.kind)
                && child.is_some_and(|child| {
                    let read = || name_servers(delegation(existing, transitions, child));
                    servers.entry(child).or_insert_with(read).contains(&set.name)
                });
            let child_zones = child.filter(|_| !is_glue).map(std::slice::from_ref).unwrap_or_default();
            let size = (Resource::RecordsetRecords, set.records.len() as u64);
            let checked = self
                .check_among(set, &neighbours, child_zones)
                .and_then(|()| self.check_alias(zone, before.as_ref(), set, &neighbours))
                .and_then(|()| check_quotas(existing.quotas.filter(|_| !set.managed), &[size]));
            errors.extend(checked.err().map(|fault| (Some(*item), fault)));
        }
        let mut wanted = Vec::new();
        if transitions.iter().any(|one| one.before.is_none()) {
            wanted.push((Resource::ZoneRecordsets, counts.recordsets));
        }
        if transitions.iter().any(|one| one.after.is_some()) {
            wanted.push((Resource::ZoneRecords, counts.records));
        }
        errors.extend(check_quotas(existing.quotas, &wanted).err().map(|fault| (None, fault)));
    }
}

fn released_addresses<'a>(changeset: &Changeset<'a>) -> Released<'a> {
    let existing = changeset.existing;
    let deleted = changeset.items.iter().filter(|item| item.step == Step::Delete).filter_map(|item| {
        match &item.subject {
            Subject::Named(name, kind) => existing.rows.get(&Place::of(name, *kind)),
            Subject::Known(id) => existing.rows.get(existing.places.get(id)?),
        }
    });
    let aliases = deleted.filter(|set| set.kind == RecordType::ALIAS);
    let places = aliases.flat_map(|set| alias::ADDRESS_TYPES.map(|kind| Place::of(&set.name, kind)));
    places
        .filter_map(|place| existing.rows.get(&place))
        .filter(|set| set.managed)
        .map(|set| (set.id, set))
        .collect()
}

/// The child zone that contains a name.
fn enclosing<'a>(children: &HashSet<&'a Name>, name: &Name) -> Option<&'a Name> {
    let first = (!children.is_empty()).then(|| name.clone());
    std::iter::successors(first, Name::parent).find_map(|name| children.get(&name).copied())
}

/// The NS records at the name of a child zone, after the transitions.
fn delegation<'a>(
    existing: &'a ChangesetContext,
    transitions: &'a [Transition<'_>],
    child: &Name,
) -> &'a [String] {
    let is_it = |set: &Recordset| set.kind == RecordType::Ns && set.name == *child;
    let changed =
        transitions.iter().find(|Transition { before, after, .. }| before.iter().chain(after).any(is_it));
    let set = changed
        .map_or_else(|| existing.rows.get(&Place::of(child, RecordType::Ns)), |one| one.after.as_ref());
    set.map_or(&[], |set| &set.records)
}

/// Deduplicates the new records of `set` and validates them. The error lists every invalid record, unless there are more
/// than the quota allows: then none is parsed.
fn validate_records(
    set: &Recordset,
    records: &[String],
    quotas: Option<Quotas>,
) -> Result<Vec<String>, Fault> {
    let count = records.iter().collect::<HashSet<_>>().len() as u64;
    check_quotas(quotas.filter(|_| !set.managed), &[(Resource::RecordsetRecords, count)])?;
    let texts = records.iter().map(|text| Ok(text.as_str()));
    let checked = check_records(set.kind, Some(&set.name), texts, Held::Records(&set.records));
    if !checked.violations.is_empty() {
        return Err(Fault::violations(checked.violations));
    }
    checked.volume.check().map_err(|error| placement::refused(&error))?;
    Ok(checked.records)
}

/// Combines the errors into one fault.
fn combine_errors(mut errors: Vec<ItemError<'_>>, source: Source) -> Option<Fault> {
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
    let details = errors.into_iter().flat_map(|(item, fault)| to_violations(item, fault, source)).collect();
    Some(Fault { details, ..Fault::new(code, "invalid_changeset") })
}

fn to_violations(item: Option<&Item>, fault: Fault, source: Source) -> Vec<Violation> {
    let name = |text: &str| PathElement::Name(text.to_owned());
    let path = match (item, source) {
        (None, _) => vec![name("changes")],
        (Some(item), Source::Client | Source::Update) => vec![name("changes"), PathElement::Index(item.at)],
        (Some(item), Source::Rollback) => match &item.subject {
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
