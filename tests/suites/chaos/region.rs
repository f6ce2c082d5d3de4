//! A simulated region: several processes that share a database, a transport, a coordinator and name servers.
//!
//! Each process is an unmodified deployment and interacts with the others only through its injected dependencies.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actix_web::http::Method;
use coordinator::{Client, Replica, Solo};
use ordain::actors::worker::backends::Backends;
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::internal::actors::central::pools::apply::{self, Options};
use ordain::internal::dns::fake_server::{FakeNet, FakeServer};
use ordain::internal::dns::server::Responder;
use ordain::internal::http::LocalApi;
use ordain::internal::testing::client::ApiClient;
use ordain::internal::testing::liveness::{CoordinatorLink, Liveness, ProcessExchange};
use ordain::internal::testing::net::{MdnsHandle, WorldNet};
use ordain::internal::testing::world::{nameserver_at, pool};
use ordain::testing::{Failure, FakeResolver, Spec};
use ordain::transport::{Chaos, ChaosPlan, InProcess};
use ordain_config::files::pool_file::CatalogSpec;
use ordain_config::{DatabaseUrl, PostgresUrl, Settings, TaskName};
use ordain_domain::dns::name::Name;
use ordain_domain::service::instances::conditions::DEPLOYMENT;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::{Store, backup_sqlite};
use parking_lot::Mutex;
use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::catalog_consumer::{self, CATALOG};
use super::commit_oracle::{CommitOracle, Writer};
use super::database::{Database, DbFaults, run_sync};
use super::database_server::{self, DatabaseServer, Route};
use super::foreign_zone::{self, ForeignZone};
use super::layout::{Layout, host_settings, shorten_timeouts};
use super::links::{Network, TransportLink};
use super::mutants::{Mutant, Repair};
use super::schedule_rng::ScheduleRng;
use super::servers::{CheckedSource, ProcessBackend};
use super::trace::Trace;

/// Number of name servers in the pool. A change must reach all of them.
pub(super) const SERVERS: usize = 2;
pub(super) const AUDIT_INTERVAL: Duration = Duration::from_secs(20);
/// Maximum clock skew of a process, in milliseconds.
const MAX_SKEW_MS: u64 = 1500;
/// Time allowed for a process to start when no fault is active.
const START_TIMEOUT: Duration = Duration::from_secs(60);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(70);

pub(super) struct Region {
    pub(super) trace: Arc<Trace>,
    pub(super) primary: Arc<DatabaseServer>,
    pub(super) standby: Arc<DatabaseServer>,
    /// The database of a second deployment.
    pub(super) copy: Arc<DatabaseServer>,
    /// A database without a schema.
    pub(super) empty: Arc<DatabaseServer>,
    /// Has the state folder of each node.
    pub(super) folder: TempDir,
    pub(super) foreign: Arc<ForeignZone>,
    pub(super) layout: Layout,
    pub(super) nodes: Vec<Node>,
    pub(super) network: Arc<Network>,
    pub(super) without: Option<Repair>,
    /// Whether each name server ignores changes of the catalog. Empty if the pool has none.
    pub(super) ignores_catalog: Vec<Rc<Cell<bool>>>,
    /// The present address of each target of an alias.
    pub(super) targets: RefCell<BTreeMap<&'static str, String>>,
    /// A standby has been promoted, and the old primary still takes writes.
    pub(super) has_two_primaries: Cell<bool>,
    pub(super) has_lost_ledgers: Cell<bool>,
    /// When a process with a worker was last killed or stopped.
    pub(super) worker_died_at: Cell<Option<Instant>>,
    pub(super) net: WorldNet,
    pub(super) log: Arc<dyn Replica>,
    _solo: Solo,
    pub(super) config: Settings,
    rng: RefCell<ScheduleRng>,
}

/// A host that runs one process at a time. Its fault settings survive restarts.
pub(super) struct Node {
    pub(super) name: String,
    pub(super) services: Vec<ServiceName>,
    pub(super) route: Route,
    /// Faults applied to outgoing messages.
    plan: Cell<ChaosPlan>,
    pub(super) db_faults: Arc<Mutex<DbFaults>>,
    /// True while the node is partitioned from the coordinator.
    pub(super) cut: Arc<AtomicBool>,
    /// Carries its messages in the layout without a broker.
    own_transport: RefCell<InProcess>,
    skew: Duration,
    /// The seconds by which the clock of its next process is ahead, beyond the skew.
    pub(super) clock_error: Cell<i64>,
    /// The name server of a process that is not ready yet.
    pub(super) early_responder: RefCell<Option<Arc<Responder>>>,
    running: RefCell<Option<Process>>,
    up: watch::Sender<bool>,
}

struct Process {
    life: Liveness,
    writer: Arc<Writer>,
    chaos: Arc<Chaos>,
    deployment: Option<Deployment>,
    api: Option<ApiClient>,
}

impl Region {
    /// Builds a region without starting any process.
    pub(super) async fn build(
        trace: &Arc<Trace>,
        layout: Layout,
        mutant: Option<Mutant>,
        without: Option<Repair>,
        rng: &mut ScheduleRng,
    ) -> Result<Rc<Self>, Failure> {
        let database = |timeline| DatabaseServer::start(CommitOracle::new(trace, mutant), timeline);
        let (primary, standby, copy) = (database(1).await?, database(2).await?, database(1).await?);
        let spec = Spec::all_in_one().nameservers(SERVERS);
        let mut config = spec.settings.clone();
        config.producer.audit.interval =
            if without == Some(Repair::Audit) { Duration::ZERO } else { AUDIT_INTERVAL };
        config.database.url = DatabaseUrl::Postgres(PostgresUrl::new(database_server::URL.to_owned()));
        let consumers = if rng.percent(30) { SERVERS } else { 0 };
        config.central.quotas.zones = -1;
        shorten_timeouts(&mut config);
        super::aliases::configure(&mut config.alias);
        super::signed_zone::configure(&mut config.dnssec);
        if mutant == Some(Mutant::NoRecovery) {
            config.producer.enabled_tasks.retain(|task| *task != TaskName::Recovery);
        }
        let own = MdnsHandle::default();
        let foreign = Arc::new(ForeignZone::new(consumers == 0)?);
        let fakes = FakeNet::new(Arc::new(CheckedSource::new(&own, &foreign, trace, mutant)));
        let solo = Solo::ephemeral();
        let region = Self {
            trace: Arc::clone(trace),
            network: Arc::new(Network::new(trace, &primary.oracle, without)),
            without,
            ignores_catalog: (0..consumers).map(|_| Rc::default()).collect(),
            targets: RefCell::default(),
            has_two_primaries: Cell::default(),
            has_lost_ledgers: Cell::default(),
            worker_died_at: Cell::default(),
            layout,
            nodes: nodes(layout, rng, &primary),
            primary,
            standby,
            copy,
            empty: database(1).await?,
            folder: tempfile::tempdir()?,
            foreign,
            net: WorldNet::new(own, fakes),
            log: solo.replica(),
            _solo: solo,
            config,
            rng: RefCell::new(rng.fork()),
        };
        let mut pool = pool(&spec)?;
        for (at, ignores) in region.ignores_catalog.iter().enumerate() {
            let fqdn = Name::parse(CATALOG)?;
            actix_rt::spawn(catalog_consumer::follow(
                region.server(at + 1),
                fqdn.clone(),
                Rc::clone(ignores),
            ));
            pool.catalog_zone =
                Some(CatalogSpec { fqdn, refresh: None, tsig_key: None, tsig_algorithm: None });
        }
        let store = region.operator_store();
        store.migrate().await?;
        backup_sqlite(&region.primary.file, &region.blank_file())?;
        apply::apply(&store, region.clock(Duration::ZERO), &[pool], Options::default()).await?;
        Ok(Rc::new(region))
    }

    /// A SQLite file with the schema and nothing else.
    pub(super) fn blank_file(&self) -> PathBuf {
        self.folder.path().join("blank.db")
    }

    pub(super) fn store_on(&self, server: &Arc<DatabaseServer>, user: &str, life: &Liveness) -> Store {
        let route = Arc::new(Mutex::new(Arc::clone(server)));
        Store::new(self.database(
            &route,
            life,
            &Writer::new(user, self.clock(Duration::ZERO)),
            &Arc::default(),
        ))
    }

    pub(super) fn clock(&self, skew: Duration) -> Clock {
        const START_TIME: Timestamp = Timestamp::from_micros(1_767_225_600_000_000);
        Clock::following_tokio(START_TIME.plus(self.trace.elapsed()).plus(skew))
    }

    fn database(
        &self,
        route: &Route,
        life: &Liveness,
        writer: &Arc<Writer>,
        db_faults: &Arc<Mutex<DbFaults>>,
    ) -> Database {
        let rng = self.rng.borrow_mut().fork();
        Database::new(route, life, writer, db_faults, rng)
    }

    /// Starts the node's process in the background, unless it is already running.
    pub(super) fn start(self: &Rc<Self>, at: usize) {
        let Some(node) = self.nodes.get(at) else { return };
        if node.running.borrow().is_some() {
            return;
        }
        // A killed process whose task hangs stays mounted, and must not get its successor's messages.
        node.own_transport.replace(InProcess::through_codec());
        let life = Liveness::default();
        let now = self.clock(node.skew).now().micros() + node.clock_error.get() * 1_000_000;
        let writer = Writer::new(&node.name, Clock::following_tokio(Timestamp::from_micros(now)));
        let link = TransportLink {
            network: Arc::clone(&self.network),
            inner: self.transport_of(at),
            life: life.clone(),
            writer: Arc::clone(&writer),
        };
        let chaos = Chaos::over(Arc::new(link), self.rng.borrow_mut().seed(), node.plan.get());
        self.trace.note(format_args!("{} starts", node.name));
        let dependencies = self.dependencies(node, &life, &writer, &chaos);
        *node.running.borrow_mut() =
            Some(Process { life: life.clone(), writer, chaos, deployment: None, api: None });
        let region = Rc::clone(self);
        actix_rt::spawn(async move {
            let started = async {
                let services = Services::of(&region.nodes[at].services);
                let mut settings = region.config.clone();
                settings.coordinator.state_path = Some(region.folder.path().join(&region.nodes[at].name));
                let mut deployment = if region.layout == Layout::Hosts {
                    let settings = host_settings(&settings, &region.nodes[at].name)?;
                    Deployment::launch_with(settings, &services, dependencies).await?
                } else {
                    Deployment::launch_among_peers(settings, &services, dependencies).await?
                };
                super::power_cut::await_ready(&mut deployment, &region.nodes[at]).await?;
                let api = match deployment.api() {
                    Some(api) => Some(ApiClient::new(LocalApi::start(api).await)),
                    None => None,
                };
                Ok::<_, Failure>((deployment, api))
            };
            tokio::select! {
                biased;
                () = life.ended() => {}
                started = started => match started {
                    Ok((deployment, api)) => region.mark_serving(at, deployment, api),
                    Err(error) => region.trace.violation("L0", format_args!("{} failed to start: {error}", region.nodes[at].name)),
                },
            }
        });
    }

    fn dependencies(
        &self,
        node: &Node,
        life: &Liveness,
        writer: &Arc<Writer>,
        chaos: &Arc<Chaos>,
    ) -> Dependencies {
        let coordinator_link =
            CoordinatorLink { inner: Arc::clone(&self.log), life: life.clone(), cut: Arc::clone(&node.cut) };
        let exchange = ProcessExchange { net: self.net.clone(), life: life.clone() };
        let (fakes, backend_life, foreign) =
            (self.net.fakes.clone(), life.clone(), Arc::clone(&self.foreign));
        let is_guarded = self.without != Some(Repair::Ownership);
        let fake = move |target: &ordain_domain::pool::Target| {
            let server = fakes.server(&target.notify_at());
            let guard = foreign_zone::guard(target, is_guarded);
            Ok(Arc::new(ProcessBackend {
                server,
                life: backend_life.clone(),
                foreign: Arc::clone(&foreign),
                guard,
            }) as _)
        };
        let store = || {
            let database = self.database(&node.route, life, writer, &node.db_faults);
            Store::new(database).with_simulated_clock(self.clock(Duration::ZERO))
        };
        Dependencies {
            clock: writer.clock,
            exchange: Arc::new(exchange),
            transfers: Arc::new(self.net.clone()),
            backends: Backends::standard(writer.clock).with("fake", fake),
            coordinator: Some(Arc::new(Client::new(Arc::new(coordinator_link)))),
            store: node.services.iter().any(|service| service.needs_database()).then(store),
            transport: Some(Arc::clone(chaos) as _),
        }
    }

    fn mark_serving(&self, at: usize, deployment: Deployment, api: Option<ApiClient>) {
        let Some(node) = self.nodes.get(at) else { return };
        if let Some(process) = node.running.borrow_mut().as_mut() {
            process.deployment = Some(deployment);
            process.api = api;
        }
        self.trace.note(format_args!("{} is serving", node.name));
        self.put_responder();
        node.up.send_replace(true);
    }

    /// Points the name servers' transfers at any running mdns instance.
    fn put_responder(&self) {
        self.net.own.put(self.responders().pop());
    }

    /// Returns the running mdns instances.
    pub(super) fn responders(&self) -> Vec<Arc<Responder>> {
        (0..self.nodes.len()).filter_map(|at| self.responder_of(at)).collect()
    }

    pub(super) fn responder_of(&self, at: usize) -> Option<Arc<Responder>> {
        self.nodes[at].running.borrow().as_ref()?.deployment.as_ref()?.responder()
    }

    /// Kills the node's process, like `kill -9`.
    pub(super) fn kill(&self, at: usize) {
        let Some(node) = self.nodes.get(at) else { return };
        let Some(process) = node.running.borrow_mut().take() else { return };
        self.trace.note(format_args!("{} is dead", node.name));
        process.life.kill();
        if node.services.contains(&ServiceName::Worker) {
            self.worker_died_at.set(Some(Instant::now()));
        }
        node.up.send_replace(false);
        drop(process);
        self.put_responder();
    }

    /// Stops the node's process gracefully, like SIGTERM.
    pub(super) async fn drain(&self, at: usize) {
        let Some(node) = self.nodes.get(at) else { return };
        let deployment = node.running.borrow_mut().as_mut().and_then(|process| process.deployment.take());
        let Some(deployment) = deployment else { return };
        deployment.drain().await;
        self.kill(at);
    }

    /// Waits until every process is serving.
    pub(super) async fn wait_all_serving(&self) {
        for node in &self.nodes {
            let mut up = node.up.subscribe();
            if timeout(START_TIMEOUT, up.wait_for(|up| *up)).await.is_err() {
                self.trace.violation("L0", format_args!("{} timed out starting", node.name));
            }
        }
    }

    /// Sets the faults for the node's outgoing messages.
    pub(super) fn set_plan(&self, at: usize, plan: ChaosPlan) {
        let Some(node) = self.nodes.get(at) else { return };
        node.plan.set(plan);
        if let Some(process) = node.running.borrow().as_ref() {
            process.chaos.turn(plan);
        }
    }

    /// Clears the node's message faults, unless a later plan has replaced `plan`.
    pub(super) fn clear_plan(&self, at: usize, plan: ChaosPlan) {
        if self.nodes.get(at).is_some_and(|node| node.plan.get() == plan) {
            self.set_plan(at, ChaosPlan::CALM);
        }
    }

    pub(super) fn transport_of(&self, at: usize) -> InProcess {
        match self.layout {
            Layout::Broker => self.network.inner.clone(),
            Layout::Hosts => self.nodes[at].own_transport.borrow().clone(),
        }
    }

    /// True if the node's process is serving, and reaches the coordinator.
    pub(super) fn is_connected(&self, at: usize) -> bool {
        let node = &self.nodes[at];
        let is_serving = node.running.borrow().as_ref().is_some_and(|process| process.deployment.is_some());
        is_serving && !node.cut.load(Ordering::Relaxed)
    }

    /// Returns the API of the node's process.
    pub(super) fn api_of(&self, at: usize) -> Option<ApiClient> {
        self.nodes[at].running.borrow().as_ref()?.api.clone()
    }

    /// Returns the service instances of the node's process.
    pub(super) fn instances(&self, at: usize) -> Vec<ordain_domain::ids::InstanceId> {
        let running = self.nodes.get(at).map(|node| node.running.borrow());
        running.and_then(|r| r.as_ref().map(|p| p.writer.instances.lock().clone())).unwrap_or_default()
    }

    /// Why the node's process holds back or finds that its database differs, if it is serving.
    pub(super) fn holds_back(&self, at: usize) -> Option<String> {
        let running = self.nodes[at].running.borrow();
        let failing = running.as_ref()?.deployment.as_ref()?.health().failing_for(Duration::ZERO);
        failing.into_iter().find_map(|(name, reason)| (name == DEPLOYMENT).then_some(reason))
    }

    /// Returns one of the running APIs and the liveness of its process.
    pub(super) fn api(&self, pick: usize) -> Option<(ApiClient, Liveness)> {
        let apis = self.nodes.iter().filter_map(|node| {
            let running = node.running.borrow();
            let process = running.as_ref()?;
            Some((process.api.clone()?, process.life.clone()))
        });
        let mut apis: Vec<_> = apis.collect();
        if apis.is_empty() { None } else { Some(apis.swap_remove(pick % apis.len())) }
    }

    /// Sends a request to one of the running APIs, and logs it if it is a write. `None` if there is no reply.
    pub(super) async fn call(
        &self,
        who: &str,
        pick: usize,
        method: Method,
        target: &str,
        body: Option<&Value>,
    ) -> Option<Value> {
        let (api, life) = self.api(pick)?;
        let (status, reply) = tokio::select! {
            biased;
            () = life.ended() => return None,
            reply = timeout(REQUEST_TIMEOUT, api.json(method.clone(), target, body)) => reply.ok()?.ok()?,
        };
        if method != Method::GET {
            let shown = body.map_or_else(String::new, Value::to_string);
            self.trace.change(format_args!("{who}: {method} {target} {shown} -> {status}"));
        }
        Some(reply)
    }

    /// Returns a name server. Numbers start at 1.
    pub(super) fn server(&self, number: usize) -> FakeServer {
        self.net.fakes.server(&nameserver_at(number))
    }

    pub(super) const fn resolver(&self) -> &FakeResolver {
        &self.net.resolver
    }

    /// Clears all faults and restarts dead processes.
    pub(super) fn heal(self: &Rc<Self>) {
        self.network.isolate(&[]);
        for at in 0..self.nodes.len() {
            self.set_plan(at, ChaosPlan::CALM);
            *self.nodes[at].db_faults.lock() = DbFaults::CALM;
            self.nodes[at].cut.store(false, Ordering::Relaxed);
            self.start(at);
        }
    }

    /// Kills all processes.
    pub(super) fn end(&self) {
        for at in 0..self.nodes.len() {
            self.kill(at);
        }
        run_sync(async {});
    }
}

fn nodes(layout: Layout, rng: &mut ScheduleRng, primary: &Arc<DatabaseServer>) -> Vec<Node> {
    let services = layout.processes(rng);
    let node = |(name, services): (&str, Vec<ServiceName>)| Node {
        name: name.to_owned(),
        services,
        route: Arc::new(Mutex::new(Arc::clone(primary))),
        plan: Cell::new(ChaosPlan::CALM),
        db_faults: Arc::new(Mutex::new(DbFaults::CALM)),
        cut: Arc::default(),
        own_transport: RefCell::new(InProcess::through_codec()),
        skew: rng.millis(0..=MAX_SKEW_MS),
        clock_error: Cell::default(),
        early_responder: RefCell::default(),
        running: RefCell::default(),
        up: watch::Sender::new(false),
    };
    services.into_iter().map(node).collect()
}
