//! The built-in name server, which serves the published zones from a cache in memory.
//!
//! Call [`MdnsService::load`] first, then run [`MdnsService::follower`] periodically and call [`MdnsService::listen`].
//! [`MdnsService::responder`] answers the same queries without sockets.
//!
//! Invariants:
//! - The database is the source of truth, and memory and the local copy only converge towards it. The exception is a
//!   zone whose recovery has failed.
//! - A query for a zone that is not in memory waits for it, or gets SERVFAIL.
//!
//! After a start, mdns first reads the names of all zones into its directory, and until then each query needs the
//! database. With fewer than 1000 zones, it does so before it listens. It then loads zones until the cache is 95 %
//! full.

pub(crate) mod api;
mod batched_loads;
mod build;
mod catch_up;
mod change_feed;
mod changed_zones;
mod comparison;
mod expiry;
mod freshness;
mod ixfr;
mod ixfr_cache;
mod keys;
mod load;
pub(crate) mod local_copy;
mod notify_in;
mod on_demand;
mod pools;
mod query_counts;
mod read;
mod update_limiter;
mod updates;

use std::sync::Arc;

use api::ZonePublished;
use api::lists::ZonesPublished;
use catch_up::CatchUp;
pub(crate) use change_feed::Follower;
use expiry::ExpiryReader;
use freshness::Freshness;
use futures::future::join_all;
use ixfr::IxfrReader;
use keys::Keys;
use load::Loader;
use local_copy::{LocalCopy, Place};
use notify_in::NotifyHandler;
use on_demand::OnDemand;
use ordain_config::{MdnsConfig, Settings};
use ordain_domain::pool::visibility::Visibility;
use ordain_domain::service::statistics::query_history::QueryHistory;
use ordain_runtime::clock::Clock;
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::Instant;
pub(crate) use update_limiter::UpdateLimiter;
use updates::UpdateForwarder;

pub(crate) use self::pools::PoolRule;
use crate::actors::central::api::Central;
use crate::actors::unconfirmed::Unconfirmed;
use crate::actors::worker::api::Worker;
use crate::dns::authority::zone_table::ZoneTable;
use crate::dns::authority::{Authority, Peer};
use crate::dns::server::beacon::BeaconState;
use crate::dns::server::{BindError, Limits, Responder, Server};
use crate::transport::{Cx, Fault, Handle, ServiceRef};

/// Limit on concurrent transfers when records are not held in memory.
const MAX_DATABASE_TRANSFERS: usize = 8;

/// One instance of the built-in name server.
#[derive(Debug)]
pub struct MdnsService {
    loader: Arc<Loader>,
    follower: Arc<Follower>,
    pub(crate) copy: Option<Arc<LocalCopy>>,
    responder: Arc<Responder>,
    config: MdnsConfig,
    pub(crate) limiter: Arc<UpdateLimiter>,
    started: Instant,
    history: Mutex<QueryHistory>,
}

impl MdnsService {
    /// Creates a name server, which is empty until [`Self::load`]. `clock` supplies the time for TSIG. NOTIFY messages
    /// for secondary zones are forwarded to `worker`, and dynamic updates to `central`, if these are given.
    #[must_use]
    pub fn from_settings(
        settings: &Settings,
        store: Store,
        clock: Clock,
        worker: Option<ServiceRef<Worker>>,
        central: Option<ServiceRef<Central>>,
    ) -> Self {
        Self::with_copy(settings, store, clock, (worker, central), None, Unconfirmed::default())
    }

    /// Like [`Self::from_settings`], with a local copy if `place` is given.
    pub(crate) fn with_copy(
        settings: &Settings,
        store: Store,
        clock: Clock,
        (worker, central): (Option<ServiceRef<Worker>>, Option<ServiceRef<Central>>),
        place: Option<Place>,
        unconfirmed: Unconfirmed,
    ) -> Self {
        let config = settings.mdns.clone();
        // The `[api]` section of this process applies until the deployment has found a running API.
        let limiter = Arc::<UpdateLimiter>::default();
        limiter.set(settings.api.update_limits());
        let visibility = Visibility::new(settings.central.default_pool_id, config.pools.clone(), Vec::new());
        let zone_table = Arc::new(ZoneTable::bounded(config.max_memory, visibility));
        let loader = Arc::new(Loader::new(
            store,
            Arc::clone(&zone_table),
            config.answer_queries,
            PoolRule::new(settings),
        ));
        let updates = central.map(|central| {
            let catch_up = CatchUp::new(Arc::clone(&loader), config.update_wait);
            Arc::new(UpdateForwarder::new(
                loader.store().clone().with_own_pause(),
                central,
                catch_up,
                Arc::clone(&limiter),
            )) as _
        });
        let allowed = config.allow_transfer.clone();
        let pools = Arc::clone(&zone_table);
        let may_transfer = move |peer: &Peer| {
            let address = peer.address.ip();
            allowed.iter().any(|net| net.contains(address)) || pools.filter().is_secondary(address)
        };
        let authority = Authority::new(zone_table, may_transfer, config.max_udp_size)
            .only_signed(config.query_enforce_tsig);
        let notify_handler = worker.map(|worker| {
            NotifyHandler::new(
                loader.store().clone(),
                Arc::clone(loader.zone_table()),
                worker,
                config.notify_window,
            )
        });
        let keys = Arc::new(Keys::new(loader.store().clone()));
        let beacon = Arc::<BeaconState>::default();
        let copy = place.map(|place| {
            Arc::new(LocalCopy::new(
                place,
                Arc::clone(&loader),
                Arc::clone(&keys),
                Arc::clone(&beacon),
                clock,
            ))
        });
        let changes = IxfrReader::new(loader.store().clone(), Arc::clone(loader.ixfr_cache()), &config);
        let max_waiters = Limits::from(&config).max_waiting();
        let backing = Arc::new(Freshness::new(
            Arc::clone(&loader),
            max_waiters,
            notify_handler,
            Arc::clone(&keys),
            changes,
            copy.clone(),
            unconfirmed,
        ));
        // A transfer from the database holds a connection until its client has read it all.
        let transfers = if config.answer_queries { usize::MAX } else { MAX_DATABASE_TRANSFERS };
        let transfers = config.max_transfers.min(transfers);
        let mut responder = Responder::new(authority, backing, transfers, config.max_message_size)
            .with_clock(clock)
            .configured(&config)
            .with_listed(config.allow_transfer.iter().chain(&config.rate_limit.exempt))
            .with_sources(|| OnDemand::new(Arc::clone(&loader), copy.clone()))
            .with_expiries(Arc::new(ExpiryReader::new(loader.store().clone(), clock, copy.clone())))
            .with_updates(updates);
        responder.beacon = Arc::clone(&beacon);
        let follower = Arc::new(Follower::new(Arc::clone(&loader), keys, beacon, copy.clone()));
        let (started, history) = (Instant::now(), Mutex::default());
        Self { loader, follower, copy, responder: Arc::new(responder), config, limiter, started, history }
    }

    /// Prepares for queries in constant time. The follower then loads the zones.
    pub(crate) async fn begin(&self) -> Result<(), StoreError> {
        self.follower.begin().await
    }

    /// Loads the published zones that fit into the cache, and returns their number.
    ///
    /// # Errors
    /// If the database fails. Some zones may be loaded by then; the call can be retried.
    pub async fn load(&self) -> Result<usize, StoreError> {
        self.follower.catch_up().await?;
        Ok(self.loader.zone_table().len())
    }

    /// The number of zones, in memory or not.
    pub(crate) fn zone_count(&self) -> usize {
        self.loader.zone_table().listed()
    }

    /// Returns the change feed poller, to be run by a [`crate::actors::reconcile::Reconciler`].
    #[must_use]
    pub const fn follower(&self) -> &Arc<Follower> {
        &self.follower
    }

    /// Returns the responder, which answers queries without sockets.
    #[must_use]
    pub const fn responder(&self) -> &Arc<Responder> {
        &self.responder
    }

    /// Serves DNS on the configured addresses.
    ///
    /// # Errors
    /// If an address cannot be bound.
    pub async fn listen(&self) -> Result<Server, BindError> {
        let limits = Limits::from(&self.config);
        Server::bind(&self.config.listen, Arc::clone(&self.responder), limits).await
    }
}

impl Handle<ZonePublished> for MdnsService {
    async fn handle(&self, _cx: &Cx, message: ZonePublished) -> Result<(), Fault> {
        self.loader.load_since(message.zone, message.generation).await.map_err(|error| fault(&error))
    }
}

impl Handle<ZonesPublished> for MdnsService {
    async fn handle(&self, _cx: &Cx, ZonesPublished(zones): ZonesPublished) -> Result<(), Fault> {
        let loads = zones.iter().map(|message| self.loader.load_since(message.zone, message.generation));
        join_all(loads).await.into_iter().collect::<Result<(), _>>().map_err(|error| fault(&error))
    }
}

fn fault(error: &StoreError) -> Fault {
    Fault::unavailable("database", error.to_string())
}

#[cfg(test)]
mod tests;
