//! Selects the pool of a new zone by applying filters in order.
//!
//! Invariants: selection is pure, with randomness supplied by the caller; filters see pools oldest first; a pool
//! without attributes matches every zone.

use std::collections::BTreeMap;

use super::boolean;
use crate::dnssec;
use crate::ids::PoolId;
use crate::zone::serial_check::OWN_SERIALS_ATTRIBUTE;

/// The zone attribute that selects a pool explicitly.
pub(crate) const POOL_ID: &str = "pool_id";

/// A scheduler filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Filter {
    /// Keeps the pools whose attributes match the zone's.
    Attribute,
    /// Keeps the pool named by the zone's `pool_id` attribute, if the caller may choose a pool.
    PoolIdAttribute,
    /// Selects the default pool unconditionally.
    DefaultPool,
    /// Selects the default pool if no candidate remains.
    Fallback,
    /// Selects one candidate at random.
    Random,
    /// Selects the default pool if it is one of several candidates.
    InDoubtDefaultPool,
}

/// A pool as seen by the filters.
#[derive(Debug, Clone)]
pub struct Candidate<'a> {
    pub id: PoolId,
    pub attributes: &'a BTreeMap<String, String>,
}

/// The inputs of a scheduling decision.
#[derive(Debug, Clone, Copy)]
pub struct ScheduleRequest<'a> {
    /// The zone's attributes.
    pub attributes: &'a BTreeMap<String, String>,
    /// True if the caller may choose a pool with the `pool_id` attribute.
    pub may_name_pool: bool,
    pub default_pool: PoolId,
    /// A random number for the `Random` filter.
    pub dice: u64,
}

/// The reason why no single pool was selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Undecided {
    #[error("there are no scheduling filters configured")]
    NoFilters,
    #[error("no pool matches")]
    NoPool,
    #[error("multiple pools match")]
    SeveralPools,
    #[error("the caller may not choose the pool")]
    Forbidden,
}

/// Applies `filters` and returns the one remaining pool.
///
/// # Errors
/// Fails unless exactly one pool remains, or if the caller may not choose the requested pool.
pub fn choose(
    filters: &[Filter],
    request: ScheduleRequest<'_>,
    pools: &[Candidate<'_>],
) -> Result<PoolId, Undecided> {
    if filters.is_empty() {
        return Err(Undecided::NoFilters);
    }
    let mut remaining: Vec<PoolId> = pools.iter().map(|pool| pool.id).collect();
    let is_default = |pool: &PoolId| *pool == request.default_pool;
    for filter in filters {
        remaining = match filter {
            Filter::Attribute => {
                let suits = |id: &PoolId| {
                    pools.iter().any(|pool| pool.id == *id && suits(pool.attributes, request.attributes))
                };
                remaining.into_iter().filter(suits).collect()
            }
            Filter::PoolIdAttribute => match request.attributes.get(POOL_ID) {
                None => remaining,
                Some(named) => {
                    let named = named.parse::<PoolId>().ok();
                    // Only an existing pool is forbidden. An unknown id simply leaves no candidates.
                    if !request.may_name_pool && pools.iter().any(|pool| Some(pool.id) == named) {
                        return Err(Undecided::Forbidden);
                    }
                    remaining.into_iter().filter(|id| Some(*id) == named).collect()
                }
            },
            Filter::DefaultPool => vec![request.default_pool],
            Filter::Fallback if remaining.is_empty() => vec![request.default_pool],
            Filter::InDoubtDefaultPool if remaining.len() > 1 && remaining.iter().any(is_default) => {
                vec![request.default_pool]
            }
            Filter::Random => {
                let count = u64::try_from(remaining.len()).unwrap_or(u64::MAX).max(1);
                let at = usize::try_from(request.dice % count).unwrap_or_default();
                remaining.get(at).copied().into_iter().collect()
            }
            Filter::Fallback | Filter::InDoubtDefaultPool => remaining,
        };
    }
    match remaining.as_slice() {
        [pool] => Ok(*pool),
        [] => Err(Undecided::NoPool),
        _ => Err(Undecided::SeveralPools),
    }
}

/// Returns true if the pool has no attributes, or has all of the zone's attributes other than `pool_id`. The
/// attributes that are settings of the pool, such as `sign_new_zones`, do not count.
#[must_use]
pub fn suits(pool: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    pool.keys().all(|key| is_setting(key))
        || wanted
            .iter()
            .filter(|(key, _)| key.as_str() != POOL_ID)
            .all(|(key, value)| pool.get(key).is_some_and(|has| equal(has, value)))
}

fn is_setting(attribute: &str) -> bool {
    [dnssec::POOL_ATTRIBUTE, OWN_SERIALS_ATTRIBUTE].contains(&attribute)
        || super::ns_addresses::is_attribute(attribute)
        || super::joining::is_attribute(attribute)
        || attribute.starts_with(super::joining::PRIORITY_PREFIX)
        || super::visibility::is_transfer_attribute(attribute)
}

/// Compares two values as strings, or as booleans if both parse as one.
fn equal(one: &str, other: &str) -> bool {
    one == other || boolean(one).is_some_and(|first| boolean(other) == Some(first))
}

#[cfg(test)]
mod tests {
    use super::Filter::{Attribute, DefaultPool, Fallback, InDoubtDefaultPool, PoolIdAttribute, Random};
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    fn id(number: u128) -> PoolId {
        uuid::Uuid::from_u128(number).into()
    }

    /// Schedules over four pools: 0 is the default and has no attributes, 1 is gold, 2 is silver, 3 is gold and fast.
    fn chosen(
        filters: &[Filter],
        requested: &[(&str, &str)],
        may_name_pool: bool,
        dice: u64,
    ) -> Result<u128, Undecided> {
        let pool_attributes = [
            map(&[]),
            map(&[("tier", "gold")]),
            map(&[("tier", "silver")]),
            map(&[("tier", "gold"), ("fast", "true")]),
        ];
        let pools: Vec<_> = pool_attributes
            .iter()
            .zip(0..)
            .map(|(attributes, n)| Candidate { id: id(n), attributes })
            .collect();
        let attributes = map(requested);
        let request = ScheduleRequest { attributes: &attributes, may_name_pool, default_pool: id(0), dice };
        choose(filters, request, &pools).map(|pool| pool.uuid().as_u128())
    }

    #[test]
    fn default_pool_filter_ignores_attributes() {
        assert_eq!(chosen(&[DefaultPool], &[("tier", "lead")], false, 0), Ok(0));
        assert_eq!(chosen(&[Attribute, DefaultPool], &[("tier", "gold")], false, 0), Ok(0));
        assert_eq!(chosen(&[], &[], false, 0), Err(Undecided::NoFilters));
    }

    #[test]
    fn attribute_filter_keeps_matching_and_attributeless_pools() {
        assert_eq!(chosen(&[Attribute], &[("tier", "silver")], false, 0), Err(Undecided::SeveralPools));
        assert_eq!(chosen(&[Attribute, InDoubtDefaultPool], &[("tier", "silver")], false, 0), Ok(0));
        assert_eq!(chosen(&[Attribute, Random], &[("tier", "silver")], false, 1), Ok(2));
        for yes in ["true", "True", "1", "yes", "on"] {
            assert_eq!(chosen(&[Attribute, Random], &[("fast", yes)], false, 1), Ok(3), "{yes}");
        }
        assert_eq!(chosen(&[Attribute], &[("fast", "no")], false, 0), Ok(0));
    }

    #[test]
    fn pool_id_attribute_requires_permission() {
        let two = id(2).to_string();
        let named = [(POOL_ID, two.as_str())];
        assert_eq!(chosen(&[PoolIdAttribute], &named, true, 0), Ok(2));
        assert_eq!(chosen(&[Attribute, PoolIdAttribute], &named, true, 0), Ok(2));
        assert_eq!(chosen(&[PoolIdAttribute], &named, false, 0), Err(Undecided::Forbidden));
        let unknown = id(9).to_string();
        for invalid in ["gold", unknown.as_str()] {
            assert_eq!(chosen(&[PoolIdAttribute], &[(POOL_ID, invalid)], true, 0), Err(Undecided::NoPool));
            assert_eq!(chosen(&[PoolIdAttribute, Fallback], &[(POOL_ID, invalid)], true, 0), Ok(0));
        }
        assert_eq!(chosen(&[PoolIdAttribute, InDoubtDefaultPool], &[], false, 0), Ok(0));
        let gold = [(POOL_ID, two.as_str()), ("tier", "gold")];
        assert_eq!(
            chosen(&[Attribute, PoolIdAttribute], &gold, true, 0),
            Err(Undecided::NoPool),
            "pool 2 is silver"
        );
    }

    #[test]
    fn random_filter_picks_a_remaining_pool() {
        let drawn: Vec<_> = (0..8).map(|dice| chosen(&[Random], &[], false, dice).unwrap()).collect();
        assert_eq!(drawn, [0, 1, 2, 3, 0, 1, 2, 3]);
        assert_eq!(chosen(&[PoolIdAttribute, Random], &[(POOL_ID, "x")], true, 5), Err(Undecided::NoPool));
        assert_eq!(chosen(&[Random, Fallback], &[], false, 3), Ok(3));
    }

    #[test]
    fn settings_among_the_attributes_do_not_restrict_a_pool() {
        let one = |key: &str| BTreeMap::from([(key.to_owned(), String::from("true"))]);
        for (attribute, expected) in [("own_serials", true), ("sign_new_zones", true), ("internal", false)] {
            assert_eq!(suits(&one(attribute), &one("gold")), expected, "{attribute}");
        }
    }
}
