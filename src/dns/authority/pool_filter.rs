//! Decides by their pool which zones of the table a request sees.
//!
//! Invariants:
//! - A signed request sees the zones of its key, whatever unsigned requests see.
//! - The pool of an evicted zone is known, so a request never loads a zone that it cannot see.
//! - No other lock is taken while the lock in here is held.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::visibility::Visibility;
use parking_lot::RwLock;

use crate::dns::tsig::Scope;

/// Bytes per zone outside the default pool.
const ENTRY_MEMORY: usize = 56;

#[derive(Debug)]
pub(crate) struct PoolFilter {
    default: PoolId,
    visibility: ArcSwap<Visibility>,
    /// Only the zones outside the default pool, which keeps the directory small.
    pools: RwLock<HashMap<ZoneId, PoolId>>,
}

impl PoolFilter {
    pub(super) fn new(visibility: Visibility) -> Self {
        let default = visibility.default_pool();
        Self { default, visibility: ArcSwap::from_pointee(visibility), pools: RwLock::default() }
    }

    /// What unsigned requests see.
    pub(crate) fn visibility(&self) -> Arc<Visibility> {
        self.visibility.load_full()
    }

    pub(crate) fn set_visibility(&self, visibility: Arc<Visibility>) {
        self.visibility.store(visibility);
    }

    /// See [`Visibility::is_secondary`].
    pub(crate) fn is_secondary(&self, address: IpAddr) -> bool {
        self.visibility.load().is_secondary(address)
    }

    /// `None` if a request with this scope does not see the zone. Among zones of one name, the lowest rank wins.
    pub(crate) fn rank(&self, scope: Option<Scope>, zone: ZoneId, pool: PoolId) -> Option<usize> {
        match scope {
            Some(scope) => scope.covers(zone, pool).then_some(0),
            None => self.visibility.load().rank(pool),
        }
    }

    /// The pool of a zone in the directory.
    pub(super) fn pool_of(&self, zone: ZoneId) -> PoolId {
        self.pools.read().get(&zone).copied().unwrap_or(self.default)
    }

    pub(super) fn assign(&self, zone: ZoneId, pool: PoolId) {
        if pool == self.default {
            self.forget(zone);
        } else {
            self.pools.write().insert(zone, pool);
        }
    }

    pub(super) fn forget(&self, zone: ZoneId) {
        self.pools.write().remove(&zone);
    }

    pub(super) fn memory(&self) -> usize {
        self.pools.read().len() * ENTRY_MEMORY
    }
}
