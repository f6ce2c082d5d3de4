//! Finds out whether the database is a copy of one that another running deployment uses; [`beacon`] has the rule.
//!
//! Invariant: looking changes nothing, and asks only the pools' servers and their masters.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;

use crate::actors::worker::backends::{Backends, ZoneSpec};
use crate::dns::client::{Exchange, sight};
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::pool::ownership;
use crate::domain::service::beacon::{self, Own, Sighting};
use crate::store::repo::admin::deployment;
use crate::store::repo::{catalogs, former_sources, identity, pools, zones};
use crate::store::{Store, StoreError, Tx};

/// The number of queries for each address, and the timeout of each. An ordinary start uses `QUICK`, so that it is not
/// delayed. `THOROUGH` is for a search that expects another deployment, and for a shown master that no pool lists.
const QUICK: (u32, Duration) = (1, Duration::from_millis(300));
const THOROUGH: (u32, Duration) = (3, Duration::from_secs(1));
/// The zones of each pool whose masters are looked up. Some may have been deleted since the backup.
const SAMPLED_ZONES: u32 = 5;
const DRIVER_TIMEOUT: Duration = Duration::from_secs(3);

/// A search for the other deployment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Search<'a> {
    pub(super) store: &'a Store,
    pub(super) exchange: &'a dyn Exchange,
    pub(super) heartbeat_interval: Duration,
    /// There is reason to expect one, so a lost datagram must not hide it.
    pub(super) is_expected: bool,
    /// Also ask the masters that the pools had earlier.
    pub(super) with_former: bool,
    /// The result of [`shown_masters`].
    pub(super) shown: &'a [HostPort],
}

impl Search<'_> {
    /// Returns an address at which another running deployment answers, with its answer.
    pub(super) async fn run(self) -> Result<Option<(HostPort, Sighting)>, StoreError> {
        let read = self.store.read(|tx| {
            Box::pin(async move {
                let addresses = addresses(tx, self.with_former).await?;
                Ok::<_, StoreError>((deployment::beacon(tx).await?.0, identity::get(tx).await?, addresses))
            })
        });
        let (id, identity, mut addresses) = read.await?;
        for at in self.shown {
            addresses.entry(at.clone()).or_insert(false);
        }
        let Some(name) = beacon::name(id.as_deref().unwrap_or_default()) else { return Ok(None) };
        let is_expected = self.is_expected || identity.is_restored();
        let asked = addresses.iter().map(|(at, is_master)| {
            let is_unlisted = !*is_master && self.shown.contains(at);
            self.ask(at, &name, if is_expected || is_unlisted { THOROUGH } else { QUICK })
        });
        let sightings = join_all(asked).await;
        let (_, heartbeat) = self.store.read(|tx| Box::pin(deployment::beacon(tx))).await?;
        let own = |is_master: bool| Own {
            heartbeat,
            heartbeat_interval: self.heartbeat_interval,
            is_master,
            is_restored: identity.is_restored() && !identity.is_fail_over(),
        };
        let mut seen = addresses.into_iter().zip(sightings);
        Ok(seen.find_map(|((at, is_master), sighting)| {
            sighting.is_other_deployment(own(is_master)).then_some((at, sighting))
        }))
    }

    async fn ask(&self, at: &HostPort, name: &Name, (attempts, timeout): (u32, Duration)) -> Sighting {
        for _ in 0..attempts {
            if let Some(sighting) = sight(self.exchange, at, name, timeout).await {
                return sighting;
            }
        }
        Sighting::Nothing
    }
}

/// The masters that the name servers have for some zones. The original may have moved there after the backup, or a
/// restored backup may have replaced this deployment while it was down. A server that cannot be asked adds none.
pub(super) async fn shown_masters(store: &Store, backends: &Backends) -> Result<Vec<HostPort>, StoreError> {
    let samples = store.read(|tx| {
        Box::pin(async {
            let mut samples = Vec::new();
            let is_restored = identity::get(tx).await?.is_restored();
            for pool in pools::list(tx).await? {
                let ids = zones::in_pool(tx, pool.id, None, SAMPLED_ZONES).await?;
                let sample = match zones::get_all(tx, &ids).await {
                    // One unreadable zone must not prevent a start.
                    Err(StoreError::Corrupt { .. }) => Vec::new(),
                    found => found?,
                };
                // An ordinary start sends no command to a server that follows a catalog.
                let spares_followers = !is_restored && catalogs::of_pool(tx, pool.id).await?.is_some();
                samples.push((pool, sample, spares_followers));
            }
            Ok::<_, StoreError>(samples)
        })
    });
    let mut asked = Vec::new();
    for (pool, zones, spares_followers) in samples.await? {
        for backend in
            pool.targets.iter().filter_map(|target| backends.build_in_pool(target, spares_followers).ok())
        {
            for zone in &zones {
                let (backend, zone) =
                    (Arc::clone(&backend), ZoneSpec { id: zone.id, name: zone.name.clone() });
                asked.push(async move { timeout(DRIVER_TIMEOUT, backend.shown_masters(&zone)).await });
            }
        }
    }
    Ok(join_all(asked).await.into_iter().flatten().flatten().flatten().collect())
}

/// The addresses at which the database's deployment may have an mdns, and whether each is a master of a target.
async fn addresses(tx: &mut dyn Tx, with_former: bool) -> Result<BTreeMap<HostPort, bool>, StoreError> {
    let (mut others, mut masters) = (Vec::new(), Vec::new());
    for pool in pools::list(tx).await? {
        masters.extend(pool.targets.iter().flat_map(|target| target.masters.clone()));
        if pool.targets.iter().any(|target| target.driver == "native") {
            others.extend(pool.nameservers.iter().map(|server| server.at.clone()));
        }
        if with_former {
            let former = former_sources::of_pool(tx, &pool).await?.into_iter();
            let former = former.filter(|(driver, _)| ownership::has_addresses(driver));
            others.extend(former.filter_map(|(_, source)| source.parse::<HostPort>().ok()));
        }
    }
    Ok(others.into_iter().map(|at| (at, false)).chain(masters.into_iter().map(|at| (at, true))).collect())
}
