//! Checks an imported zone's recordsets against the same rules and quotas as the API.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::claim::taken_over;
use super::reader::{ImportFile, ImportedSet, Sets};
use crate::actors::central::error::CentralError;
use crate::actors::central::recordsets::placement;
use crate::actors::central::refusals;
use crate::actors::central::zones::admission::{self, Admitted};
use crate::actors::central::zones::creation::{Imported, NewZone};
use crate::domain::dns::name::Name;
use crate::domain::ids::RecordsetId;
use crate::domain::tenancy::quota::Resource;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::recordset_rules::Placement;
use crate::domain::zone::status::{Action, Status};
use crate::store::Tx;
use crate::store::repo::admin::quotas;
use crate::transport::Fault;

/// Recordsets between two cancellation checks.
const BATCH_SIZE: usize = 1000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ImportSize {
    pub(crate) sets: u64,
    pub(crate) records: u64,
    /// Record count of the largest recordset.
    pub(crate) largest_set: u64,
}

/// The constraints that a file's recordsets must satisfy.
#[derive(Debug, Clone)]
pub(crate) struct ImportRules {
    pub(crate) children: Vec<Name>,
    pub(crate) min_ttl: u32,
    pub(crate) low_ttl: bool,
    pub(crate) max_name_len: usize,
}

impl ImportRules {
    /// Validates and counts all recordsets. May block for seconds.
    pub(crate) fn validate_and_count(
        &self,
        file: &Arc<ImportFile>,
        cancel: &AtomicBool,
    ) -> Result<ImportSize, CentralError> {
        let (mut sets, mut size) = (Sets::of(Arc::clone(file)), ImportSize::default());
        loop {
            let batch = sets.next(BATCH_SIZE)?;
            if batch.is_empty() {
                return Ok(size);
            }
            if cancel.load(Ordering::Relaxed) {
                return Err(taken_over().into());
            }
            for set in &batch {
                self.check(file, set)?;
                let records = set.records.len() as u64;
                size.sets += 1;
                size.records += records;
                size.largest_set = size.largest_set.max(records);
            }
        }
    }

    fn check(&self, file: &ImportFile, set: &ImportedSet) -> Result<(), CentralError> {
        admission::admissible_ttl(self.min_ttl, self.low_ttl, set.ttl)?;
        let placement = Placement {
            zone: &file.name,
            name: &set.name,
            rtype: set.kind,
            record_count: set.records.len(),
            neighbours: &file.neighbours(set),
            child_zones: &self.children,
            max_name_len: self.max_name_len,
        };
        Ok(placement.check().map_err(|error| placement::refused(&error))?)
    }
}

/// Names of the direct child zones.
pub(crate) fn children(admitted: &Admitted) -> Vec<Name> {
    admitted.children.iter().map(|child| child.name.clone()).collect()
}

/// Adds the import to the zone's counters. Fails if it exceeds a quota or the child zones changed.
pub(crate) async fn add_to_counts(
    tx: &mut dyn Tx,
    new: &NewZone,
    imported: &Imported,
    zone: &mut Zone,
    admitted: &Admitted,
) -> Result<(), CentralError> {
    let below: BTreeSet<String> = children(admitted).iter().map(Name::key).collect();
    if below != imported.children.iter().map(Name::key).collect() {
        return Err(Fault::unavailable("tree_changed", "subzones changed during the import").into());
    }
    zone.recordset_count += imported.size.sets;
    zone.record_count += imported.size.records;
    within_quota(tx, new, zone.recordset_count, imported.size).await
}

pub(crate) async fn within_quota(
    tx: &mut dyn Tx,
    new: &NewZone,
    recordsets: u64,
    size: ImportSize,
) -> Result<(), CentralError> {
    let over = quotas::effective(tx, &new.project, new.limits.quotas).await?.exceeded(&[
        (Resource::ZoneRecordsets, recordsets),
        (Resource::ZoneRecords, size.records),
        (Resource::RecordsetRecords, size.largest_set),
    ]);
    if over.is_empty() { Ok(()) } else { Err(refusals::over_quota(&over).into()) }
}

/// Builds the database row, with the zone's creation time.
pub(crate) fn row(set: ImportedSet, new: &NewZone, zone: &Zone, id: RecordsetId) -> Recordset {
    Recordset {
        id,
        zone_id: zone.id,
        zone_name: zone.name.clone(),
        project_id: zone.project_id.clone(),
        name: set.name,
        kind: set.kind,
        ttl: set.ttl,
        description: None,
        records: set.records,
        managed: false,
        generation: zone.progress.generation,
        change: Action::Create,
        action: Action::Create,
        status: Status::Pending,
        version: 1,
        created_at: new.now,
        updated_at: None,
    }
}
