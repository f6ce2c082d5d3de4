//! Starting each service.
//!
//! Invariants: a service is mounted only when it is ready to work; whatever runs is registered with the lifecycle, so
//! that nothing outlives a drain.

mod api;
mod central;
mod heartbeat;
mod mdns;
mod producer;
mod worker;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, LockName, Replica};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::OnceCell;
use tokio_util::sync::CancellationToken;

use super::startup_retry::patiently;
use super::{Edges, ServiceKind, StartError, connect, health_probe, pools, singleton, token_floor};
use crate::actors::lifecycle::{Ended, Lifecycle, Tier};
use crate::config::{Config, CoordinatorKind};
use crate::dns::server::Responder;
use crate::domain::auth::policy::PolicyInForce;
use crate::health::{Condition, Health};
use crate::http::Api;
use crate::remote::policy::Referee;
use crate::store::Store;
use crate::transport::{Endpoint, Host, HostConfig, Place, QueueLimits, Routes, Transport};

/// The services of a deployment, as far as they are there.
#[derive(Debug)]
pub(super) struct Assembly {
    pub(super) config: Config,
    pub(super) transport: Arc<dyn Transport>,
    pub(super) edges: Edges,
    policy: PolicyInForce,
    pub(super) referee: Referee,
    place: Place,
    health: Health,
    coordinator: Arc<OnceCell<Arc<dyn Coordinator>>>,
    /// Cancelled at the start of a drain.
    draining: CancellationToken,
    /// Cancelled as soon as central can be reached, if it is to be in this process; at once otherwise.
    central_reachable: CancellationToken,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) lifecycle: Lifecycle,
    store: Option<Store>,
    /// Whether central can be reached, where it is not in this process.
    central: Option<Condition>,
    responder: Option<Arc<Responder>>,
    dns_addresses: Vec<SocketAddr>,
    /// What this process has of the coordinator, if it was opened here.
    replica: Option<Arc<dyn Replica>>,
    /// Whether this process asks a coordinator whose tokens outlive it.
    arbitrated: bool,
}

impl Assembly {
    pub(super) fn new(
        config: Config,
        transport: Arc<dyn Transport>,
        edges: Edges,
        health: Health,
    ) -> Result<Self, StartError> {
        let state = State::default();
        let policy = PolicyInForce::new(super::policy::load(&config)?);
        let place = Place::current()?;
        Ok(Self {
            referee: Referee::new(policy.clone(), &config.policy, place.runtime().clone())?,
            policy,
            config,
            transport,
            edges,
            place,
            health,
            coordinator: Arc::default(),
            draining: state.lifecycle.draining().clone(),
            central_reachable: CancellationToken::new(),
            state: Mutex::new(state),
        })
    }

    pub(super) const fn runtime(&self) -> &Handle {
        self.place.runtime()
    }

    pub(super) const fn health(&self) -> &Health {
        &self.health
    }

    pub(super) const fn drain_delay(&self) -> Duration {
        self.config.api.drain_delay
    }

    pub(super) fn transport(&self) -> Arc<dyn Transport> {
        Arc::clone(&self.transport)
    }

    pub(super) fn responder(&self) -> Option<Arc<Responder>> {
        self.state.lock().responder.clone()
    }

    pub(super) fn dns_addresses(&self) -> Vec<SocketAddr> {
        self.state.lock().dns_addresses.clone()
    }

    /// Starts the services, each as soon as what it needs is there.
    pub(super) async fn start(
        self: Arc<Self>,
        services: Vec<ServiceKind>,
        front: Option<Arc<Api>>,
    ) -> Result<(), StartError> {
        let wanted =
            |kind: ServiceKind| services.contains(&kind).then(|| self.health.condition(kind.as_str()));
        let (central, mdns, worker) =
            (wanted(ServiceKind::Central), wanted(ServiceKind::Mdns), wanted(ServiceKind::Worker));
        let (producer, api) = (wanted(ServiceKind::Producer), wanted(ServiceKind::Api));
        if central.is_none() {
            self.state.lock().central = Some(self.health.condition(ServiceKind::Central.as_str()));
            self.central_reachable.cancel();
        }
        let coordinator = &self.config.coordinator;
        let lasting = coordinator.state_path.is_some() || self.edges.coordinator.is_some();
        let arbitrated = coordinator.kind == CoordinatorKind::Raft || (producer.is_some() && lasting);
        self.state.lock().arbitrated = arbitrated;
        let on_the_database = async {
            if central.is_none() && mdns.is_none() && worker.is_none() {
                return Ok(());
            }
            let store = self.store().await?;
            if let Some(condition) = &central {
                self.central(&store).await?;
                condition.fine();
                self.central_reachable.cancel();
            }
            if let Some(condition) = &mdns {
                self.mdns(&store, condition).await?;
                condition.fine();
            }
            if let Some(condition) = &worker {
                self.worker(&store).await?;
                condition.fine();
            }
            if central.is_some() {
                let condition = self.health.condition("pools");
                patiently(&condition, || self.settle_pools()).await?;
                condition.over();
            }
            Ok(())
        };
        let on_the_coordinator = async {
            let Some(condition) = &producer else { return Ok(()) };
            self.producer(condition).await?;
            condition.fine();
            Ok(())
        };
        let before_the_rest = async {
            if let (Some(condition), Some(front)) = (&api, &front) {
                let heart = self.api(front).await?;
                condition.fine();
                self.central_reachable.cancelled().await;
                self.beat(heart);
            }
            Ok(())
        };
        let alone = producer.is_none() && self.config.coordinator.kind == CoordinatorKind::Raft;
        let leases = async {
            if alone {
                let condition = self.health.condition("coordinator");
                self.coordinator(&condition).await?;
                condition.over();
            }
            Ok(())
        };
        tokio::try_join!(on_the_database, on_the_coordinator, before_the_rest, leases).map(drop)
    }

    /// Reads the policy files again, if all files can be used.
    pub(super) fn reload_policy(&self) -> Result<(), StartError> {
        super::check_files(&self.config)?;
        self.policy.replace(super::policy::load(&self.config)?);
        Ok(())
    }

    /// Makes the pools what they should be, where that is for this process to do.
    pub(super) async fn settle_pools(&self) -> Result<(), StartError> {
        let (store, listening) = {
            let state = self.state.lock();
            (state.store.clone(), state.dns_addresses.clone())
        };
        let Some(store) = store else { return Ok(()) };
        let (clock, config) = (self.edges.clock, &self.config);
        let settle = |token| pools::settle(&store, clock, config, &listening, token);
        self.alone(&singleton::POOLS, settle).await
    }

    /// Does what one process of the deployment does at a time.
    async fn alone<T, W: Future<Output = Result<T, StartError>>>(
        &self,
        lock: &LockName,
        work: impl Fn(Option<u64>) -> W,
    ) -> Result<T, StartError> {
        let arbiter = if self.state.lock().arbitrated {
            Some(self.coordinator(&self.health.condition("coordinator")).await?)
        } else {
            None
        };
        singleton::alone(arbiter.as_deref(), lock, self.config.coordinator.lease_ttl, work).await
    }

    /// Ends everything within the configured time.
    pub(super) async fn drain(&self) -> Vec<Ended> {
        let lifecycle = std::mem::take(&mut self.state.lock().lifecycle);
        lifecycle.drain(self.config.node.graceful_shutdown_timeout).await
    }

    /// The database with its schema, once it is there.
    async fn store(&self) -> Result<Store, StartError> {
        let condition = self.health.condition("database");
        let store = match self.edges.store.clone() {
            Some(store) => store,
            None => connect::open_store(&self.config).await?,
        };
        let migrate = self.config.database.migrate;
        patiently(&condition, || async {
            if !migrate || store.schema_version().await? >= Some(Store::latest_version()) {
                return Ok(store.expect_schema().await?);
            }
            let migrated = self.alone(&singleton::SCHEMA, |token| singleton::migrate(&store, token)).await;
            let replica = self.state.lock().replica.clone();
            token_floor::outrank_if_fenced(replica, &store, migrated).await
        })
        .await?;
        condition.fine();
        self.state.lock().store = Some(store.clone());
        let stop = CancellationToken::new();
        let watching = self.runtime().spawn(health_probe::database(store.clone(), condition, stop.clone()));
        self.state.lock().lifecycle.task(Tier::Ground, "database watch", stop, watching);
        Ok(store)
    }

    /// Who gives out leases, opened for whoever asks first.
    async fn coordinator(&self, condition: &Condition) -> Result<Arc<dyn Coordinator>, StartError> {
        let opened = self.coordinator.get_or_try_init(async || {
            if let Some(coordinator) = self.edges.coordinator.clone() {
                return Ok(coordinator);
            }
            let connect::Opened { coordinator, replica, cluster } =
                patiently(condition, || connect::open_coordinator(&self.config)).await?;
            self.state.lock().replica = Some(replica);
            if let Some(cluster) = cluster {
                // Leases are given back before the one that they are kept with ends.
                self.at_the_end(Tier::Ground, "coordinator", cluster.leave());
            }
            Ok(coordinator)
        });
        opened.await.cloned()
    }

    /// Mounts an instance; it has a heart from here on.
    async fn mount<H: Send + Sync + 'static>(
        &self,
        tier: Tier,
        at: Endpoint,
        state: Arc<H>,
        routes: Routes<H>,
    ) -> Result<(), StartError> {
        self.serve(tier, at, state, routes).await?;
        self.beat(self.heart(at));
        Ok(())
    }

    /// Puts an instance on the transport.
    async fn serve<H: Send + Sync + 'static>(
        &self,
        tier: Tier,
        at: Endpoint,
        state: Arc<H>,
        routes: Routes<H>,
    ) -> Result<(), StartError> {
        let transport = &self.config.transport;
        let queue = QueueLimits { capacity: transport.queue_capacity, patience: transport.queue_timeout };
        let config = HostConfig { permits: transport.permits, queue, ..HostConfig::default() };
        let inbox = Host::start(state, routes, config, &self.place);
        let serving = self
            .transport
            .serve(at, inbox)
            .await
            .map_err(|fault| StartError::Service { service: at.service, fault })?;
        tracing::info!(service = at.service, instance = %at.instance, "mounted");
        self.state.lock().lifecycle.serve(tier, at.service, serving);
        Ok(())
    }

    /// Runs `work` when the lifecycle comes to this part.
    pub(super) fn at_the_end(
        &self,
        tier: Tier,
        part: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        let task = self.runtime().spawn(async move {
            stopped.cancelled().await;
            work.await;
        });
        self.state.lock().lifecycle.task(tier, part, stop, task);
    }
}
