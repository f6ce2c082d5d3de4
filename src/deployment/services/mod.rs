//! The state that the services of a process share. [`start`] has the order in which they start.
//!
//! Invariant: every task is registered with the lifecycle, so none outlives a drain.

mod agreement;
mod alarms;
mod api;
mod api_guard;
pub(crate) mod central;
mod clock_watch;
mod cluster_status;
mod database_memory;
mod database_probe;
mod edge;
mod findings;
mod first_pool;
mod fitness;
mod freshness;
mod heartbeat;
mod host_agreement;
mod local_copy;
pub(crate) mod mdns;
mod mounts;
mod pool_checks;
mod producer;
pub(super) mod raft_refusals;
mod second_servers;
mod secondary_signatures;
mod secret_keys;
pub(super) mod sink;
mod standby;
mod start;
mod tasks;
mod update_limits;
mod waiting_copy;
mod worker;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, LockName, Replica};
use futures::future::BoxFuture;
use ordain_config::Settings;
use ordain_domain::auth::policy::PolicyInForce;
use ordain_domain::service::guards::fitness::Activity;
use ordain_domain::service::instances::conditions::{COORDINATOR, DATABASE};
use ordain_domain::time::Timestamp;
use ordain_remote::policy::PolicyEnforcer;
use ordain_runtime::health::{Condition, Health};
use ordain_runtime::telemetry::Telemetry;
use ordain_store::Store;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::OnceCell;
use tokio_util::sync::CancellationToken;

use self::database_memory::{DatabaseMemory, WriterSlot};
use self::database_probe::DatabaseProbe;
use self::fitness::Fitness;
use self::heartbeat::{CoordinatorName, Setup};
use super::controls::Controls;
use super::peers::Peers;
use super::startup_retry::retry_with_backoff;
use super::{
    Dependencies, ServiceName, StartError, connect, former_defaults, pools, singleton, telemetry,
    token_floor, upgrade,
};
use crate::actors::central::repair::name_servers::NameServers;
use crate::actors::lifecycle::{Ended, Lifecycle, Tier};
use crate::actors::unconfirmed::Unconfirmed;
use crate::dns::server::Responder;
use crate::dns::server::certificate::Certificate;
use crate::http::ServerHandle;
use crate::transport::gate::Gate;
use crate::transport::{Executor, Transport};

/// State shared by the services of a deployment, filled in as they start.
#[derive(Debug)]
pub(super) struct Assembly {
    pub(super) config: Settings,
    pub(super) transport: Arc<dyn Transport>,
    /// Has a gate of its own, so that the deployment can list a process that holds back.
    heartbeat_transport: Arc<dyn Transport>,
    fitness: Fitness,
    /// `None` without a broker.
    peers: Option<Peers>,
    setup: Arc<Mutex<Setup>>,
    pub(super) dependencies: Dependencies,
    policy: PolicyInForce,
    pub(super) enforcer: PolicyEnforcer,
    executor: Executor,
    health: Health,
    pub(super) telemetry: Telemetry,
    /// `None` outside a test.
    pub(super) controls: Option<Controls>,
    coordinator: Arc<OnceCell<Arc<dyn Coordinator>>>,
    copy_writer: WriterSlot,
    started_at: Timestamp,
    unconfirmed: Unconfirmed,
    /// Cancelled at the start of a drain.
    draining: CancellationToken,
    /// Cancelled once central is mounted, or immediately if central runs in another process.
    central_reachable: CancellationToken,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) lifecycle: Lifecycle,
    mounts: Vec<mounts::Mount>,
    pub(super) api_certificate: Option<Arc<Certificate>>,
    /// They run on threads of their own, so unlike tasks they outlive a deployment that is dropped.
    pub(super) http_servers: Vec<ServerHandle>,
    store: Option<Store>,
    /// Reachability of central, if it runs in another process.
    central: Option<Condition>,
    dns_addresses: Vec<SocketAddr>,
    /// The coordinator's replica, unless the coordinator was injected.
    replica: Option<Arc<dyn Replica>>,
    /// Whether to take cluster locks, which requires a coordinator whose tokens survive a restart.
    uses_locks: bool,
}

impl Drop for Assembly {
    fn drop(&mut self) {
        self.telemetry.metrics.remove_collectors();
    }
}

impl Assembly {
    pub(super) fn new(
        config: Settings,
        (transport, peers): (Arc<dyn Transport>, Option<Peers>),
        dependencies: Dependencies,
        health: Health,
        telemetry: Telemetry,
        controls: Option<Controls>,
    ) -> Result<Self, StartError> {
        let state = State::default();
        let (policy, digest) = super::policy::load_with_digest(&config)?;
        let policy = PolicyInForce::new(policy);
        let setup = Setup::new(digest, config.api.update_limits());
        let executor = Executor::current()?;
        let fitness = Fitness::new(health.clone(), peers.is_some());
        // A process that is the whole deployment holds back only before its central has started.
        let has_gates = peers.is_some() || !config.is_single_process();
        let gated = |activity| -> Arc<dyn Transport> {
            let inner = Arc::clone(&transport);
            if has_gates {
                Arc::new(Gate { inner, permissions: fitness.permissions(), activity })
            } else {
                inner
            }
        };
        Ok(Self {
            enforcer: PolicyEnforcer::new(policy.clone(), &config.policy, executor.runtime().clone())?,
            started_at: dependencies.clock.now(),
            policy,
            config,
            transport: gated(Activity::Messages),
            heartbeat_transport: gated(Activity::Heartbeats),
            fitness,
            peers,
            setup: Arc::new(Mutex::new(setup)),
            dependencies,
            executor,
            health,
            telemetry,
            controls,
            coordinator: Arc::default(),
            copy_writer: WriterSlot::default(),
            unconfirmed: Unconfirmed::default(),
            draining: state.lifecycle.draining().clone(),
            central_reachable: CancellationToken::new(),
            state: Mutex::new(state),
        })
    }

    pub(super) const fn runtime(&self) -> &Handle {
        self.executor.runtime()
    }

    pub(super) const fn health(&self) -> &Health {
        &self.health
    }

    pub(super) fn drain_delay(&self) -> Duration {
        self.config.api.drain_delay
    }

    fn name_servers(&self, store: &Store) -> Arc<NameServers> {
        self.dependencies.name_servers(&self.config, store, self.unconfirmed.clone())
    }

    pub(super) fn transport(&self) -> Arc<dyn Transport> {
        Arc::clone(&self.transport)
    }

    pub(super) fn responder(&self) -> Option<Arc<Responder>> {
        self.fitness.responder()
    }

    pub(super) fn dns_addresses(&self) -> Vec<SocketAddr> {
        self.state.lock().dns_addresses.clone()
    }

    /// Reloads the policy, provided that all configured files are valid.
    pub(super) fn reload_policy(&self) -> Result<(), StartError> {
        super::check_files_with(&self.config, &self.dependencies.backends)?;
        let (policy, digest) = super::policy::load_with_digest(&self.config)?;
        self.policy.replace(policy);
        self.setup.lock().set_policy(digest);
        super::log_policy_warnings(&self.config)
    }

    /// Reconciles the pools, if this process has opened the database.
    #[inline(never)] // See `Deployment::launch_boxed`.
    pub(super) fn reconcile_pools(&self) -> BoxFuture<'_, Result<(), StartError>> {
        Box::pin(self.reconcile_pools_unboxed())
    }

    async fn reconcile_pools_unboxed(&self) -> Result<(), StartError> {
        let (store, listening) = {
            let state = self.state.lock();
            (state.store.clone(), state.dns_addresses.clone())
        };
        let Some(store) = store else { return Ok(()) };
        let store = &store;
        let listening = &listening;
        let reconcile = |token| async move {
            if !self.fitness.allows(Activity::PoolChanges) {
                tracing::warn!(
                    "pools left unchanged, because this process is not fit; its health check says why"
                );
                return Ok(BTreeMap::new());
            }
            pools::reconcile(store, &self.dependencies, &self.config, listening, token).await
        };
        // The first hosts of a new cluster start before Raft has formed, and would wait for the lock in vain.
        let digests = if self.is_before_raft() {
            reconcile(None).await?
        } else {
            self.with_lock(&singleton::POOLS, reconcile).await?
        };
        self.setup.lock().pools = digests;
        Ok(())
    }

    /// True if this process has a Raft node that belongs to no cluster yet.
    fn is_before_raft(&self) -> bool {
        match &self.setup.lock().coordinator {
            Some(CoordinatorName::Raft(node)) => node.upgrade().is_some_and(|node| !node.is_member()),
            _ => false,
        }
    }

    /// Runs `work` under a cluster lock, if this process uses them.
    async fn with_lock<T, W: Future<Output = Result<T, StartError>>>(
        &self,
        lock: &LockName,
        work: impl Fn(Option<u64>) -> W,
    ) -> Result<T, StartError> {
        let uses_locks = self.state.lock().uses_locks;
        let arbiter = if uses_locks { Some(self.await_coordinator().await?) } else { None };
        singleton::alone(arbiter.as_deref(), lock, self.config.coordinator.lease_ttl, work).await
    }

    /// Stops all tasks within the graceful shutdown timeout.
    pub(super) async fn drain(&self) -> Vec<Ended> {
        let lifecycle = std::mem::take(&mut self.state.lock().lifecycle);
        lifecycle.drain(self.config.node.graceful_shutdown_timeout).await
    }

    /// Returns a handle to the database, which need not be reachable yet.
    async fn open_store(&self, only_reads: bool) -> Result<Store, StartError> {
        match self.dependencies.store.clone() {
            Some(store) => Ok(store),
            None => connect::open_database(&self.config, only_reads).await,
        }
    }

    /// Waits for the database, migrates or checks its schema, and starts the health probe.
    async fn await_store(
        &self,
        store: Store,
        memory: &DatabaseMemory,
        services: &[ServiceName],
    ) -> Result<Store, StartError> {
        let only_reads = !services.contains(&ServiceName::Central);
        let condition = self.health.condition(DATABASE);
        memory.await_contents(&condition).await?;
        let mut clock = self.clock_watch(store.clone(), !only_reads);
        // Before anything is signed.
        clock.compare_at_start(&condition).await?;
        let probe = DatabaseProbe { store: store.clone(), fitness: self.fitness.clone(), clock };
        let store = store.with_permissions(self.fitness.permissions());
        let migrate = self.config.database.migrate;
        retry_with_backoff(&condition, || async {
            if !migrate || store.schema_version().await? >= Some(Store::latest_version()) {
                return Ok(store.expect_schema().await?);
            }
            for warning in
                former_defaults::check_before_migration(&self.config, Some(services), &store).await?
            {
                tracing::warn!("{warning}");
            }
            let log = |backup| match backup {
                Ok(text) => tracing::info!("{text}"),
                Err(text) => tracing::error!("{text}"),
            };
            let migrate = |token| upgrade::migrate(&self.config, &store, token, log);
            let migrated = self.with_lock(&singleton::SCHEMA, migrate).await;
            let replica = self.state.lock().replica.clone();
            token_floor::raise_if_fenced(replica, &store, migrated).await
        })
        .await?;
        condition.set_healthy();
        self.await_secret_keys(&store, only_reads).await?;
        self.state.lock().store = Some(store.clone());
        let observed = store.clone();
        self.telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        self.repeat(Tier::Ground, probe.into_task());
        Ok(store)
    }

    /// Returns the coordinator. The process is unhealthy only while it waits for it.
    async fn await_coordinator(&self) -> Result<Arc<dyn Coordinator>, StartError> {
        self.open_coordinator_for(COORDINATOR).await
    }

    /// Like [`Self::await_coordinator`], with another health condition than the one that the producer keeps.
    async fn open_coordinator_for(
        &self,
        condition: &'static str,
    ) -> Result<Arc<dyn Coordinator>, StartError> {
        if let Some(coordinator) = self.coordinator.get() {
            return Ok(Arc::clone(coordinator));
        }
        let condition = self.health.condition(condition);
        let coordinator = self.coordinator(&condition).await?;
        condition.remove();
        Ok(coordinator)
    }

    /// Returns the coordinator, opening it on first use.
    async fn coordinator(&self, condition: &Condition) -> Result<Arc<dyn Coordinator>, StartError> {
        let opened = self.coordinator.get_or_try_init(async || {
            if let Some(coordinator) = self.dependencies.coordinator.clone() {
                return Ok(coordinator);
            }
            let connect::OpenedCoordinator { coordinator, replica, cluster } =
                retry_with_backoff(condition, || connect::open_coordinator(&self.config)).await?;
            self.state.lock().replica = Some(replica);
            if cluster.is_none() {
                self.setup.lock().coordinator = Some(CoordinatorName::Solo);
            }
            if let Some(cluster) = cluster {
                if let Some(node) = cluster.node() {
                    self.setup.lock().coordinator = Some(CoordinatorName::Raft(Arc::downgrade(&node)));
                    self.telemetry
                        .metrics
                        .add_collector(move |samples| telemetry::collect_raft(&node, samples));
                }
                // The last tier, so that leases are released before the node stops.
                self.on_shutdown(Tier::Ground, "coordinator", cluster.leave());
            }
            Ok(coordinator)
        });
        opened.await.cloned()
    }
}
