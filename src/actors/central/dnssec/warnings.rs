//! Finds what a hosted parent holds that keeps a zone from validating, and that only an owner can correct.

use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::{StoreError, Tx};

use crate::actors::central::delegations::{closest_above, is_signed};

/// The problems of a zone's delegation in the closest hosted zone above it, as sentences for its owner.
pub(super) async fn of_zone(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<String>, StoreError> {
    // The keys of a secondary zone are its master's.
    if zone.kind != ZoneKind::Primary {
        return Ok(Vec::new());
    }
    let Some((parent, delegation)) = closest_above(tx, zone).await? else { return Ok(Vec::new()) };
    let is_signed = is_signed(tx, &parent).await?;
    let child = delegation.zones.iter().find(|child| child.pool_id == zone.pool_id);
    Ok(child.map(|child| delegation.warnings(child, &parent.name, is_signed)).unwrap_or_default())
}
