//! Loads the data for the recordset placement rules and applies them.
//!
//! Invariants: other recordsets and zones are read in the writing transaction.

use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset_rules::{Placement, PlacementError};
use crate::store::Tx;
use crate::store::repo::zones;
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
    let child_zones = if has_children { enclosing_children(tx, zone, name).await? } else { Vec::new() };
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
