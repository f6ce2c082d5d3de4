//! Finds out whether the database is a copy of one that another running deployment uses; [`beacon`] has the rule.
//!
//! Invariant: looking changes nothing, and asks only the pools' servers and their masters.
//!
//! The question goes over UDP to the masters of the pools, and to the name servers of pools with a `native` target.
//! It also goes to the masters that BIND and PowerDNS show for some of the zones, if central can use those drivers.
//! A silent server delays an ordinary start by 0.3 seconds, and a thorough search, as after a restore, by 3 seconds.
//! The first central after a restore waits up to 30 seconds if its own mdns runs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::Pool;
use ordain_domain::service::guards::beacon::{self, Beacon, Own};
use ordain_store::repo::admin::deployment;
use ordain_store::repo::{catalogs, identity, pools, zones};
use ordain_store::{Store, StoreError};
use tokio::time::timeout;

use super::Dependencies;
use crate::actors::worker::backends::{Backends, ZoneSpec};
use crate::dns::client::sight;

/// The number of queries for each address, and the timeout of each. An ordinary start uses `QUICK`, so that it is not
/// delayed. `THOROUGH` is for a search that expects another deployment, and for a shown master that no pool lists.
const QUICK: (u32, Duration) = (1, Duration::from_millis(300));
const THOROUGH: (u32, Duration) = (3, Duration::from_secs(1));
/// The zones of each pool whose masters are looked up. Some may have been deleted since the backup.
const SAMPLED_ZONES: u32 = 5;
const DRIVER_TIMEOUT: Duration = Duration::from_secs(3);

/// What the caller knows before a search.
#[derive(Debug, Clone, Copy)]
pub(super) struct Search {
    /// There is reason to expect another deployment, so a lost datagram must not hide it.
    pub(super) is_expected: bool,
    /// No mdns runs on this database.
    pub(super) is_alone: bool,
}

impl Search {
    /// For a command, which may run beside its own server.
    pub(super) const OF_COMMAND: Self = Self { is_expected: true, is_alone: false };
}

/// Returns a present or shown master at which another running deployment answers, with its answer.
pub(super) async fn find(
    store: &Store,
    dependencies: &Dependencies,
    heartbeat_interval: Duration,
    Search { is_expected, is_alone }: Search,
) -> Result<Option<(HostPort, Beacon)>, StoreError> {
    let (id, _) = store.read(|tx| Box::pin(deployment::beacon(tx))).await?;
    let Some(name) = &beacon::name(id.as_deref().unwrap_or_default()) else { return Ok(None) };
    let identity = store.read(|tx| Box::pin(identity::get(tx))).await?;
    let (mut present, mut shown) = (BTreeSet::new(), Vec::new());
    for pool in store.read(|tx| Box::pin(pools::list(tx))).await? {
        present.extend(pool.targets.iter().flat_map(|target| target.masters.clone()));
        if pool.targets.iter().any(|target| target.driver == "native") {
            present.extend(pool.nameservers.iter().map(|server| server.at.clone()));
        }
        shown.push(shown_masters(store, &dependencies.backends, pool, identity.is_restored()));
    }
    let shown = try_join_all(shown).await?.into_iter().flatten().collect();
    let mut asked = Vec::new();
    for at in present.union(&shown) {
        let effort =
            if is_expected || identity.is_restored() || !present.contains(at) { THOROUGH } else { QUICK };
        asked
            .push(async move { Some((at.clone(), sight(&*dependencies.exchange, at, name, effort).await?)) });
    }
    let seen = join_all(asked).await;
    let (_, heartbeat) = store.read(|tx| Box::pin(deployment::beacon(tx))).await?;
    let may_be_fresh_copy = is_alone || identity.is_restored() && !identity.is_fail_over();
    let own = Own { heartbeat, heartbeat_interval, may_be_fresh_copy };
    Ok(seen.into_iter().flatten().find(|(_, beacon)| beacon.is_other_deployment(own)))
}

/// The masters that the name servers have for some zones. The original may have moved there after the backup, or a
/// restored backup may have replaced this deployment while it was down. A server that cannot be asked adds none.
async fn shown_masters(
    store: &Store,
    backends: &Backends,
    pool: Pool,
    is_restored: bool,
) -> Result<Vec<HostPort>, StoreError> {
    let ids = store.read(|tx| Box::pin(zones::in_pool(tx, pool.id, None, SAMPLED_ZONES))).await?;
    let sample = match store.read(|tx| Box::pin(zones::get_all(tx, &ids))).await {
        // One unreadable zone must not prevent a start.
        Err(StoreError::Corrupt { .. }) => Vec::new(),
        found => found?,
    };
    let has_catalog = store.read(|tx| Box::pin(catalogs::of_pool(tx, pool.id))).await?.is_some();
    let mut asked = Vec::new();
    for target in &pool.targets {
        // An ordinary start sends no command to a server that follows a catalog.
        let Ok(backend) = backends.build_guarded(target, has_catalog && !is_restored) else { continue };
        for zone in &sample {
            let (backend, zone) = (Arc::clone(&backend), ZoneSpec { id: zone.id, name: zone.name.clone() });
            asked.push(async move { timeout(DRIVER_TIMEOUT, backend.shown_masters(&zone)).await });
        }
    }
    Ok(join_all(asked).await.into_iter().flatten().flatten().flatten().collect())
}
