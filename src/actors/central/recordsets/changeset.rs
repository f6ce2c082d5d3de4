//! Applies a change set: many recordset changes to one zone.
//!
//! Invariants:
//! - Rules are checked against the resulting state, and all invalid items are reported together.
//! - A change set is atomic and one generation. The zone is locked before the first read.

use std::collections::HashSet;

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::RecordsetId;
use ordain_domain::time::Timestamp;
use ordain_domain::violation::{PathElement, ValidatorValue, Violation, ViolationBudget};
use ordain_domain::zone::changeset::{
    Applied, Effect, Item, ItemOutcome, MAX_REFUSED_ITEMS, Reverted, Step, Subject,
};
use ordain_domain::zone::history::TtlChange;
use ordain_domain::zone::ownership::{Editor, Operation, Refusal, Verdict};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::recordset_rules::PlacementError;
use ordain_domain::zone::{Zone, alias};
use ordain_store::Tx;
use ordain_store::repo::recordsets::{self, ChangesetContext, RecordsetKey};

use super::prepared::Prepared;
use super::restored::Restored;
use super::rules::{Breach, Request, Source, Surroundings, Write, refused};
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::remote;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::zones::admission;
use crate::actors::central::zones::lag::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode};

/// The items of a change set, with what they are validated against.
pub(crate) struct Changeset<'a> {
    pub(crate) cx: &'a Cx,
    pub(crate) prepared: &'a Prepared,
    pub(crate) source: Source,
    pub(crate) items: &'a [Item],
    pub(crate) existing: &'a ChangesetContext,
    pub(crate) restored: &'a Restored,
}

impl CentralService {
    pub(crate) async fn apply_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        prepared: &Prepared,
        m: &ApplyChangeset,
        lag: &Lag,
    ) -> Result<Applied, CentralError> {
        Ok(self.apply_or_undo_in(tx, cx, prepared, m, lag).await?.applied)
    }

    /// Like [`Self::apply_in`], and also returns how an undo has changed the zone's TTL.
    pub(super) async fn apply_or_undo_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        prepared: &Prepared,
        m: &ApplyChangeset,
        lag: &Lag,
    ) -> Result<Reverted, CentralError> {
        let mut writer = ZoneWriter::new(lock_visible(tx, cx, m.zone_id).await?).with_dry_run(m.dry_run);
        let earlier_ttl = writer.zone().ttl;
        let effects = self.write_submitted(tx, cx, prepared, m, None, &mut writer).await?;
        let zone = writer.save(tx, self.clock.now()).await?;
        lag.note(zone.progress);
        let zone_ttl = TtlChange::between(earlier_ttl, zone.ttl);
        Ok(Reverted { applied: Applied::bounded(zone, m.dry_run, effects), zone_ttl })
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
    ) -> Result<Vec<ItemOutcome>, CentralError> {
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
        let restored = &match prepared.undoes {
            Some(undone) => Restored::by_undo(tx, writer.zone(), undone, &m.items).await?,
            None => Restored::default(),
        };
        let changeset = Changeset {
            cx,
            prepared,
            source: prepared.source,
            items: &m.items,
            existing: &existing,
            restored,
        };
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
        Ok(Applied::bounded(zone, dry_run, effects))
    }

    /// Validates a change set and writes it as one change. A refusal writes nothing.
    pub(crate) async fn write_changeset(
        &self,
        tx: &mut dyn Tx,
        writer: &mut ZoneWriter,
        changeset: &Changeset<'_>,
    ) -> Result<Vec<ItemOutcome>, CentralError> {
        let Changeset { cx, prepared, source, items, existing, restored } = *changeset;
        if let Some(ttl) = restored.zone_ttl {
            self.allow_zone(cx, Rule::UpdateZone, writer.zone())?;
            admission::admissible_ttl(self.config.min_ttl, self.may(cx, Rule::UseLowTtl)?, Some(ttl.new))?;
        }
        let now = self.clock.now();
        let around = Surroundings::of_changeset(existing, released(changeset));
        let writes = changeset.resolve(writer.zone(), &around.released, now);
        let request = Request { cx, prepared, source, writes: &writes, around: &around };
        if let Some(fault) = combine_errors(self.validate(tx, writer, &request).await?, items, source) {
            return Err(fault.into());
        }
        let mut change = writer.change_by(self, cx, now).with_targets(&prepared.targets);
        if let Some(ttl) = restored.zone_ttl {
            change.set_zone_ttl(tx, ttl.new).await?;
        }
        let mut effects = Vec::with_capacity(writes.len());
        let mut writes: Vec<_> = writes.into_iter().zip(items).enumerate().collect();
        writes.sort_by_key(|(_, (write, _))| alias::write_order(write.before.as_ref(), write.after.as_ref()));
        for (at, (Write { before, after, .. }, item)) in writes {
            let (effect, recordset) = match (before, after) {
                (Some(old), Some(new)) if old == new => (Effect::Unchanged, new),
                (Some(old), Some(new)) => (Effect::Updated, change.declare(tx, Some(&old), new).await?),
                (None, Some(new)) => (Effect::Created, change.put(tx, None, new).await?),
                (Some(old), None) => (Effect::Deleted, change.delete(tx, old).await?),
                (None, None) => continue,
            };
            effects.push((at, ItemOutcome { step: item.step, effect, recordset }));
        }
        effects.sort_by_key(|(at, _)| *at);
        Ok(effects.into_iter().map(|(_, effect)| effect).collect())
    }
}

impl<'a> Changeset<'a> {
    /// The write that each item asks for. The items do not see the recordsets that are `released`.
    fn resolve(&self, zone: &Zone, released: &[&Recordset], now: Timestamp) -> Vec<Write<'a>> {
        let released: HashSet<RecordsetId> = released.iter().map(|set| set.id).collect();
        let editor = &Editor::of(&self.cx.caller, zone);
        let mut seen = HashSet::new();
        let write = |item: &'a Item| {
            let (key, named) = match &item.subject {
                Subject::Named(name, kind) => (Some(RecordsetKey::of(name, *kind)), Some((name, *kind))),
                Subject::Known(id) => (self.existing.places.get(id).cloned(), None),
            };
            let before = key.as_ref().and_then(|key| self.existing.rows.get(key));
            let before = before.filter(|set| !released.contains(&set.id));
            // A user's recordset that was created in the place of a deleted one keeps its identity, because a tool may
            // know that by now.
            let is_creation = before.is_none() || item.step == Step::Create;
            let former = key.as_ref().and_then(|key| self.restored.sets.get(key));
            let is_first = key.is_none_or(|key| seen.insert(key));
            let is_second_creation = is_first && item.step == Step::Create && before.is_some();
            let result = if is_first {
                result_of(editor, zone, item, before, now)
            } else {
                Err(refusals::duplicate_change())
            };
            let (after, unmet) = result.map_or_else(|fault| (None, Some(fault)), |after| (after, None));
            let after = after.map(|set| match former {
                Some(former) if is_creation => former.restore(set),
                _ => set,
            });
            let before = before.cloned();
            Write { before, after, given: &item.records, unmet, is_second_creation, duplicate: None, named }
        };
        self.items.iter().map(write).collect()
    }
}

/// The recordset that an item leaves, or the precondition that it fails.
fn result_of(
    editor: &Editor,
    zone: &Zone,
    item: &Item,
    before: Option<&Recordset>,
    now: Timestamp,
) -> Result<Option<Recordset>, Fault> {
    let filled = |base: Recordset| {
        let mut seen = HashSet::new();
        Recordset {
            ttl: item.ttl,
            description: item.description.clone().unwrap_or_else(|| base.description.clone()),
            records: item.records.iter().filter(|text| seen.insert(*text)).cloned().collect(),
            ..base
        }
    };
    let over = |set: &Recordset, operation| Some(editor.written(set, operation, filled(set.clone())));
    match (item.step, before, &item.subject) {
        (_, Some(set), _) if item.if_version.is_some_and(|wanted| wanted != set.version) => {
            Err(refusals::version_mismatch(set.version))
        }
        (Step::Create, Some(set), _) => {
            let operation = Operation::create(&item.records);
            match editor.decide(set, operation) {
                Verdict::Refuse(why) => Err(already_exists(editor, set, why)),
                _ => Ok(over(set, operation)),
            }
        }
        (Step::Delete, Some(_), _) => Ok(None),
        (Step::Replace | Step::Upsert, Some(set), _) => Ok(over(set, Operation::update(&item.records))),
        (Step::Create | Step::Upsert, None, Subject::Named(name, kind))
            if item.step == Step::Create || item.if_version.is_none() =>
        {
            let set = Recordset::empty(RecordsetId::made_at(now), zone, name.clone(), *kind, now);
            Ok(Some(filled(editor.own(set))))
        }
        (_, None, _) => Err(refusals::recordset_not_found()),
    }
}

/// The error for creating a recordset in the place of `set`. Designate calls a second CNAME a misplaced one.
fn already_exists(editor: &Editor, set: &Recordset, why: Refusal) -> Fault {
    if set.kind != RecordType::Cname {
        return why.into();
    }
    let error = PlacementError::CnameNotAlone;
    refused(&error).with_message(format!("{error}: {}", editor.explain(set)))
}

/// The managed recordsets of the aliases that a change set deletes.
fn released<'a>(changeset: &Changeset<'a>) -> Vec<&'a Recordset> {
    let existing = changeset.existing;
    let deleted = changeset.items.iter().filter(|item| item.step == Step::Delete).filter_map(|item| {
        match &item.subject {
            Subject::Named(name, kind) => existing.rows.get(&RecordsetKey::of(name, *kind)),
            Subject::Known(id) => existing.rows.get(existing.places.get(id)?),
        }
    });
    let aliases = deleted.filter(|set| set.kind == RecordType::ALIAS);
    let keys = aliases.flat_map(|set| alias::DERIVED_TYPES.map(|kind| RecordsetKey::of(&set.name, kind)));
    keys.filter_map(|key| existing.rows.get(&key)).filter(|set| alias::is_derived(set)).collect()
}

/// Combines the errors into one fault. It names the items of a rollback by name and type, and others by their index.
fn combine_errors(breaches: Vec<Breach>, items: &[Item], source: Source) -> Option<Fault> {
    if let Some(pending) = remote::combine_queries(breaches.iter().map(|(_, fault)| fault)) {
        return Some(pending);
    }
    let mut errors: Vec<_> =
        breaches.into_iter().map(|(at, fault)| (at.and_then(|at| items.get(at)), fault)).collect();
    errors.sort_by_key(|(item, _)| item.map_or(u32::MAX, |item| item.at));
    let code = errors.first()?.1.code;
    if let [(None, fault)] = errors.as_slice() {
        return Some(fault.clone());
    }
    let is_one_kind = errors.iter().all(|(_, fault)| fault.code == code);
    let code = if is_one_kind { code } else { FaultCode::Invalid };
    errors.truncate(MAX_REFUSED_ITEMS);
    let mut budget = ViolationBudget::default();
    for (_, fault) in &mut errors {
        budget.trim(&mut fault.details);
    }
    let details = errors.into_iter().flat_map(|(item, fault)| to_violations(item, fault, source)).collect();
    Some(Fault { details, ..Fault::new(code, "invalid_changeset") })
}

fn to_violations(item: Option<&Item>, fault: Fault, source: Source) -> Vec<Violation> {
    let name = |text: &str| PathElement::Name(text.to_owned());
    let path = match (item, source) {
        (None, _) => vec![name("changes")],
        (Some(item), Source::Rollback) => match &item.subject {
            Subject::Named(owner, kind) => vec![name(owner.as_str()), name(&kind.to_string())],
            Subject::Known(id) => vec![name(&id.to_string())],
        },
        (Some(item), _) => vec![name("changes"), PathElement::Index(item.at)],
    };
    // The caller of a rollback has sent no items, and clients show only the message.
    let with_subject = |message: String| match (item.map(|item| &item.subject), source) {
        (Some(Subject::Named(owner, kind)), Source::Rollback) => {
            format!("{owner} {kind} cannot be rolled back: {message}")
        }
        _ => message,
    };
    if fault.details.is_empty() {
        return vec![Violation {
            path,
            message: fault.message.map_or_else(|| fault.kind.to_string(), with_subject),
            validator: fault.kind.into_owned(),
            validator_value: ValidatorValue::Text(fault.code.status().to_string()),
        }];
    }
    let below =
        |detail: Violation| Violation { path: path.iter().cloned().chain(detail.path).collect(), ..detail };
    fault.details.into_iter().map(below).collect()
}
