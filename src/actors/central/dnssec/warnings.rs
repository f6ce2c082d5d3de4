//! Finds what a hosted parent holds that keeps a zone from validating, and that only an owner can correct.

use super::delegations::is_signed;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::{delegations, zones};
use crate::store::{StoreError, Tx};

/// The problems of a zone's delegation in the closest hosted zone above it, as sentences for its owner.
pub(super) async fn of_zone(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<String>, StoreError> {
    // The keys of a secondary zone are its master's.
    if zone.kind != ZoneKind::Primary {
        return Ok(Vec::new());
    }
    let mut above = zones::ancestors(tx, &zone.name).await?;
    above.retain(|parent| parent.kind != ZoneKind::Catalog && !parent.progress.is_deleting());
    above
        .sort_by_key(|parent| (std::cmp::Reverse(parent.name.label_count()), parent.pool_id != zone.pool_id));
    for parent in above {
        let Some(delegation) = delegations::load(tx, &parent, std::slice::from_ref(&zone.name)).await?.pop()
        else {
            continue;
        };
        let in_pool = |pool| delegation.zones.iter().find(|child| child.pool_id == pool);
        // With split horizon, a parent in another pool delegates to the zone of this name in its own pool.
        if parent.pool_id != zone.pool_id && in_pool(parent.pool_id).is_some() {
            continue;
        }
        let is_signed = is_signed(tx, &parent).await?;
        let child = in_pool(zone.pool_id);
        return Ok(child
            .map(|child| delegation.warnings(child, &parent.name, is_signed))
            .unwrap_or_default());
    }
    Ok(Vec::new())
}
