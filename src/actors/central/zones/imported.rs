//! Builds the rows of an import, and repeats the checks whose result can change while they are written.

use std::collections::BTreeSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::ImportedSet;
use ordain_domain::ids::RecordsetId;
use ordain_domain::tenancy::quota::Resource;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Status};
use ordain_store::Tx;
use ordain_store::repo::admin::quotas;

use super::admission::Admitted;
use super::creation::{Imported, NewZone};
use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::transport::Fault;

/// The child zones decide which recordsets are imported, so what has been written may no longer be right.
pub(crate) fn tree_changed() -> Fault {
    Fault::conflict("tree_changed", "The child zones changed during the import; import the file again")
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
        return Err(tree_changed().into());
    }
    let size = imported.size;
    zone.recordset_count += size.sets;
    zone.record_count += size.records;
    let quotas = quotas::effective(tx, &new.project, new.limits.quotas).await?;
    let wanted = [
        (Resource::ZoneRecordsets, zone.recordset_count),
        (Resource::ZoneRecords, size.records),
        (Resource::RecordsetRecords, size.largest_set),
    ];
    // No quota keeps an alias from having addresses.
    zone.recordset_count += imported.address_sets;
    Ok(refusals::check_quotas(&quotas, &wanted)?)
}

/// Builds the database row, with the zone's creation time.
pub(crate) fn row(set: ImportedSet, new: &NewZone, zone: &Zone, id: RecordsetId) -> Recordset {
    Recordset {
        ttl: set.ttl,
        records: set.records,
        action: Action::Create,
        status: Status::Pending,
        ..Recordset::empty(id, zone, set.name, set.kind, new.now)
    }
}
