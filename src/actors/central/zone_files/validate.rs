//! The recordsets of an imported zone, held to the rules and quotas that the API holds them to one by one.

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

/// Recordsets that are looked at together.
const SOME: usize = 1000;

/// How much there is in a file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Weight {
    pub(crate) sets: u64,
    pub(crate) records: u64,
    /// Most records of a recordset.
    pub(crate) most: u64,
}

/// Where the recordsets of a file are to be.
#[derive(Debug, Clone)]
pub(crate) struct Ground {
    pub(crate) children: Vec<Name>,
    pub(crate) min_ttl: u32,
    pub(crate) low_ttl: bool,
    pub(crate) max_name_len: usize,
}

impl Ground {
    /// Holds every recordset of a file to the rules. It may take seconds.
    pub(crate) fn weigh(&self, file: &Arc<ImportFile>, over: &AtomicBool) -> Result<Weight, CentralError> {
        let (mut sets, mut weight) = (Sets::of(Arc::clone(file)), Weight::default());
        loop {
            let some = sets.next(SOME)?;
            if some.is_empty() {
                return Ok(weight);
            }
            if over.load(Ordering::Relaxed) {
                return Err(taken_over().into());
            }
            for set in &some {
                self.check(file, set)?;
                let records = set.records.len() as u64;
                weight.sets += 1;
                weight.records += records;
                weight.most = weight.most.max(records);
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

/// The names of the zones right below.
pub(crate) fn children(admitted: &Admitted) -> Vec<Name> {
    admitted.children.iter().map(|child| child.name.clone()).collect()
}

/// Counts what was imported into its zone, if that has room for it and the recordsets are where they may be.
pub(crate) async fn count_in(
    tx: &mut dyn Tx,
    new: &NewZone,
    imported: &Imported,
    zone: &mut Zone,
    admitted: &Admitted,
) -> Result<(), CentralError> {
    let below: BTreeSet<String> = children(admitted).iter().map(Name::key).collect();
    if below != imported.children.iter().map(Name::key).collect() {
        return Err(Fault::unavailable("tree_changed", "zones below it came or went meanwhile").into());
    }
    zone.recordset_count += imported.weight.sets;
    zone.record_count += imported.weight.records;
    within_quota(tx, new, zone.recordset_count, imported.weight).await
}

/// A zone with so many recordsets must be within the quotas.
pub(crate) async fn within_quota(
    tx: &mut dyn Tx,
    new: &NewZone,
    recordsets: u64,
    weight: Weight,
) -> Result<(), CentralError> {
    let over = quotas::effective(tx, &new.project, new.limits.quotas).await?.exceeded(&[
        (Resource::ZoneRecordsets, recordsets),
        (Resource::ZoneRecords, weight.records),
        (Resource::RecordsetRecords, weight.most),
    ]);
    if over.is_empty() { Ok(()) } else { Err(refusals::over_quota(&over).into()) }
}

/// A recordset as it is written; it counts as old as its zone.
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
