//! Finds the reverse zone that answers for a floating IP's address, among the zones of all pools.

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ProjectId};
use ordain_domain::zone::Zone;

/// Picks the closest zone of one pool from zones that are sorted closest first, then oldest first. That pool is `pool`,
/// unless it has none of the zones: then the service's own zone named `usual` decides, or the oldest of that name.
pub(super) fn closest_zone<'z>(
    zones: &'z [Zone],
    usual: &Name,
    pool: Option<PoolId>,
    project: &ProjectId,
) -> Option<&'z Zone> {
    if let Some(zone) = zones.iter().find(|zone| Some(zone.pool_id) == pool) {
        return Some(zone);
    }
    let named = zones.iter().filter(|zone| zone.name == *usual);
    let best = named.min_by_key(|zone| zone.project_id.as_ref() != Some(project));
    let pool = best.map(|zone| zone.pool_id).or(pool);
    zones.iter().find(|zone| pool.is_none_or(|pool| zone.pool_id == pool))
}
