//! Handler for [`crate::actors::central::api::sink`].
//!
//! Invariants:
//! - The zone's lock serializes all events of a resource, and its last event is stored with its records.
//! - Only managed recordsets are changed. A conflict skips one recordset, and the resource's other records are written.
//! - A batch ends with the event during which its deadline passes. The events until then are committed, so that the
//!   sink's next attempt gets further.
//! - Quotas do not apply: the operator chose the zone, and no client would see the refusal.

use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::sink::{self, Claim, MAX_RECORDSET_RECORDS, Record, Resource, ResourceState};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::managed::Wanted;
use ordain_domain::zone::ownership::Manager;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::occlusion::has_dname;
use ordain_store::repo::recordsets::{self, ChangeContext, managed, sink as resources};
use ordain_store::repo::zones;
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::sink::{Applied, ApplyResources, Outcome};
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::zone_access::writable;
use crate::actors::central::{CentralService, refusals};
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
            Ok(applied) | Err(Rollback::DryRun(applied)) => applied,
            Err(Rollback::Failed(error)) => return Err(error.into()),
        };
        let is_change = |outcome: &Outcome| !outcome.added.is_empty() || !outcome.removed.is_empty();
        if !m.dry_run && applied.outcomes.iter().any(is_change) {
            self.nudge(cx, m.zone_id).await;
        }
        if applied.outcomes.len() < m.states.len() {
            return Err(Fault::timeout());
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
        let now = self.clock.now();
        let has_children = zones::children_count(tx, zone.id).await? > 0;
        let has_dname = has_dname(tx, zone.id).await?;
        let writer = ZoneWriter::new(zone).with_dname(has_dname);
        let mut edit = ZoneEdit { central: self, cx, writer, has_children, now };
        let expiry = now.plus(Duration::from_secs(m.tombstone_ttl));
        let mut outcomes = Vec::with_capacity(m.states.len());
        for state in &m.states {
            outcomes.push(edit.apply(tx, state, expiry).await?);
            if cx.is_expired() {
                break;
            }
        }
        Ok(Applied { zone_name: edit.writer.save(tx, now).await?.name, outcomes })
    }
}

/// A locked zone, with the changes of this transaction so far.
struct ZoneEdit<'a> {
    central: &'a CentralService,
    cx: &'a Cx,
    writer: ZoneWriter,
    has_children: bool,
    now: Timestamp,
}

impl ZoneEdit<'_> {
    async fn apply(
        &mut self,
        tx: &mut dyn Tx,
        state: &ResourceState,
        expiry: Timestamp,
    ) -> Result<Outcome, CentralError> {
        let zone = self.writer.zone().id;
        let resource = &state.resource;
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
            self.replace(tx, resource, &name, kind, &wanted, &mut outcome).await?;
        }
        resources::remember(tx, zone, state, records.is_empty().then_some(expiry)).await?;
        Ok(outcome)
    }

    /// Replaces the records of `resource` in one recordset. After a conflict it still removes the unwanted ones.
    async fn replace(
        &mut self,
        tx: &mut dyn Tx,
        resource: &Resource,
        name: &Name,
        kind: RecordType,
        wanted: &[&str],
        outcome: &mut Outcome,
    ) -> Result<(), CentralError> {
        let zone = self.writer.zone();
        let old = recordsets::by_name_type(tx, zone.id, name, kind).await?;
        let (before, claims): (&[String], _) = match &old {
            Some(old) => (&old.records, resources::claims(tx, old.id).await?),
            None => (&[], Vec::new()),
        };
        let mut merged = sink::merge(kind, before, &claims, resource, wanted);
        let base = old.clone().unwrap_or_else(|| Recordset::managed(zone, name.clone(), kind, self.now));
        let mut new = Recordset { records: merged.records, ..base };
        if new.records.iter().any(|data| !before.contains(data))
            && let Some(why) = self.conflict(tx, old.as_ref(), &new, &claims).await?
        {
            outcome.conflicts.push(format!("{} {kind}: {why}", name.as_str()));
            new.records.retain(|data| before.contains(data));
            merged.claimed.retain(|data| before.contains(data));
        }
        let missing = |these: &[String], from: &[String]| -> Vec<Record> {
            let missing = these.iter().filter(|data| !from.contains(data));
            missing.map(|data| Record { name: name.clone(), kind, data: data.clone() }).collect()
        };
        outcome.added.extend(missing(&new.records, before));
        outcome.removed.extend(missing(before, &new.records));
        let set = match new.records == before {
            true => old,
            false => {
                let wanted = vec![Wanted { ttl: new.ttl, ..Wanted::new(new.name, kind, new.records) }];
                let mut change = self.writer.change_by(self.central, self.cx, self.now);
                change.reconcile(tx, Vec::from_iter(old), wanted).await?.pop()
            }
        };
        // Claims refer to the row, and later states read it.
        self.writer.flush(tx).await?;
        let own = claims.iter().filter(|claim| claim.resource == *resource);
        let is_unchanged = own.clone().count() == merged.claimed.len()
            && own.clone().all(|claim| merged.claimed.contains(&claim.data));
        if let Some(set) = set.filter(|_| !is_unchanged) {
            resources::set_claims(tx, set.id, resource, &merged.claimed, self.now).await?;
        }
        Ok(())
    }

    /// Returns the reason why records cannot be added to the recordset, if there is one.
    async fn conflict(
        &mut self,
        tx: &mut dyn Tx,
        old: Option<&Recordset>,
        new: &Recordset,
        claims: &[Claim],
    ) -> Result<Option<String>, CentralError> {
        match old.map(Manager::of) {
            Some(Manager::User) => {
                return Ok(Some(String::from("a user's recordset has this name and type")));
            }
            Some(Manager::Pool) => {
                return Ok(Some(String::from("the recordset belongs to a name server of the pool")));
            }
            // The validation below refuses an address beside an ALIAS.
            Some(Manager::Alias | Manager::Other) | None => {}
        }
        if claims.iter().any(|claim| claim.resource.kind == managed::FLOATING_IP) {
            return Ok(Some(String::from("the recordset belongs to a floating IP")));
        }
        if new.records.len() > MAX_RECORDSET_RECORDS {
            return Ok(Some(format!("the recordset would have more than {MAX_RECORDSET_RECORDS} records")));
        }
        let zone = self.writer.zone().clone();
        let kinds = recordsets::kinds_at(tx, zone.id, &new.name).await?;
        let context =
            ChangeContext { zone, set: old.cloned(), kinds, has_children: self.has_children, quotas: None };
        match self.central.validate_managed(tx, self.cx, &mut self.writer, &context, new).await {
            Ok(()) => Ok(None),
            Err(CentralError::Refused(fault)) => Ok(Some(fault.message.unwrap_or_else(|| fault.kind.into()))),
            Err(error) => Err(error),
        }
    }
}
