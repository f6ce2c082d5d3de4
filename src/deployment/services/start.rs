//! The start of a process, as named phases. Each service starts as soon as its dependencies are available.
//!
//! Invariant: a service is mounted on the transport only when it is ready for work.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use ordain_config::CoordinatorKind;
use ordain_runtime::health::Condition;
use ordain_store::Store;
use tokio_util::sync::CancellationToken;

use super::Assembly;
use super::agreement::Agreement;
use super::host_agreement::HostWatch;
use super::mdns::{Listening, NameServer};
use crate::actors::lifecycle::Tier;
use crate::deployment::startup_retry::retry_with_backoff;
use crate::deployment::{ServiceName, StartError};
use crate::http::Api;

/// One start. A service has a health condition if this process runs it.
struct Start {
    assembly: Arc<Assembly>,
    services: Vec<ServiceName>,
    central: Option<Condition>,
    mdns: Option<Condition>,
    worker: Option<Condition>,
    producer: Option<Condition>,
    api: Option<Condition>,
    /// Gets central's database once central serves.
    findings_store: Arc<OnceLock<Store>>,
    /// Cancelled once the central and the mdns of this process are mounted.
    mounted: CancellationToken,
    pools_applied: CancellationToken,
}

/// A database that the guards have admitted, with the comparisons that go on after the start.
struct Admitted {
    store: Store,
    agreement: Agreement,
    hosts: Option<HostWatch>,
}

impl Assembly {
    pub(in crate::deployment) async fn start(
        self: Arc<Self>,
        services: Vec<ServiceName>,
        front_end: Option<Arc<Api>>,
    ) -> Result<(), StartError> {
        let start = Start::prepare(self, &services);
        tokio::try_join!(
            start.central_and_mdns(),
            start.worker(),
            start.producer(),
            start.api(front_end),
            start.coordinator_client(),
        )?;
        Ok(())
    }
}

impl Start {
    /// Records the layout of the process, and starts the checks that need no service.
    fn prepare(assembly: Arc<Assembly>, services: &[ServiceName]) -> Self {
        let runs = |service: ServiceName| services.contains(&service);
        let condition = |service| runs(service).then(|| assembly.health.condition(service.as_str()));
        if !runs(ServiceName::Central) {
            assembly.state.lock().central = Some(assembly.health.condition(ServiceName::Central.as_str()));
            assembly.central_reachable.cancel();
        }
        let coordinator = &assembly.config.coordinator;
        let has_raft = coordinator.kind == CoordinatorKind::Raft;
        let is_durable = coordinator.state_path.is_some() || assembly.dependencies.coordinator.is_some();
        assembly.state.lock().uses_locks = has_raft || (runs(ServiceName::Producer) && is_durable);
        assembly.setup.lock().is_equal_host = has_raft && ServiceName::WITHOUT_SINK.iter().copied().all(runs);
        assembly.watch_files(services.to_vec());
        assembly.follow_permissions_with_mounts();
        let findings_store = assembly.watch_findings();
        assembly.watch_pools(services.to_vec(), Arc::clone(&findings_store));
        Self {
            central: condition(ServiceName::Central),
            mdns: condition(ServiceName::Mdns),
            worker: condition(ServiceName::Worker),
            producer: condition(ServiceName::Producer),
            api: condition(ServiceName::Api),
            services: services.to_vec(),
            findings_store,
            mounted: CancellationToken::new(),
            pools_applied: CancellationToken::new(),
            assembly,
        }
    }

    async fn central_and_mdns(&self) -> Result<(), StartError> {
        let first = match (&self.central, &self.mdns) {
            (Some(_), _) => ServiceName::Central,
            (None, Some(_)) => ServiceName::Mdns,
            (None, None) => return Ok(()),
        };
        let store = self.assembly.open_store(self.central.is_none()).await?;
        let name_server = self.mdns.as_ref().map(|_| self.assembly.name_server(&store));
        let on_database = Box::pin(self.start_on_database(first, store, name_server.as_ref()));
        let on_copy = Box::pin(self.assembly.serve_copy(name_server.as_ref()));
        tokio::try_join!(biased; on_database, on_copy).map(drop)
    }

    async fn start_on_database(
        &self,
        first: ServiceName,
        store: Store,
        name_server: Option<&NameServer>,
    ) -> Result<(), StartError> {
        let database =
            self.assembly.listed_while(first.as_str(), self.admit_database(store, name_server)).await?;
        let pools = self.central.as_ref().map(|_| self.assembly.health.condition("pools"));
        let is_first_start = self.is_first_start(&database.store, pools.as_ref()).await?;
        // The default pool of a deployment without a pool file names the addresses that mdns has bound.
        let listening = if is_first_start { self.listen(name_server).await? } else { None };
        // Boxed, because a debug build copies the enclosing future on the stack.
        let mount = Box::pin(self.mount(database, is_first_start, name_server, listening));
        let apply_pools = Box::pin(self.apply_pools(pools, is_first_start));
        tokio::try_join!(biased; mount, apply_pools).map(drop)
    }

    /// Waits until no guard has a reason against the database.
    async fn admit_database(
        &self,
        store: Store,
        name_server: Option<&NameServer>,
    ) -> Result<Admitted, StartError> {
        let assembly = &self.assembly;
        let copy = name_server.and_then(|server| server.service.copy.clone());
        let mut memory = assembly.database_memory(&store, copy.clone());
        let unrestricted = store.clone();
        let store = assembly.await_store(store, &memory, &self.services).await?;
        let agreement =
            assembly.await_same_database(&store, self.central.is_some(), self.mdns.is_some()).await;
        let mut hosts = None;
        if let Some(condition) = &self.central {
            hosts = Box::pin(assembly.await_database_of_hosts(&store)).await?;
            if !agreement.is_proven() {
                assembly.await_no_original(&unrestricted, condition).await?;
            }
            Box::pin(assembly.await_second_servers(&unrestricted, condition)).await;
        }
        if let Some(condition) = self.central.as_ref().or(self.mdns.as_ref()) {
            Box::pin(memory.await_current(condition)).await;
        }
        if let Some(task) = memory.into_task() {
            assembly.repeat(Tier::Ground, task);
        }
        if self.central.is_some() && self.mdns.is_some() && !assembly.config.is_single_process() {
            let waited = Box::pin(assembly.await_repair_by_others(&store, copy.as_deref())).await;
            if let Err(error) = waited {
                tracing::debug!(%error, "failed to ask the other hosts for a later state of the database");
            }
        }
        Ok(Admitted { store, agreement, hosts })
    }

    async fn is_first_start(&self, store: &Store, pools: Option<&Condition>) -> Result<bool, StartError> {
        let Some(condition) = pools else { return Ok(false) };
        self.assembly.creates_first_pool(store, self.mdns.is_some(), condition).await
    }

    async fn listen(&self, name_server: Option<&NameServer>) -> Result<Option<Listening>, StartError> {
        let Some((condition, name_server)) = self.mdns.as_ref().zip(name_server) else { return Ok(None) };
        self.assembly.listen_for_dns(name_server, condition, self.api.is_some()).await.map(Some)
    }

    /// Mounts central and mdns, and lets the comparisons of the database go on.
    async fn mount(
        &self,
        Admitted { store, agreement, hosts }: Admitted,
        is_first_start: bool,
        name_server: Option<&NameServer>,
        mut listening: Option<Listening>,
    ) -> Result<(), StartError> {
        let assembly = &self.assembly;
        if is_first_start {
            assembly.await_first_pool(&self.pools_applied).await;
        }
        let mut membership = None;
        if let Some(condition) = &self.central {
            membership = Some(assembly.central(&store, agreement.first_timeline(), condition).await?);
            assembly.watch_database(&store);
            assembly.watch_backups(&store);
            assembly.watch_standby(&store);
            self.findings_store.get_or_init(|| store.clone());
            condition.set_healthy();
            assembly.central_reachable.cancel();
        }
        if listening.is_none() {
            listening = self.listen(name_server).await?;
        }
        if let Some((condition, listening)) = self.mdns.as_ref().zip(listening) {
            assembly.mount_mdns(listening).await?;
            condition.set_healthy();
        }
        assembly.watch_agreement(agreement, membership);
        if let Some(hosts) = hosts {
            assembly.watch_database_of_hosts(hosts);
        }
        self.mounted.cancel();
        Ok(())
    }

    /// Applies the pool file. Only a first start does so before the mounts, because an update may visit every zone.
    async fn apply_pools(&self, pools: Option<Condition>, is_first_start: bool) -> Result<(), StartError> {
        let Some(condition) = pools else { return Ok(()) };
        if !is_first_start {
            self.mounted.cancelled().await;
        }
        retry_with_backoff(&condition, || self.assembly.reconcile_pools()).await?;
        condition.remove();
        self.pools_applied.cancel();
        Ok(())
    }

    async fn worker(&self) -> Result<(), StartError> {
        let Some(condition) = &self.worker else { return Ok(()) };
        // Name servers must find the services of this process when the worker sends them a zone.
        if self.central.is_some() || self.mdns.is_some() {
            self.mounted.cancelled().await;
        }
        if self.mdns.is_some() {
            let addresses = self.assembly.config.mdns.listen.iter().map(SocketAddr::ip);
            self.assembly.dependencies.exchange.set_notify_sources(addresses.collect());
        }
        self.assembly.worker().await?;
        condition.set_healthy();
        Ok(())
    }

    async fn producer(&self) -> Result<(), StartError> {
        let Some(condition) = &self.producer else { return Ok(()) };
        self.assembly.producer(condition).await?;
        condition.set_healthy();
        Ok(())
    }

    async fn api(&self, front_end: Option<Arc<Api>>) -> Result<(), StartError> {
        let Some((condition, front_end)) = self.api.as_ref().zip(front_end) else { return Ok(()) };
        let heartbeat = self.assembly.api(&front_end).await?;
        condition.set_healthy();
        self.assembly.central_reachable.cancelled().await;
        self.assembly.start_heartbeat(heartbeat);
        Ok(())
    }

    /// Without a producer, nothing else opens the coordinator that the services' leases need.
    async fn coordinator_client(&self) -> Result<(), StartError> {
        if self.producer.is_none() && self.assembly.config.coordinator.kind == CoordinatorKind::Raft {
            self.assembly.await_coordinator().await?;
        }
        Ok(())
    }
}
