//! Validates and makes a single change: creating, updating or deleting one recordset.
//!
//! Invariants: a refusal writes nothing. The order of the checks is Designate's.

use super::job::Job;
use super::occlusion;
use super::writer::ZoneWriter;
use crate::actors::central::api::recordsets::{CreateRecordset, UpdateRecordset};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::token_rules::check_write;
use crate::actors::central::zones::admission;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::rules::Rule;
use crate::domain::dns::ttl::Ttl;
use crate::domain::ids::RecordsetId;
use crate::domain::tenancy::quota::{Quotas, Resource};
use crate::domain::zone::edit::{self, Counts};
use crate::domain::zone::recordset::{Recordset, RecordsetChanges};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::Tx;
use crate::store::repo::recordsets::ChangeContext;
use crate::transport::{Cx, Fault};

impl CentralService {
    pub(crate) async fn create_recordset_in(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        context: ChangeContext,
        id: RecordsetId,
        m: &CreateRecordset,
        writer: &mut ZoneWriter,
    ) -> Result<Recordset, CentralError> {
        let Job { cx, prepared, .. } = job;
        let zone = &context.zone;
        check_write(&prepared.access, &m.name, m.kind)?;
        writable(zone)?;
        self.allow_zone(cx, Rule::CreateRecordset, zone)?;
        self.recordset_ttl(cx, m.ttl, None)?;
        let now = self.clock.now();
        let mut set = Recordset {
            ttl: m.ttl,
            description: m.description.clone(),
            records: m.records.clone(),
            ..Recordset::empty(id, zone, m.name.clone(), m.kind, now)
        };
        let counts = Counts::of(zone).with(None, Some(&set));
        check_quotas(context.quotas, &[(Resource::ZoneRecordsets, counts.recordsets)])?;
        self.check_placement(tx, &context, &set).await?;
        assign_owner(cx, zone, &mut set)?;
        check_record_quotas(&context, &set)?;
        if context.kinds.contains(&m.kind) {
            return Err(refusals::duplicate_recordset().into());
        }
        occlusion::check(tx, cx, &prepared.scan, writer, (None, Some(&set))).await?;
        self.check_added_aliases(tx, zone, &[(None, Some(&set))]).await?;
        super::record_bytes::check(tx, writer, context.quotas, &[(None, Some(&set))]).await?;
        Ok(writer.change_by(self, cx, now).put(tx, None, set).await?)
    }

    pub(crate) async fn update_recordset_in(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        context: ChangeContext,
        m: &UpdateRecordset,
        writer: &mut ZoneWriter,
    ) -> Result<Recordset, CentralError> {
        let Job { cx, prepared, .. } = job;
        let old = context.set.as_ref().ok_or_else(refusals::recordset_not_found)?;
        check_write(&prepared.access, &old.name, old.kind)?;
        edit::check_update(old, cx.caller.flags.edit_managed_records).map_err(Fault::from)?;
        writable(&context.zone)?;
        self.allow_recordset(cx, Rule::UpdateRecordset, &context.zone, old)?;
        let RecordsetChanges { ttl, description, records } = m.changes.clone();
        self.recordset_ttl(cx, ttl.flatten(), old.ttl)?;
        let set = Recordset {
            ttl: ttl.unwrap_or(old.ttl),
            description: description.unwrap_or_else(|| old.description.clone()),
            records: records.unwrap_or_else(|| old.records.clone()),
            ..old.clone()
        };
        self.check_placement(tx, &context, &set).await?;
        check_record_quotas(&context, &set)?;
        occlusion::check(tx, cx, &prepared.scan, writer, (Some(old), Some(&set))).await?;
        super::record_bytes::check(tx, writer, context.quotas, &[(Some(old), Some(&set))]).await?;
        Ok(writer.change_by(self, cx, self.clock.now()).put(tx, Some(old), set).await?)
    }

    pub(crate) async fn delete_recordset_in(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        context: ChangeContext,
        writer: &mut ZoneWriter,
    ) -> Result<Recordset, CentralError> {
        let Job { cx, prepared, .. } = job;
        let old = context.set.ok_or_else(refusals::recordset_not_found)?;
        check_write(&prepared.access, &old.name, old.kind)?;
        edit::check_delete(&old, cx.caller.flags.edit_managed_records, || {
            writable(&context.zone)?;
            self.allow_recordset(cx, Rule::DeleteRecordset, &context.zone, &old)
        })?;
        Ok(writer.change_by(self, cx, self.clock.now()).delete(tx, old).await?)
    }

    /// Enforces the minimum TTL, unless the recordset's TTL is unchanged.
    pub(crate) fn recordset_ttl(
        &self,
        cx: &Cx,
        ttl: Option<Ttl>,
        current: Option<Ttl>,
    ) -> Result<(), CentralError> {
        match ttl != current && ttl.is_some_and(|ttl| ttl.seconds() < self.config.min_ttl) {
            true => admission::admissible_ttl(self.config.min_ttl, self.may(cx, Rule::UseLowTtl)?, ttl),
            false => Ok(()),
        }
    }
}

/// Gives a new recordset to the caller's project. The apex NS set stays managed, so only a privileged user may create it.
pub(super) fn assign_owner(cx: &Cx, zone: &Zone, set: &mut Recordset) -> Result<(), Fault> {
    set.managed = edit::is_pool_ns(zone, set);
    if set.managed && !cx.caller.flags.edit_managed_records {
        return Err(refusals::duplicate_recordset());
    }
    set.project_id = cx.caller.project.clone().or(set.project_id.take());
    Ok(())
}

pub(super) fn check_quotas(quotas: Option<Quotas>, wanted: &[(Resource, u64)]) -> Result<(), Fault> {
    quotas.map_or(Ok(()), |quotas| refusals::check_quotas(&quotas, wanted))
}

fn check_record_quotas(context: &ChangeContext, set: &Recordset) -> Result<(), Fault> {
    let counts = Counts::of(&context.zone).with(context.set.as_ref(), Some(set));
    let wanted =
        [(Resource::ZoneRecords, counts.records), (Resource::RecordsetRecords, set.records.len() as u64)];
    check_quotas(context.quotas.filter(|_| !set.managed), &wanted)
}

/// Rejects catalog zones and zones being deleted.
pub(crate) fn writable(zone: &Zone) -> Result<(), Fault> {
    if zone.kind == ZoneKind::Catalog {
        return Err(refusals::catalog_is_read_only());
    }
    if zone.progress.is_deleting() {
        return Err(refusals::zone_is_deleting());
    }
    Ok(())
}
