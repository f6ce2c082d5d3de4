//! Database writes for creating, updating and deleting a recordset.
//!
//! Invariants: the zone row is locked first, so its counters, generation and journal change together. Creating or
//! deleting an empty recordset starts no generation.

use crate::domain::auth::policy::Rule;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::RecordsetId;
use crate::domain::tenancy::quota::{Quotas, Resource};
use crate::domain::time::Timestamp;
use crate::domain::zone::delta::{JournalEntry, RrSet};
use crate::domain::zone::generation::Generation;
use crate::domain::zone::history::Author;
use crate::domain::zone::recordset::{Recordset, RecordsetChanges};
use crate::domain::zone::status::{Action, Status};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::Tx;
use crate::store::repo::recordsets::Ground;
use crate::store::repo::{recordsets, zones};
use crate::transport::Cx;

use super::placement;
use super::write_set::WriteSet;
use crate::actors::central::api::recordsets::{CreateRecordset, UpdateRecordset};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::zones::admission;
use crate::actors::central::{CentralService, refusals};

impl CentralService {
    /// Creates a recordset. The caller must write the returned zone and `write_set`.
    pub(crate) async fn create_recordset_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        context: Ground,
        id: RecordsetId,
        m: &CreateRecordset,
        write_set: &mut WriteSet,
    ) -> Result<(Recordset, Zone), CentralError> {
        let Ground { zone, quotas, kinds, has_children, .. } = context;
        writable(&zone)?;
        self.allow_zone(cx, Rule::CreateRecordset, &zone)?;
        self.recordset_ttl(cx, m.ttl, None)?;
        check_quotas(quotas, &[(Resource::ZoneRecordsets, zone.recordset_count + 1)])?;
        let max_name_len = self.config.max_recordset_name_len;
        let is_taken = kinds.contains(&m.kind);
        let place = (&m.name, m.kind, m.records.len());
        placement::check(tx, &zone, place, true, max_name_len, kinds, has_children).await?;
        let managed = is_reserved(&zone, &m.name, m.kind);
        if managed && !cx.caller.flags.edit_managed_records {
            return Err(refusals::duplicate_recordset().into());
        }
        let counted = if managed { 0 } else { m.records.len() };
        if !managed {
            check_record_quotas(quotas, &zone, 0, counted)?;
        }
        let now = self.clock.now();
        let progress = if m.records.is_empty() { zone.progress } else { zone.progress.changed() };
        let recordset = Recordset {
            id,
            zone_id: zone.id,
            zone_name: zone.name.clone(),
            project_id: cx.caller.project.clone().or_else(|| zone.project_id.clone()),
            name: m.name.clone(),
            kind: m.kind,
            ttl: m.ttl,
            description: m.description.clone(),
            records: m.records.clone(),
            managed,
            generation: progress.generation,
            change: Action::Create,
            action: Action::None,
            status: Status::Active,
            version: 1,
            created_at: now,
            updated_at: None,
        };
        if is_taken {
            return Err(refusals::duplicate_recordset().into());
        }
        write_set.add(recordset.clone());
        let zone = Zone {
            progress,
            recordset_count: zone.recordset_count + 1,
            record_count: zone.record_count + counted as u64,
            ..zone
        };
        write_set.note(cx, &zone, None, Some(&recordset), now);
        let recordset = with_status(progress, recordset);
        self.emit(tx, cx, Event::RecordsetCreated(&recordset), now).await?;
        Ok((recordset, zone))
    }

    /// Updates a recordset. See [`Self::create_recordset_in`] for what the caller must write.
    pub(crate) async fn update_recordset_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        context: Ground,
        m: &UpdateRecordset,
        write_set: &mut WriteSet,
    ) -> Result<(Recordset, Zone), CentralError> {
        let Ground { zone, set, quotas, kinds, has_children } = context;
        let old = set.ok_or_else(refusals::recordset_not_found)?;
        if old.managed && !cx.caller.flags.edit_managed_records {
            return Err(refusals::managed_record().into());
        }
        if old.kind == RecordType::Soa {
            return Err(refusals::bad_request("Updating SOA recordsets is not allowed").into());
        }
        if old.kind == RecordType::Ns && old.name == zone.name {
            return Err(refusals::bad_request("Updating a root zone NS record is not allowed").into());
        }
        writable(&zone)?;
        self.allow_recordset(cx, Rule::UpdateRecordset, &zone, &old)?;
        let RecordsetChanges { ttl, description, records } = m.changes.clone();
        self.recordset_ttl(cx, ttl.flatten(), old.ttl)?;
        let now = self.clock.now();
        let progress = zone.progress.changed();
        let mut recordset = Recordset {
            ttl: ttl.unwrap_or(old.ttl),
            description: description.unwrap_or_else(|| old.description.clone()),
            records: records.unwrap_or_else(|| old.records.clone()),
            generation: progress.generation,
            change: Action::Update,
            ..old.clone()
        };
        let count = recordset.records.len();
        let max_name_len = self.config.max_recordset_name_len;
        let place = (&recordset.name, recordset.kind, count);
        placement::check(tx, &zone, place, false, max_name_len, kinds, has_children).await?;
        let (before, after) = if old.managed { (0, 0) } else { (old.records.len(), count) };
        if !old.managed {
            check_record_quotas(quotas, &zone, before, after)?;
        }
        recordsets::update(tx, &mut recordset, now).await?;
        let zone = Zone { progress, record_count: adjust_count(zone.record_count, before, after), ..zone };
        write_set.note(cx, &zone, Some(&old), Some(&recordset), now);
        let recordset = with_status(progress, recordset);
        self.emit(tx, cx, Event::RecordsetUpdated(&old, &recordset), now).await?;
        Ok((recordset, zone))
    }

    /// Deletes a recordset. See [`Self::create_recordset_in`] for what the caller must write.
    pub(crate) async fn delete_recordset_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        context: Ground,
        write_set: &mut WriteSet,
    ) -> Result<(Recordset, Zone), CentralError> {
        let Ground { zone, set, .. } = context;
        let old = set.ok_or_else(refusals::recordset_not_found)?;
        if old.kind == RecordType::Soa {
            return Err(refusals::bad_request("Deleting a SOA recordset is not allowed").into());
        }
        writable(&zone)?;
        self.allow_recordset(cx, Rule::DeleteRecordset, &zone, &old)?;
        if old.managed && !cx.caller.flags.edit_managed_records {
            return Err(refusals::managed_record().into());
        }
        recordsets::take_away(tx, &old).await?;
        let now = self.clock.now();
        let records = if old.managed { 0 } else { old.records.len() };
        let progress = if old.records.is_empty() { zone.progress } else { zone.progress.changed() };
        let zone = Zone {
            progress,
            recordset_count: zone.recordset_count.saturating_sub(1),
            record_count: adjust_count(zone.record_count, records, 0),
            ..zone
        };
        write_set.note(cx, &zone, Some(&old), None, now);
        let version = old.version + 1;
        // An empty recordset was never served, so there is nothing to propagate.
        let (action, status) = match old.records.is_empty() {
            true => (Action::None, Status::Active),
            false => (Action::Delete, Status::Pending),
        };
        let deleted = Recordset { action, status, version, updated_at: Some(now), ..old };
        self.emit(tx, cx, Event::RecordsetDeleted(&deleted), now).await?;
        Ok((deleted, zone))
    }

    /// Writes the zone row and the journal entry for a change.
    pub(crate) async fn finish(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        mut zone: Zone,
        before: Option<&Recordset>,
        after: Option<&Recordset>,
        now: Timestamp,
    ) -> Result<(), CentralError> {
        let mut write_set = WriteSet::default();
        write_set.note(cx, &zone, before, after, now);
        write_set.write(tx).await?;
        zones::advance(tx, &mut zone, now).await?;
        Ok(())
    }

    /// Enforces the minimum TTL, unless the recordset's TTL is unchanged.
    pub(crate) fn recordset_ttl(
        &self,
        cx: &Cx,
        ttl: Option<crate::domain::dns::ttl::Ttl>,
        current: Option<crate::domain::dns::ttl::Ttl>,
    ) -> Result<(), CentralError> {
        match ttl != current && ttl.is_some_and(|ttl| ttl.seconds() < self.config.min_ttl) {
            true => admission::admissible_ttl(self.config.min_ttl, self.may(cx, Rule::UseLowTtl)?, ttl),
            false => Ok(()),
        }
    }
}

/// The journal entry for a recordset change; `None` if the served data is unchanged.
pub(crate) fn entry(
    generation: Generation,
    before: Option<&Recordset>,
    after: Option<&Recordset>,
) -> Option<JournalEntry> {
    let set =
        |r: &Recordset| (!r.records.is_empty()).then(|| RrSet { ttl: r.ttl, records: r.records.clone() });
    let subject = after.or(before)?;
    let (before, after) = (before.and_then(set), after.and_then(set));
    let (name, kind) = (subject.name.clone(), subject.kind);
    (before != after).then_some(JournalEntry { generation, name, kind, before, after })
}

/// The caller, as recorded in the journal.
pub(crate) fn author(cx: &Cx) -> Author {
    Author {
        request: Some(cx.request.to_string()),
        user: cx.caller.user.clone(),
        project: cx.caller.project.clone(),
    }
}

fn check_quotas(quotas: Option<Quotas>, wanted: &[(Resource, u64)]) -> Result<(), CentralError> {
    let over = quotas.map_or_else(Vec::new, |quotas| quotas.exceeded(wanted));
    if over.is_empty() { Ok(()) } else { Err(refusals::over_quota(&over).into()) }
}

fn check_record_quotas(
    quotas: Option<Quotas>,
    zone: &Zone,
    before: usize,
    after: usize,
) -> Result<(), CentralError> {
    let total = adjust_count(zone.record_count, before, after);
    check_quotas(quotas, &[(Resource::ZoneRecords, total), (Resource::RecordsetRecords, after as u64)])
}

/// Rejects catalog zones and zones being deleted.
pub(crate) fn writable(zone: &Zone) -> Result<(), CentralError> {
    if zone.kind == ZoneKind::Catalog {
        return Err(refusals::catalog_is_read_only().into());
    }
    if zone.progress.is_deleting() {
        return Err(refusals::zone_is_deleting().into());
    }
    Ok(())
}

/// Whether this is a primary zone's apex NS set, which the pool manages even after a privileged user deleted it.
pub(crate) fn is_reserved(zone: &Zone, name: &Name, kind: RecordType) -> bool {
    zone.kind == ZoneKind::Primary && kind == RecordType::Ns && *name == zone.name
}

/// Replaces `before` units of `counter` with `after`.
pub(crate) fn adjust_count(counter: u64, before: usize, after: usize) -> u64 {
    (counter + after as u64).saturating_sub(before as u64)
}

/// Derives the recordset's action and status from the zone's progress.
pub(crate) fn with_status(
    progress: crate::domain::zone::status::Progress,
    recordset: Recordset,
) -> Recordset {
    let has_records = !recordset.records.is_empty();
    let (action, status) = progress.of_recordset(recordset.generation, recordset.change, has_records);
    Recordset { action, status, ..recordset }
}
