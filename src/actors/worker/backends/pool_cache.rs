//! Cache of pools, each with a driver bound to every target.
//!
//! Drivers hold connections and remember which zones they pushed, so they are reused across pool versions while their
//! target is unchanged.
//!
//! Invariants:
//! - A [`BoundPool`] is used for exactly one version of a pool.
//! - The set of pushed zones is only an optimisation: losing an entry costs one query to the server.

use std::collections::{HashMap, HashSet};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::ownership::{self, Adoption};
use ordain_domain::pool::{Pool, Target};
use ordain_domain::zone::serial_check::POOL_VERSION_GAP;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout, timeout_at};

use super::options::Options;
use super::{Backend, BackendError, Backends, Effect, ZoneSpec, follows_catalog};
use crate::actors::central::api::work::PoolVersion;

/// Per target. The set is cleared when it is full.
const MAX_PUSHED_ZONES: usize = 250_000;
const CATALOG_RENEWAL_PAUSE: Duration = Duration::from_secs(2);

/// One version of a pool with its drivers.
#[derive(Debug)]
pub(crate) struct BoundPool {
    pub(crate) pool: Pool,
    pub(crate) catalog: Option<ZoneSpec>,
    pub(crate) targets: Vec<Arc<BoundTarget>>,
    /// When a new serial of the catalog was last requested.
    catalog_renewal: Mutex<Option<Instant>>,
}

impl BoundPool {
    /// Returns true unless another zone's propagation has just requested a new serial of the catalog.
    pub(crate) fn begin_catalog_renewal(&self) -> bool {
        let mut last = self.catalog_renewal.lock();
        let is_due = last.is_none_or(|at| at.elapsed() >= CATALOG_RENEWAL_PAUSE);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }

    pub(crate) const fn version(&self) -> PoolVersion {
        (self.pool.created_at, self.pool.version)
    }
}

#[derive(Debug)]
pub(crate) struct BoundTarget {
    pub(crate) target: Target,
    /// An error if the target is misconfigured.
    pub(crate) backend: Result<Arc<dyn Backend>, BackendError>,
    /// The registry, if the driver is the embedding program's own.
    custom: Option<Backends>,
    /// The further instances of such a driver, once [`Self::backend_for`] has needed them.
    by_adoption: Mutex<HashMap<Adoption, Arc<dyn Backend>>>,
    /// The server learns its zones from the pool's catalog zone.
    pub(crate) follows_catalog: bool,
    /// One permit per call to the driver.
    pub(crate) calls: Semaphore,
    pushed: Mutex<HashSet<ZoneId>>,
    /// This worker has reordered the masters of some zone since all masters last responded.
    is_steered: AtomicBool,
    /// This worker has begun to remove the zones that were deleted before the target joined its pool.
    pub(crate) is_swept: AtomicBool,
    /// When a push last succeeded.
    pub(crate) succeeded_at: Mutex<Option<Instant>>,
}

impl BoundTarget {
    fn new(target: &Target, has_catalog: bool, backends: &Backends) -> Self {
        let backend = backends.build_guarded(target, has_catalog);
        let limit = backend.as_ref().ok().and_then(|backend| backend.max_concurrent_calls());
        Self {
            target: target.clone(),
            backend,
            custom: backends.custom.contains(&target.driver).then(|| backends.clone()),
            by_adoption: Mutex::default(),
            calls: Semaphore::new(limit.unwrap_or(usize::MAX).clamp(1, Semaphore::MAX_PERMITS)),
            follows_catalog: has_catalog && follows_catalog(target) == Ok(true),
            pushed: Mutex::default(),
            is_steered: AtomicBool::new(false),
            is_swept: AtomicBool::new(false),
            succeeded_at: Mutex::default(),
        }
    }

    /// Returns the driver for a call with this `adoption`.
    ///
    /// A custom driver may wrap a built-in one without passing the call's details on, so it gets an instance whose
    /// options have the same effect. A built-in driver keeps one instance, and with it one rate limit.
    pub(crate) fn backend_for(&self, adoption: Adoption) -> Result<Arc<dyn Backend>, BackendError> {
        let Some(backends) = &self.custom else { return self.backend.clone() };
        let target = ownership::with_adoption(&self.target, adoption);
        if target == self.target {
            return self.backend.clone();
        }
        if let Some(known) = self.by_adoption.lock().get(&adoption) {
            return Ok(Arc::clone(known));
        }
        let built = backends.build_guarded(&target, self.follows_catalog)?;
        Ok(Arc::clone(self.by_adoption.lock().entry(adoption).or_insert(built)))
    }

    /// Returns true if the zone is known to be configured correctly on this target.
    pub(crate) fn has_pushed(&self, zone: ZoneId) -> bool {
        self.pushed.lock().contains(&zone)
    }

    pub(crate) fn remember(&self, zone: ZoneId) {
        let mut pushed = self.pushed.lock();
        if pushed.len() >= MAX_PUSHED_ZONES {
            pushed.clear();
        }
        pushed.insert(zone);
    }

    pub(crate) fn forget(&self, zone: ZoneId) {
        self.pushed.lock().remove(&zone);
    }

    pub(crate) fn is_steered(&self) -> bool {
        self.is_steered.load(Ordering::Relaxed)
    }

    pub(crate) fn begin_steering(&self) {
        self.is_steered.store(true, Ordering::Relaxed);
    }

    /// Has each zone pushed again at its next change, which lets the driver restore its masters.
    pub(crate) fn end_steering(&self) {
        if self.is_steered.swap(false, Ordering::Relaxed) {
            self.pushed.lock().clear();
        }
    }

    /// The time for one call to the driver, which is that for two commands. A target's own timeout can raise it.
    pub(crate) fn call_timeout(&self, command_timeout: Duration) -> Duration {
        let (options, name) =
            (Options(&self.target), if self.target.driver == "bind9" { "rndc_timeout" } else { "timeout" });
        let own = options.get(name).and_then(|_| options.timeout(name).ok());
        command_timeout.max(own.unwrap_or_default()).saturating_mul(2)
    }

    /// The end of the latest pause for the server's rate limit.
    pub(crate) fn paused_until(&self) -> Option<Instant> {
        self.backend.as_ref().ok()?.paused_until()
    }

    /// Like [`timeout`], but the time starts again at the end of each pause for the server's rate limit.
    pub(crate) async fn within<T>(&self, limit: Duration, call: impl Future<Output = T>) -> Option<T> {
        let (mut call, mut start) = (pin!(call), Instant::now());
        loop {
            if let Ok(output) = timeout_at(start + limit, &mut call).await {
                return Some(output);
            }
            start = self.paused_until().filter(|end| *end > start)?;
        }
    }

    /// Asks the server to transfer the zone. `command_timeout` is the time for one of the driver's two commands.
    pub(crate) async fn retransfer(
        &self,
        zone: &ZoneSpec,
        command_timeout: Duration,
    ) -> Result<Effect, BackendError> {
        let backend = self.backend.as_ref().map_err(Clone::clone)?;
        let call = async {
            let _turn = self.calls.acquire().await;
            backend.retransfer(zone).await
        };
        let late = |_| Err(BackendError::Unreachable { reason: String::from("no answer in time") });
        timeout(self.call_timeout(command_timeout), call).await.unwrap_or_else(late)
    }

    pub(crate) fn needs_transfer_request(&self) -> bool {
        self.backend.as_ref().is_ok_and(|backend| backend.needs_transfer_request())
    }

    /// True if the driver adds and removes the server's zones.
    pub(crate) fn sends_commands(&self) -> bool {
        self.takes_notify() && !self.follows_catalog
    }

    pub(crate) fn takes_notify(&self) -> bool {
        self.backend.as_ref().is_ok_and(|backend| backend.takes_notify())
    }
}

/// The newest version of each pool in use.
#[derive(Debug)]
pub(crate) struct PoolCache {
    backends: Backends,
    pools: Mutex<HashMap<PoolId, Arc<BoundPool>>>,
}

impl PoolCache {
    pub(crate) fn new(backends: Backends) -> Self {
        Self { backends, pools: Mutex::default() }
    }

    /// Returns the pools that are cached now.
    pub(crate) fn snapshot(&self) -> HashMap<PoolId, Arc<BoundPool>> {
        self.pools.lock().clone()
    }

    /// Binds and caches a freshly read pool, reusing the drivers of unchanged targets.
    pub(crate) fn put(&self, pool: Pool, catalog: Option<ZoneSpec>) -> Arc<BoundPool> {
        let mut pools = self.pools.lock();
        let old = pools.get(&pool.id).cloned();
        let bound = |target: &Target| {
            let mut known = old.iter().filter(|old| old.catalog == catalog).flat_map(|old| &old.targets);
            let same = known.find(|bound| bound.target == *target);
            same.map_or_else(
                || Arc::new(BoundTarget::new(target, catalog.is_some(), &self.backends)),
                Arc::clone,
            )
        };
        let targets: Vec<_> = pool.targets.iter().map(bound).collect();
        // A restore or a recheck has begun, after which nothing is known about the servers.
        if old
            .as_ref()
            .is_some_and(|old| pool.version >= old.pool.version.saturating_add(POOL_VERSION_GAP.into()))
        {
            targets.iter().for_each(|bound| bound.pushed.lock().clear());
        }
        let bound_pool = Arc::new(BoundPool { pool, catalog, targets, catalog_renewal: Mutex::default() });
        if old.is_none_or(|old| old.version() <= bound_pool.version()) {
            pools.insert(bound_pool.pool.id, Arc::clone(&bound_pool));
        }
        bound_pool
    }
}
