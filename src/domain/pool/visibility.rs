//! Which pools the built-in name server shows to unsigned requests.
//!
//! Invariants:
//! - Without a list, these are the default pool and the pools with a `native` target. A list replaces that rule.
//! - For a name in several visible pools the default pool wins, and then the pool that is listed first.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use crate::domain::ids::PoolId;

/// The list entry that matches every pool.
pub(crate) const ALL_POOLS: &str = "*";

/// What decides whether a pool is visible.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PoolSummary {
    pub(crate) id: PoolId,
    pub(crate) name: String,
    pub(crate) has_native_target: bool,
}

/// The pools that exist, and which of them unsigned requests see.
#[derive(Debug, Clone)]
pub(crate) struct Visibility {
    default: PoolId,
    /// The names or ids in `[mdns] pools`.
    list: Option<Vec<String>>,
    pools: Vec<PoolSummary>,
    ranks: HashMap<PoolId, Option<usize>>,
    /// Kept apart from `ranks`, so that most queries need no lookup.
    default_rank: Option<usize>,
    /// For pools that are newer than `pools`.
    unknown_rank: Option<usize>,
}

impl Visibility {
    pub(crate) fn new(default: PoolId, list: Option<Vec<String>>, pools: Vec<PoolSummary>) -> Self {
        let listed = |matches: &dyn Fn(&str) -> bool| {
            Some(list.as_ref()?.iter().position(|entry| entry == ALL_POOLS || matches(entry))? + 1)
        };
        let rank = |pool: &PoolSummary| match list {
            Some(_) => listed(&|entry| pool.is_named_by(entry)),
            None => pool.has_native_target.then_some(1),
        };
        let ranks: HashMap<_, _> = pools.iter().map(|pool| (pool.id, rank(pool))).collect();
        let shows_default = list.is_none()
            || ranks.get(&default).is_some_and(Option::is_some)
            || listed(&|entry| is_id_of(entry, default)).is_some();
        let (default_rank, unknown_rank) = (shows_default.then_some(0), listed(&|_| false));
        Self { default, list, pools, ranks, default_rank, unknown_rank }
    }

    /// Shows every pool, and prefers the one with Designate's default id.
    pub(crate) fn all() -> Self {
        Self::new(PoolId::DEFAULT, Some(vec![ALL_POOLS.to_owned()]), Vec::new())
    }

    /// The same rule, applied to these pools.
    pub(crate) fn with_pools(&self, pools: Vec<PoolSummary>) -> Self {
        Self::new(self.default, self.list.clone(), pools)
    }

    /// `None` for a hidden pool. Among zones of one name, the one with the lowest rank is served.
    pub(crate) fn rank(&self, pool: PoolId) -> Option<usize> {
        if pool == self.default {
            return self.default_rank;
        }
        self.ranks.get(&pool).copied().unwrap_or(self.unknown_rank)
    }

    pub(crate) const fn default_pool(&self) -> PoolId {
        self.default
    }

    pub(crate) fn pools(&self) -> &[PoolSummary] {
        &self.pools
    }

    /// True if the pool is hidden only because it is newer than this value, and might be visible.
    pub(crate) fn is_undecided(&self, pool: PoolId) -> bool {
        self.rank(pool).is_none() && !self.ranks.contains_key(&pool)
    }

    /// The entries of the list that name no pool.
    pub(crate) fn unmatched(&self) -> impl Iterator<Item = &str> {
        let entries = self.list.iter().flatten().map(String::as_str);
        entries.filter(|entry| *entry != ALL_POOLS && !self.pools.iter().any(|pool| pool.is_named_by(entry)))
    }
}

impl PoolSummary {
    fn is_named_by(&self, entry: &str) -> bool {
        entry == self.name || is_id_of(entry, self.id)
    }
}

fn is_id_of(entry: &str, pool: PoolId) -> bool {
    entry.parse::<PoolId>().is_ok_and(|id| id == pool)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_replaces_the_default_rule() {
        let pool = |id, name: &str| PoolSummary { id, name: name.into(), has_native_target: name == "own" };
        let pools =
            [pool(PoolId::random(), "main"), pool(PoolId::random(), "own"), pool(PoolId::DEFAULT, "corp")];
        let ids = [pools[0].id, pools[1].id, pools[2].id, PoolId::random()];
        let corp = ids[2].to_string();
        for (list, ranks) in [
            (None, [Some(0), Some(1), None, None]),
            (Some(vec![]), [None; 4]),
            (Some(vec!["*"]), [Some(0), Some(1), Some(1), Some(1)]),
            (Some(vec![corp.as_str()]), [None, None, Some(1), None]),
            (Some(vec!["corp", "own", "main"]), [Some(0), Some(2), Some(1), None]),
            (Some(vec!["corp", "*"]), [Some(0), Some(2), Some(1), Some(2)]),
        ] {
            let entries = list.as_ref().map(|list| list.iter().map(ToString::to_string).collect());
            let visibility = Visibility::new(ids[0], entries, pools.to_vec());
            assert_eq!(ids.map(|id| visibility.rank(id)), ranks, "{list:?}");
            assert_eq!(visibility.unmatched().count(), 0);
        }
        let mistyped = Visibility::new(ids[0], Some(vec!["crop".into()]), pools.to_vec());
        assert_eq!(mistyped.unmatched().collect::<Vec<_>>(), ["crop"]);
    }
}
