//! Starts the services of a deployment.
//!
//! Invariants:
//! - A service is mounted on the transport only when it is ready for work. For central, see also [`first_pool`].
//! - Every task is registered with the lifecycle, so none outlives a drain.

mod agreement;
mod alarms;
mod api;
mod api_guard;
pub(super) mod central;
mod cluster_status;
mod findings;
mod first_pool;
mod heartbeat;
mod host_agreement;
pub(super) mod mdns;
mod mounts;
mod producer;
pub(super) mod raft_refusals;
mod secret_keys;
pub(super) mod sink;
mod tasks;
mod update_limits;
mod worker;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, LockName, Replica};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, watch};
use tokio_util::sync::CancellationToken;

use self::heartbeat::{CoordinatorName, Setup};
use super::peers::Peers;
use super::startup_retry::retry_with_backoff;
use super::{
    Dependencies, ServiceName, StartError, connect, health_probe, pools, singleton, telemetry, token_floor,
};
use crate::actors::lifecycle::{Ended, Lifecycle, Tier};
use crate::config::{CoordinatorKind, Settings};
use crate::dns::server::Responder;
use crate::dns::server::certificate::Certificate;
use crate::domain::auth::policy::PolicyInForce;
use crate::domain::service::conditions::{COORDINATOR, DATABASE};
use crate::health::{Condition, Health};
use crate::http::{Api, ServerHandle};
use crate::remote::policy::PolicyEnforcer;
use crate::store::Store;
use crate::telemetry::Telemetry;
use crate::transport::gate::Gate;
use crate::transport::{Executor, Transport};

/// State shared by the services of a deployment, filled in as they start.
#[derive(Debug)]
pub(super) struct Assembly {
    pub(super) config: Settings,
    pub(super) transport: Arc<dyn Transport>,
    /// The transport for heartbeats, which also a process that holds back sends.
    ungated: Arc<dyn Transport>,
    /// True while the process holds back and sends no message.
    all_held_back: watch::Sender<bool>,
    /// `None` without a broker.
    peers: Option<Peers>,
    setup: Arc<Mutex<Setup>>,
    pub(super) dependencies: Dependencies,
    policy: PolicyInForce,
    pub(super) enforcer: PolicyEnforcer,
    executor: Executor,
    health: Health,
    pub(super) telemetry: Telemetry,
    coordinator: Arc<OnceCell<Arc<dyn Coordinator>>>,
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
    responder: Option<Arc<Responder>>,
    /// The name server must not answer, because the database is another deployment's.
    has_wrong_zones: bool,
    /// The name server must not answer, because only this host lacks the database.
    has_outdated_zones: bool,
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
    ) -> Result<Self, StartError> {
        let state = State::default();
        let (policy, digest) = super::policy::load_with_digest(&config)?;
        let policy = PolicyInForce::new(policy);
        let setup = Setup::new(digest, config.api.update_limits());
        let executor = Executor::current()?;
        let (ungated, (all_held_back, is_closed)) = (Arc::clone(&transport), watch::channel(false));
        // A process that is the whole deployment holds back only before its central has started.
        let transport = if peers.is_some() || !config.is_single_process() {
            Arc::new(Gate { inner: transport, is_closed })
        } else {
            transport
        };
        Ok(Self {
            enforcer: PolicyEnforcer::new(policy.clone(), &config.policy, executor.runtime().clone())?,
            policy,
            config,
            transport,
            ungated,
            all_held_back,
            peers,
            setup: Arc::new(Mutex::new(setup)),
            dependencies,
            executor,
            health,
            telemetry,
            coordinator: Arc::default(),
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

    pub(super) fn transport(&self) -> Arc<dyn Transport> {
        Arc::clone(&self.transport)
    }

    pub(super) fn responder(&self) -> Option<Arc<Responder>> {
        self.state.lock().responder.clone()
    }

    pub(super) fn dns_addresses(&self) -> Vec<SocketAddr> {
        self.state.lock().dns_addresses.clone()
    }

    /// Starts each service as soon as its dependencies are available.
    pub(super) async fn start(
        self: Arc<Self>,
        services: Vec<ServiceName>,
        front_end: Option<Arc<Api>>,
    ) -> Result<(), StartError> {
        let condition_for =
            |kind: ServiceName| services.contains(&kind).then(|| self.health.condition(kind.as_str()));
        let central = condition_for(ServiceName::Central);
        let mdns = condition_for(ServiceName::Mdns);
        let worker = condition_for(ServiceName::Worker);
        let producer = condition_for(ServiceName::Producer);
        let api = condition_for(ServiceName::Api);
        if central.is_none() {
            self.state.lock().central = Some(self.health.condition(ServiceName::Central.as_str()));
            self.central_reachable.cancel();
        }
        let coordinator = &self.config.coordinator;
        let durable = coordinator.state_path.is_some() || self.dependencies.coordinator.is_some();
        let uses_locks = coordinator.kind == CoordinatorKind::Raft || (producer.is_some() && durable);
        self.state.lock().uses_locks = uses_locks;
        let has_all_services = ServiceName::WITHOUT_SINK.iter().all(|service| services.contains(service));
        self.setup.lock().is_equal_host = has_all_services && coordinator.kind == CoordinatorKind::Raft;
        self.watch_files(services.clone());
        let findings_store = self.watch_findings();
        let mdns_started = CancellationToken::new();
        let database_services = async {
            if central.is_none() && mdns.is_none() {
                return Ok(());
            }
            let open = async {
                let store = self.store(central.is_none()).await?;
                let agreement = self.await_same_database(&store, central.is_some(), mdns.is_some()).await;
                let mut hosts = None;
                if central.is_some() {
                    hosts = Box::pin(self.await_database_of_hosts(&store)).await?;
                }
                if let Some(condition) = central.as_ref().filter(|_| !agreement.is_proven()) {
                    self.await_no_original(&store, condition).await?;
                }
                Ok::<_, StartError>((store, agreement, hosts))
            };
            let first = if central.is_some() { ServiceName::Central } else { ServiceName::Mdns };
            let (store, agreement, hosts) = self.listed_while(first.as_str(), open).await?;
            let pools = central.as_ref().map(|_| self.health.condition("pools"));
            let is_first_start = match &pools {
                Some(condition) => self.creates_first_pool(&store, mdns.is_some(), condition).await?,
                None => false,
            };
            let listen = |condition| self.listen_for_dns(&store, condition, api.is_some());
            // The default pool of a deployment without a pool file names the addresses that mdns has bound.
            let listening = match mdns.as_ref().filter(|_| is_first_start) {
                Some(condition) => Some(listen(condition).await?),
                None => None,
            };
            let pools_applied = CancellationToken::new();
            let mount = async {
                if is_first_start {
                    first_pool::wait_for(&pools_applied).await;
                }
                let mut membership = None;
                if let Some(condition) = &central {
                    membership = Some(self.central(&store, agreement.first_timeline(), condition).await?);
                    self.watch_database(&store);
                    self.watch_backups(&store);
                    findings_store.get_or_init(|| store.clone());
                    condition.set_healthy();
                    self.central_reachable.cancel();
                }
                if let Some(condition) = &mdns {
                    let listening = match listening {
                        Some(listening) => listening,
                        None => listen(condition).await?,
                    };
                    self.mount_mdns(listening).await?;
                    condition.set_healthy();
                }
                self.watch_agreement(agreement, membership);
                if let Some(hosts) = hosts {
                    self.watch_database_of_hosts(hosts);
                }
                mdns_started.cancel();
                Ok::<_, StartError>(())
            };
            let apply_pools = async {
                let Some(condition) = &pools else { return Ok(()) };
                if !is_first_start {
                    mdns_started.cancelled().await;
                }
                retry_with_backoff(condition, || self.reconcile_pools()).await?;
                condition.remove();
                pools_applied.cancel();
                Ok(())
            };
            // Boxed, because a debug build copies the enclosing future on the stack.
            tokio::try_join!(biased; Box::pin(mount), Box::pin(apply_pools)).map(drop)
        };
        let worker_service = async {
            let Some(condition) = &worker else { return Ok(()) };
            // Name servers must find the services of this process when the worker sends them a zone.
            if central.is_some() || mdns.is_some() {
                mdns_started.cancelled().await;
            }
            if mdns.is_some() {
                let addresses = self.config.mdns.listen.iter().map(SocketAddr::ip);
                self.dependencies.exchange.set_notify_sources(addresses.collect());
            }
            self.worker().await?;
            condition.set_healthy();
            Ok(())
        };
        let producer_service = async {
            let Some(condition) = &producer else { return Ok(()) };
            self.producer(condition).await?;
            condition.set_healthy();
            Ok(())
        };
        let api_service = async {
            if let (Some(condition), Some(front_end)) = (&api, &front_end) {
                let heartbeat = self.api(front_end).await?;
                condition.set_healthy();
                self.central_reachable.cancelled().await;
                self.start_heartbeat(heartbeat);
            }
            Ok(())
        };
        let needs_coordinator = producer.is_none() && self.config.coordinator.kind == CoordinatorKind::Raft;
        let leases = async {
            if needs_coordinator {
                self.await_coordinator().await?;
            }
            Ok(())
        };
        tokio::try_join!(database_services, worker_service, producer_service, api_service, leases).map(drop)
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
    pub(super) async fn reconcile_pools(&self) -> Result<(), StartError> {
        let (store, listening) = {
            let state = self.state.lock();
            (state.store.clone(), state.dns_addresses.clone())
        };
        let Some(store) = store else { return Ok(()) };
        let reconcile = |token| pools::reconcile(&store, &self.dependencies, &self.config, &listening, token);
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

    /// Waits for the database, migrates or checks its schema, and starts the health probe.
    async fn store(&self, only_reads: bool) -> Result<Store, StartError> {
        let condition = self.health.condition(DATABASE);
        let store = match self.dependencies.store.clone() {
            Some(store) => store,
            None => connect::open_database(&self.config, only_reads).await?,
        };
        let migrate = self.config.database.migrate;
        retry_with_backoff(&condition, || async {
            if !migrate || store.schema_version().await? >= Some(Store::latest_version()) {
                return Ok(store.expect_schema().await?);
            }
            let migrated =
                self.with_lock(&singleton::SCHEMA, |token| singleton::migrate(&store, token)).await;
            let replica = self.state.lock().replica.clone();
            token_floor::raise_if_fenced(replica, &store, migrated).await
        })
        .await?;
        condition.set_healthy();
        self.await_secret_keys(&store, only_reads).await?;
        self.state.lock().store = Some(store.clone());
        let observed = store.clone();
        self.telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        self.repeat(Tier::Ground, health_probe::database(store.clone(), condition));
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
