//! A running test deployment and its simulated environment.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use ordain_config::files::pool_file::PoolSpec;
use ordain_config::{DatabaseUrl, HandlerConfig, TransportKind};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::{Clock, Hand};
use ordain_store::Store;

use super::client::ApiClient;
use super::cluster::{Cluster, Ending, Environment};
use super::foreign_zones::{FOREIGN_ZONES, has_foreign_zones};
use super::host::Host;
use super::masters::FakeMaster;
use super::net::{MDNS_HOST, WorldNet};
use super::resolver::FakeResolver;
use super::spec::DEFAULT_START_TIME;
use super::waits::Wait;
use super::{Failure, Spec, held, idle, real_time, wire};
use crate::actors::central::api::Central;
use crate::actors::central::api::zones::GetZone;
use crate::actors::central::pools::apply::{self, Options};
use crate::actors::sink::Handlers;
use crate::actors::sink::api::{Inject, Report, Sink};
use crate::actors::worker::backends::Backends;
use crate::deployment::{
    Dependencies, Deployment, ServiceName, Services, SinkOptions, StartError, fake_pool, kept_ports,
    open_store,
};
use crate::dns::fake_server::FakeServer;
use crate::dns::fake_server::socket::Sockets;
use crate::http::LocalApi;
use crate::transport::{Cx, Faked, FaultCode, Service, ServiceRef, TransportExt as _};

/// Timeout of the world's own calls to a service.
const CALL_TIMEOUT: Duration = Duration::from_secs(300);
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);

/// A running deployment with fake name servers and an in-process API client.
///
/// ```
/// use ordain::testing::{RecordType, Spec, Status, World, run};
///
/// run(async {
///     let world = World::start(Spec::all_in_one()).await?;
///     let zone = world.api().create_zone("example.org.").await?;
///     world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
///     world.await_zone(&zone.id, Status::Active).await?;
///     assert_eq!(world.lookup("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
///     Ok(())
/// });
/// ```
///
/// A `World` and its errors are not `Send`. Under `#[tokio::test]`, prefer a [`SharedWorld`](super::SharedWorld).
#[derive(Debug)]
pub struct World {
    pub(super) spec: Spec,
    time: Time,
    pub(super) net: WorldNet,
    store: Store,
    deployment: Deployment,
    pub(super) api: ApiClient,
    pub(super) worker: Option<Faked>,
    pub(super) cluster: Option<Cluster>,
    /// The last field, so that it outlives what runs on it.
    pub(super) host: Host,
}

/// The wall clock. It follows tokio's clock, or is advanced manually through `hand`.
#[derive(Debug)]
struct Time {
    clock: Clock,
    hand: Option<Hand>,
    /// Set if an advance may suspend idle polls.
    changes: Option<idle::Changes>,
}

impl World {
    /// Starts a world. Unless it is in [real time](Spec::real_time), this must be called inside [`super::run`],
    /// [`super::Wire::run`] or another actix system.
    ///
    /// # Errors
    /// If start-up fails, the database has zones that no world has made, or the clock is paused in a world that has
    /// real time, a broker or PostgreSQL.
    pub async fn start(mut spec: Spec) -> Result<Self, Failure> {
        real_time::raise_file_limit();
        let in_real_time = is_in_real_time(&spec);
        if in_real_time {
            wire::check_time()?;
        }
        if spec.settings.transport.kind == TransportKind::Amqp {
            spec.settings.transport.amqp.exchange_prefix = format!("world-{}", uuid::Uuid::new_v4().simple());
            Box::pin(wire::await_broker(&spec.settings.transport.amqp)).await?;
        }
        let host = if spec.real_time { Host::thread().await? } else { Host::current()? };
        if spec.real_time {
            real_time::listen_on_loopback(&mut spec);
        }
        let config = spec.settings.clone();
        let store = host.run(move || async move {
            let store = open_store(&config).await?;
            if has_foreign_zones(&store).await? {
                return Ok(None);
            }
            // An API-only deployment does not migrate the database, but the pool is written to it below.
            store.migrate().await?;
            Ok::<_, StartError>(Some(store))
        });
        let (store, changes) = idle::watch_store(&spec, store.await??.ok_or(FOREIGN_ZONES)?);
        if spec.real_time && spec.beginning == DEFAULT_START_TIME {
            spec.beginning = Clock::system().now();
        }
        let time = if in_real_time && spec.held {
            let (clock, hand) = Clock::by_hand(spec.beginning);
            Time { clock, hand: Some(hand), changes }
        } else {
            Time { clock: Clock::following_tokio(spec.beginning), hand: None, changes }
        };
        if spec.settings.pools_file.is_some() {
            // The file is applied at every start, over this pool.
            apply::apply(&store, time.clock, &[pool(&spec)?], Options::default()).await?;
        }
        let net = WorldNet::default();
        if spec.real_time {
            for number in 1..=spec.nameservers {
                let server = net.fakes.server(&nameserver_at(number));
                let listen = move || async move {
                    Sockets::bind(Ipv4Addr::LOCALHOST.into()).await.map(|sockets| sockets.serve(server))
                };
                host.run(listen).await??;
            }
        }
        Box::pin(Self::begin(spec, time, net, store, host, None)).await
    }

    /// Simulates a crash and restart. The database and the name servers keep their state.
    ///
    /// # Errors
    /// If the restart fails.
    pub async fn crash(self) -> Result<Self, Failure> {
        self.crash_for(Duration::ZERO).await
    }

    /// Like [`Self::crash`], with the services down for `outage`. On the paused clock, that skips even days at once.
    ///
    /// # Errors
    /// If the restart fails.
    pub async fn crash_for(self, outage: Duration) -> Result<Self, Failure> {
        let Self { spec, time, net, store, deployment, worker, cluster, host, .. } = self;
        kill((deployment, worker), cluster.as_ref(), &net, &host).await;
        if !outage.is_zero() {
            net.controls.ports.reserve(&spec.settings).await;
            tokio::time::sleep(outage).await;
        }
        Box::pin(Self::begin(spec, time, net, store, host, cluster)).await
    }

    /// Restarts the services with the data of [`Self::save_seed`]. That also removes the faults and the recorded
    /// requests, releases publishing, and takes back later calls of [`Self::skip_time`]. Fake name servers get their saved zones, and
    /// behave normally without lag. Fake masters and the fake resolver keep their state.
    ///
    /// # Errors
    /// If no seed is saved, or the restart fails.
    pub async fn reset(self) -> Result<Self, Failure> {
        let Self { spec, time, net, store, deployment, worker, cluster, host, .. } = self;
        kill((deployment, worker), cluster.as_ref(), &net, &host).await;
        let store = net.controls.reset(&spec.settings, &store, &std::env::temp_dir()).await?;
        net.fakes.reset();
        let (store, changes) = idle::watch_store(&spec, store);
        let world = Box::pin(Self::begin(spec, Time { changes, ..time }, net, store, host, cluster)).await?;
        if !world.spec.held {
            world.net.controls.publish_seed(&world.store).await;
        }
        Ok(world)
    }

    /// Like [`Self::crash`], on a machine whose wall clock shows `now`, which may be in the past.
    ///
    /// # Errors
    /// If the restart fails.
    pub async fn crash_and_set_clock(self, now: Timestamp) -> Result<Self, Failure> {
        self.net.controls.shift.clear();
        let changes = self.time.changes.clone();
        let time = match self.time.hand {
            Some(_) => {
                let (clock, hand) = Clock::by_hand(now);
                Time { clock, hand: Some(hand), changes }
            }
            None => Time { clock: Clock::following_tokio(now), hand: None, changes },
        };
        Self { time, ..self }.crash().await
    }

    /// Restarts the services with a sink that runs the handlers in `enabled`, whose zones exist by now. The sink gets
    /// its notifications from [`Self::inject`], never from a broker.
    ///
    /// # Errors
    /// If an enabled handler is not in `handlers`, or the restart fails.
    pub async fn with_sink(self, handlers: Handlers, enabled: Vec<HandlerConfig>) -> Result<Self, Failure> {
        let Self { mut spec, time, net, store, deployment, worker, cluster, host, .. } = self;
        deployment.drain().await;
        if let Some(cluster) = &cluster {
            cluster.end_all(Ending::Stop, &host).await;
        }
        if let Some(worker) = worker {
            worker.leave().await;
        }
        spec.settings.sink.handlers = enabled;
        spec.sink = Some(handlers);
        Box::pin(Self::begin(spec, time, net, store, host, cluster)).await
    }

    /// Gives the sink a notification, with or without the envelope, and returns once central has committed its changes.
    ///
    /// # Errors
    /// If the world has no sink, or central is unavailable. A rejected notification is not an error: see
    /// [`Report::problems`].
    pub async fn inject(&self, notification: &serde_json::Value) -> Result<Report, Failure> {
        let message = Inject { body: notification.to_string() };
        Ok(self.service::<Sink>().call(&Cx::system(CALL_TIMEOUT), message).await?)
    }

    /// Callers box this future. In a debug build, a test with a few unboxed restarts overflows its stack.
    async fn begin(
        mut spec: Spec,
        time: Time,
        net: WorldNet,
        store: Store,
        host: Host,
        mut cluster: Option<Cluster>,
    ) -> Result<Self, Failure> {
        let clock = time.clock.shifted(net.controls.shift);
        let dependencies = Dependencies {
            clock,
            exchange: Arc::new(net.clone()),
            transfers: Arc::new(net.clone()),
            backends: Backends::standard(clock)
                .with_fake_net(net.fakes.clone())
                .with_custom_of(&spec.backends),
            coordinator: None,
            store: Some(store.clone()),
            transport: None,
        };
        let for_cluster = spec.is_cluster.then(|| dependencies.clone());
        let mut services = Services::of(spec.own_services()).with_controls(net.controls.clone());
        if let Some(handlers) = spec.sink.clone() {
            services = services.with_sink(SinkOptions { handlers, listen: false });
        }
        net.controls.ports.reserve(&spec.settings).await;
        let settings = spec.settings.clone();
        let launch = move || async move { Deployment::launch_with(settings, &services, dependencies).await };
        let mut deployment = host.run(launch).await??;
        host.set_http_servers(deployment.http_servers());
        if let Some(dependencies) = for_cluster {
            let environment =
                Environment { dependencies, net: net.clone(), transport: deployment.transport() };
            cluster = Some(Box::pin(Cluster::start(cluster, &spec, environment, &host)).await?);
            // The first heartbeat of this api came before any central, and the next is an interval away.
            deployment.health().condition(ServiceName::Central.as_str()).set_healthy();
        }
        deployment.ready().await?;
        kept_ports::keep_ports(&mut spec.settings, &deployment);
        if cluster.is_none() {
            net.own.put(deployment.responder());
        }
        if spec.settings.pools_file.is_none() {
            apply::apply(&store, clock, &[pool(&spec)?], Options::default()).await?;
        }
        let api = deployment.api().ok_or("a world requires the API service")?;
        let mut api = ApiClient::new(LocalApi::start(api).await);
        if let Some(own) = &spec.token {
            api = api.signed_in(own);
        }
        let transport = deployment.transport();
        let mount = move || async move { held::worker(&*transport).await };
        let worker = if spec.held { Some(host.run(mount).await??) } else { None };
        let world = Self { spec, time, net, store, deployment, api, worker, cluster, host };
        let has_broker = world.spec.settings.transport.kind == TransportKind::Amqp;
        if has_broker && world.spec.services.contains(&ServiceName::Central) {
            Wait::default_for(&world.spec)
                .until("the services to find each other", async || world.is_answering().await)
                .await?;
        }
        Ok(world)
    }

    /// Whether central answers. This bypasses the API, which may demand a token that the world does not have yet.
    async fn is_answering(&self) -> Result<bool, Failure> {
        let request = GetZone { id: ZoneId::random() };
        let reply = self.service::<Central>().call(&Cx::system(PROBE_TIMEOUT), request).await;
        Ok(reply.is_err_and(|fault| fault.code == FaultCode::NotFound))
    }

    /// Returns an API client that acts as an admin of the project `noauth-project`.
    #[must_use]
    pub const fn api(&self) -> &ApiClient {
        &self.api
    }

    /// The running deployment.
    pub const fn deployment(&self) -> &Deployment {
        &self.deployment
    }

    /// The database.
    #[must_use]
    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// The world's wall clock.
    #[must_use]
    pub const fn clock(&self) -> Clock {
        self.time.clock.shifted(self.net.controls.shift)
    }

    /// Returns a reference for sending RPCs directly to a service.
    #[must_use]
    pub fn service<S: Service>(&self) -> ServiceRef<S> {
        self.deployment.transport().service_ref()
    }

    /// Returns a fake name server. Numbers start at 1.
    ///
    /// # Panics
    /// If the world has no such server. [`Self::try_nameserver`] returns that as an error.
    #[must_use]
    #[track_caller]
    #[expect(clippy::panic, reason = "a panic fails the test")]
    pub fn nameserver(&self, number: usize) -> FakeServer {
        match self.try_nameserver(number) {
            Ok(server) => server,
            Err(failure) => panic!("{failure}"),
        }
    }

    /// Like [`Self::nameserver`].
    ///
    /// # Errors
    /// Unless `number` is from 1 to the count of [`Spec::nameservers`].
    pub fn try_nameserver(&self, number: usize) -> Result<FakeServer, Failure> {
        let count = self.spec.nameservers;
        if !(1..=count).contains(&number) {
            let known = format!("Spec::nameservers gave this world {count}, and numbers start at 1");
            return Err(format!("there is no fake name server {number}: {known}").into());
        }
        Ok(self.net.fakes.server(&nameserver_at(number)))
    }

    /// Returns the fake resolver that [`Spec::with_aliases`] configures.
    #[must_use]
    pub const fn resolver(&self) -> &FakeResolver {
        &self.net.resolver
    }

    /// Returns the fake master at `host` or `host:port`, creating it on first use.
    ///
    /// # Errors
    /// If the address is invalid.
    pub fn master(&self, master_address: &str) -> Result<FakeMaster, Failure> {
        Ok(self.net.masters.at(&HostPort::parse_master(master_address)?))
    }

    /// Advances time and runs all timers that become due. In a held world in real time, only the wall clock advances.
    ///
    /// # Panics
    /// In real time or over a broker, unless the world is held. Use [`Self::until`] or [`Self::skip_time`] instead.
    #[expect(clippy::panic, reason = "a panic fails the test")]
    pub async fn advance(&self, time: Duration) {
        match self.time.hand {
            Some(hand) => hand.advance(time),
            None if is_in_real_time(&self.spec) => {
                panic!("cannot advance real time; wait for a condition instead")
            }
            None => idle::advance(self, self.time.changes.clone(), time).await,
        }
    }

    /// Shuts the deployment down gracefully.
    pub async fn drain(self) {
        self.deployment.drain().await;
        if let Some(cluster) = &self.cluster {
            cluster.end_all(Ending::Stop, &self.host).await;
        }
        if let Some(worker) = self.worker {
            worker.leave().await;
        }
    }
}

async fn kill(services: (Deployment, Option<Faked>), cluster: Option<&Cluster>, net: &WorldNet, host: &Host) {
    net.own.put(None);
    host.close_http_servers().await;
    drop(services);
    if let Some(cluster) = cluster {
        cluster.end_all(Ending::Kill, host).await;
    }
}

pub(super) fn is_in_real_time(spec: &Spec) -> bool {
    spec.real_time
        || spec.settings.transport.kind == TransportKind::Amqp
        || matches!(spec.settings.database.url, DatabaseUrl::Postgres(_))
}

pub fn nameserver_at(number: usize) -> HostPort {
    HostPort::new(format!("ns{number}.world"), HostPort::DNS)
}

/// Builds the default pool for `spec`.
pub fn pool(spec: &Spec) -> Result<PoolSpec, Failure> {
    let servers: Vec<HostPort> = match spec.nameservers {
        0 => vec![HostPort::new(MDNS_HOST, HostPort::DNS)],
        count => (1..=count).map(nameserver_at).collect(),
    };
    let driver = if spec.nameservers == 0 { "native" } else { "fake" };
    let mut names = spec.ns_records.clone();
    if names.is_empty() {
        names = (1..=servers.len()).map(|number| format!("ns{number}.world.test.")).collect();
    }
    let names = names.iter().map(|name| Name::parse(name)).collect::<Result<_, _>>()?;
    Ok(fake_pool::spec(&spec.settings, driver, &servers, &HostPort::new(MDNS_HOST, HostPort::DNS), names))
}
