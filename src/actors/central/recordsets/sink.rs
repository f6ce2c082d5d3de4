//! Handler for [`crate::actors::central::api::sink`].
//!
//! Invariants:
//! - The zone's lock serializes all events of a resource, and its last event is stored with its records.
//! - Only managed recordsets are changed. A conflict skips one recordset, and the resource's other records are written.
//! - Quotas do not apply: the operator chose the zone, and no client would see the refusal.

use std::time::Duration;

use super::placement;
use super::write_set::WriteSet;
use super::writes::{with_status, writable};
use crate::actors::central::api::sink::{Applied, ApplyResources, Outcome};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::{Rule, Target};
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::RecordsetId;
use crate::domain::sink::{self, Claim, MAX_RECORDSET_RECORDS, Merged, Record, Resource, ResourceState};
use crate::domain::time::Timestamp;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::status::{Action, Status};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::recordsets::{self, managed, sink as resources};
use crate::store::repo::zones;
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle};

/// Why a transaction is not committed.
enum Rollback {
    Failed(CentralError),
    DryRun(Applied),
}

impl From<StoreError> for Rollback {
    fn from(error: StoreError) -> Self {
        Self::Failed(error.into())
    }
}

impl Handle<ApplyResources> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyResources) -> Result<Applied, Fault> {
        self.allow(cx, Rule::AllTenants, &Target::default())?;
        self.allow(cx, Rule::EditManagedRecords, &Target::default())?;
        m.states
            .iter()
            .try_for_each(ResourceState::check)
            .map_err(|why| Fault::invalid("bad_request", why))?;
        let done = self.store.transact(|tx| {
            Box::pin(async {
                let applied = self.apply_resources(tx, cx, &m).await.map_err(Rollback::Failed)?;
                if m.dry_run { Err(Rollback::DryRun(applied)) } else { Ok(applied) }
            })
        });
        let applied = match done.await {
            Ok(applied) => applied,
            Err(Rollback::DryRun(applied)) => return Ok(applied),
            Err(Rollback::Failed(error)) => return Err(error.into()),
        };
        if applied.outcomes.iter().any(|outcome| !outcome.added.is_empty() || !outcome.removed.is_empty()) {
            self.nudge(cx, m.zone_id).await;
        }
        Ok(applied)
    }
}

impl CentralService {
    async fn apply_resources(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &ApplyResources,
    ) -> Result<Applied, CentralError> {
        let zone = zones::lock(tx, m.zone_id).await?.ok_or_else(refusals::zone_not_found)?;
        writable(&zone)?;
        if zone.kind != ZoneKind::Primary {
            return Err(refusals::bad_request("The zone is not a primary zone").into());
        }
        let (now, generation) = (self.clock.now(), zone.progress.generation);
        let has_children = zones::children_count(tx, zone.id).await? > 0;
        let mut edit = ZoneEdit { central: self, cx, zone, has_children, now, journal: WriteSet::default() };
        let expiry = now.plus(Duration::from_secs(m.tombstone_ttl));
        let mut outcomes = Vec::with_capacity(m.states.len());
        for state in &m.states {
            outcomes.push(edit.apply(tx, state, expiry).await?);
        }
        if edit.zone.progress.generation != generation {
            edit.journal.write(tx).await?;
            zones::advance(tx, &mut edit.zone, now).await?;
        }
        Ok(Applied { zone_name: edit.zone.name, outcomes })
    }
}

/// A locked zone, with the changes of this transaction so far.
struct ZoneEdit<'a> {
    central: &'a CentralService,
    cx: &'a Cx,
    zone: Zone,
    has_children: bool,
    now: Timestamp,
    journal: WriteSet,
}

impl ZoneEdit<'_> {
    async fn apply(
        &mut self,
        tx: &mut dyn Tx,
        state: &ResourceState,
        expiry: Timestamp,
    ) -> Result<Outcome, CentralError> {
        let (zone, resource) = (self.zone.id, &state.resource);
        if !state.supersedes(resources::last_event(tx, zone, resource).await?) {
            return Ok(Outcome { superseded: true, ..Outcome::default() });
        }
        let records = state.records.as_deref().unwrap_or_default();
        // Existing recordsets first, so that a removed CNAME does not block its replacement.
        let mut sets = resources::claimed_sets(tx, zone, resource).await?;
        for record in records {
            let set = (record.name.clone(), record.kind);
            if !sets.contains(&set) {
                sets.push(set);
            }
        }
        let mut outcome = Outcome::default();
        for (name, kind) in sets {
            let wanted = records.iter().filter(|record| record.name == name && record.kind == kind);
            let wanted: Vec<&str> = wanted.map(|record| record.data.as_str()).collect();
            self.replace(tx, resource, (&name, kind), &wanted, &mut outcome).await?;
        }
        resources::remember(tx, zone, state, records.is_empty().then_some(expiry)).await?;
        Ok(outcome)
    }

    /// Replaces the records of `resource` in one recordset. After a conflict it still removes the unwanted ones.
    async fn replace(
        &mut self,
        tx: &mut dyn Tx,
        resource: &Resource,
        (name, kind): (&Name, RecordType),
        wanted: &[&str],
        outcome: &mut Outcome,
    ) -> Result<(), CentralError> {
        let old = recordsets::by_name_type(tx, self.zone.id, name, kind).await?;
        let (before, claims): (&[String], _) = match &old {
            Some(old) => (&old.records, resources::claims(tx, old.id).await?),
            None => (&[], Vec::new()),
        };
        let mut merged = sink::merge(kind, before, &claims, resource, wanted);
        if merged.records.iter().any(|data| !before.contains(data))
            && let Some(why) = self.conflict(tx, (name, kind), old.as_ref(), &claims, &merged).await?
        {
            outcome.conflicts.push(format!("{} {kind}: {why}", name.as_str()));
            merged.records.retain(|data| before.contains(data));
            merged.claimed.retain(|data| before.contains(data));
        }
        let missing = |these: &[String], from: &[String]| -> Vec<Record> {
            let missing = these.iter().filter(|data| !from.contains(data));
            missing.map(|data| Record { name: name.clone(), kind, data: data.clone() }).collect()
        };
        outcome.added.extend(missing(&merged.records, before));
        outcome.removed.extend(missing(before, &merged.records));
        let set = match merged.records == before {
            true => old.map(|old| old.id),
            false => self.write(tx, (name, kind), old, merged.records).await?,
        };
        let own = claims.iter().filter(|claim| claim.resource == *resource);
        let is_unchanged = own.clone().count() == merged.claimed.len()
            && own.clone().all(|claim| merged.claimed.contains(&claim.data));
        if let Some(set) = set.filter(|_| !is_unchanged) {
            resources::set_claims(tx, set, resource, &merged.claimed, self.now).await?;
        }
        Ok(())
    }

    /// Returns the reason why records cannot be added to the recordset, if there is one.
    async fn conflict(
        &self,
        tx: &mut dyn Tx,
        (name, kind): (&Name, RecordType),
        old: Option<&Recordset>,
        claims: &[Claim],
        merged: &Merged,
    ) -> Result<Option<String>, CentralError> {
        if old.is_some_and(|old| !old.managed) {
            return Ok(Some(String::from("a user's recordset has this name and type")));
        }
        if claims.iter().any(|claim| claim.resource.kind == managed::FLOATING_IP) {
            return Ok(Some(String::from("the recordset belongs to a floating IP")));
        }
        if merged.records.len() > MAX_RECORDSET_RECORDS {
            return Ok(Some(format!("the recordset would have more than {MAX_RECORDSET_RECORDS} records")));
        }
        let kinds = recordsets::kinds_at(tx, self.zone.id, name).await?;
        let (place, max_len) =
            ((name, kind, merged.records.len()), self.central.config.max_recordset_name_len);
        match placement::check(tx, &self.zone, place, old.is_none(), max_len, kinds, self.has_children).await
        {
            Ok(()) => Ok(None),
            Err(CentralError::Refused(fault)) => Ok(Some(fault.message.unwrap_or_else(|| fault.kind.into()))),
            Err(error) => Err(error),
        }
    }

    /// Creates, updates or deletes the recordset in a new generation. Returns its id unless it was deleted.
    async fn write(
        &mut self,
        tx: &mut dyn Tx,
        (name, kind): (&Name, RecordType),
        old: Option<Recordset>,
        records: Vec<String>,
    ) -> Result<Option<RecordsetId>, CentralError> {
        let (cx, now) = (self.cx, self.now);
        self.zone.progress = self.zone.progress.changed();
        let (progress, generation) = (self.zone.progress, self.zone.progress.generation);
        let Some(old) = old else {
            let set = Recordset {
                id: RecordsetId::made_at(now),
                zone_id: self.zone.id,
                zone_name: self.zone.name.clone(),
                project_id: self.zone.project_id.clone(),
                name: name.clone(),
                kind,
                ttl: None,
                description: None,
                records,
                managed: true,
                generation,
                change: Action::Create,
                action: Action::None,
                status: Status::Active,
                version: 1,
                created_at: now,
                updated_at: None,
            };
            recordsets::insert(tx, &set).await?;
            self.zone.recordset_count += 1;
            self.journal.note(cx, &self.zone, None, Some(&set), now);
            let set = with_status(progress, set);
            self.central.emit(tx, cx, Event::RecordsetCreated(&set), now).await?;
            return Ok(Some(set.id));
        };
        if records.is_empty() {
            recordsets::take_away(tx, &old).await?;
            self.zone.recordset_count = self.zone.recordset_count.saturating_sub(1);
            self.journal.note(cx, &self.zone, Some(&old), None, now);
            let (action, status, version) = (Action::Delete, Status::Pending, old.version + 1);
            let deleted = Recordset { action, status, version, updated_at: Some(now), ..old };
            self.central.emit(tx, cx, Event::RecordsetDeleted(&deleted), now).await?;
            return Ok(None);
        }
        let mut set = Recordset { records, generation, change: Action::Update, ..old.clone() };
        recordsets::update(tx, &mut set, now).await?;
        self.journal.note(cx, &self.zone, Some(&old), Some(&set), now);
        let set = with_status(progress, set);
        self.central.emit(tx, cx, Event::RecordsetUpdated(&old, &set), now).await?;
        Ok(Some(set.id))
    }
}
