//! Loads the data for the recordset placement rules and applies them.
//!
//! Invariants: other recordsets and zones are read in the writing transaction.

use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset_rules::{Placement, PlacementError, is_glue};
use crate::store::Tx;
use crate::store::repo::{recordsets, zones};
use crate::transport::Fault;

use crate::actors::central::error::CentralError;

/// Checks that a recordset may exist at `name`. `neighbours` are the record types already there.
pub(crate) async fn check(
    tx: &mut dyn Tx,
    zone: &Zone,
    (name, kind, record_count): (&Name, RecordType, usize),
    is_new: bool,
    max_name_len: usize,
    mut neighbours: Vec<RecordType>,
    has_children: bool,
) -> Result<(), CentralError> {
    // A set does not conflict with itself. Duplicates, except of CNAME, get a separate error.
    neighbours.retain(|other| *other != kind || (is_new && kind == RecordType::Cname));
    let mut child_zones = if has_children { enclosing_children(tx, zone, name).await? } else { Vec::new() };
    if let [child] = child_zones.as_slice()
        && let Some(delegation) = recordsets::by_name_type(tx, zone.id, child, RecordType::Ns).await?
        && is_glue(name, kind, &delegation.records)
    {
        child_zones.clear();
    }
    if is_new {
        check_apex(zone, name, kind)?;
    }
    let placement = Placement {
        zone: &zone.name,
        name,
        rtype: kind,
        record_count,
        neighbours: &neighbours,
        child_zones: &child_zones,
        max_name_len,
    };
    placement.check().map_err(|error| refused(&error).into())
}

/// Rejects a DS recordset at the apex, for which name servers refuse the zone.
pub(crate) fn check_apex(zone: &Zone, name: &Name, kind: RecordType) -> Result<(), Fault> {
    match kind == RecordType::DS && *name == zone.name {
        true => Err(Fault::invalid(
            "invalid_recordset_location",
            "The DS recordset of a zone belongs in its parent zone",
        )),
        false => Ok(()),
    }
}

/// Child zones that contain `name`.
async fn enclosing_children(tx: &mut dyn Tx, zone: &Zone, name: &Name) -> Result<Vec<Name>, CentralError> {
    let mut around = zones::by_name(tx, name).await?;
    around.extend(zones::ancestors(tx, name).await?);
    Ok(around.into_iter().filter(|z| z.parent_id == Some(zone.id)).map(|z| z.name).collect())
}

/// Converts a placement error to an API fault.
pub(crate) fn refused(error: &PlacementError) -> Fault {
    Fault::invalid(error.kind(), error.to_string())
}
