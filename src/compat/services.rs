//! The released constructors of the services other than central. Each takes a part of the settings, and calls the
//! service's `from_settings` with defaults for the rest.

use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, Member};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::actors::central::ZoneWork;
use crate::actors::central::api::Central;
use crate::actors::mdns::MdnsService;
use crate::actors::mdns::api::Mdns;
use crate::actors::producer::{Peers, ProducerService, Running};
use crate::actors::sink::{Planner, SinkService};
use crate::actors::worker::api::Worker;
use crate::actors::worker::backends::Backends;
use crate::actors::worker::{WorkerDependencies, WorkerService};
use crate::clock::Clock;
use crate::config::{
    AuthConfig, Config, KeystoneConfig, KeystoneOptions, MdnsConfig, NotificationsConfig, ProducerConfig,
    RecoveryConfig, Settings, SinkConfig, WorkerConfig,
};
use crate::dns::client::{Exchange, Transfers};
use crate::domain::ids::InstanceId;
use crate::domain::pool::visibility::ALL_POOLS;
use crate::http::{Api, ApiDependencies, ApiSettings, Authentication, HealthCheck};
use crate::remote::http::TrustError;
use crate::remote::keystone::Keystone;
use crate::remote::neutron::Neutron;
use crate::remote::policy::PolicyEnforcer;
use crate::store::Store;
use crate::telemetry::Telemetry;
use crate::transport::ServiceRef;

/// Dependencies and settings of a worker that is given a database instead of asking central.
#[derive(Debug)]
pub struct WorkerParts {
    /// The worker's instance id on the transport.
    pub instance: InstanceId,
    /// The database.
    pub store: Store,
    /// Source of wall-clock time.
    pub clock: Clock,
    /// The `[worker]` settings.
    pub config: WorkerConfig,
    /// Retry intervals for lagging zones.
    pub recovery: RecoveryConfig,
    /// DNS client for queries and NOTIFY messages.
    pub exchange: Arc<dyn Exchange>,
    /// Zone transfer client for the masters of secondary zones.
    pub transfers: Arc<dyn Transfers>,
    /// Notification settings and this host's name, for events about secondary zones.
    pub notifications: (NotificationsConfig, String),
    /// Drivers for pool targets.
    pub backends: Backends,
    /// Receives propagation reports.
    pub central: ServiceRef<Central>,
    /// Is notified of each published version.
    pub mdns: ServiceRef<Mdns>,
    /// Used to forward a zone to the worker that has claimed it.
    pub workers: ServiceRef<Worker>,
}

impl WorkerService {
    /// Creates an idle worker that runs central's handlers for workers itself, on `parts.store`.
    #[doc(hidden)]
    #[must_use]
    #[expect(clippy::expect_used, reason = "only a CA file can fail, and the default settings name none")]
    pub fn new(parts: WorkerParts) -> Self {
        let mut settings = Settings::default();
        settings.config.worker = parts.config;
        settings.config.producer.recovery = parts.recovery;
        (settings.config.notifications, settings.config.node.host) = parts.notifications;
        let dependencies = WorkerDependencies {
            instance: parts.instance,
            clock: parts.clock,
            exchange: parts.exchange,
            transfers: parts.transfers,
            backends: parts.backends,
            work: ZoneWork::from_settings(&settings, parts.store, parts.clock, None).into_service(),
            central: parts.central,
            mdns: parts.mdns,
            workers: parts.workers,
            telemetry: Telemetry::default(),
            publishing: crate::actors::worker::PublishingSwitch::default(),
        };
        Self::from_settings(&settings, dependencies).expect("the default settings name no CA file")
    }
}

impl ProducerService {
    /// Joins the producer group as `me` and runs the enabled tasks until `stop` is cancelled.
    #[doc(hidden)]
    #[must_use]
    pub fn start(
        coordinator: Arc<dyn Coordinator>,
        me: Member,
        peers: &Peers,
        config: &ProducerConfig,
        stop: &CancellationToken,
        runtime: &Handle,
    ) -> Running {
        // The heartbeat interval is unknown here. With zero, it does not raise the thresholds of `config`.
        let config =
            Config { producer: config.clone(), heartbeat_interval: Duration::ZERO, ..Config::default() };
        Self::from_settings(&config.into(), coordinator, me, peers, None, stop, runtime)
    }
}

impl MdnsService {
    /// Creates a name server, which is empty until [`Self::load`]. NOTIFY messages for secondary zones are forwarded to
    /// `worker`, if given. `config` does not name the default pool, so unsigned requests see every pool.
    #[doc(hidden)]
    #[must_use]
    pub fn new(store: Store, clock: Clock, config: MdnsConfig, worker: Option<ServiceRef<Worker>>) -> Self {
        let mut settings = Settings::from(Config { mdns: config, ..Config::default() });
        settings.mdns_options.pools = Some(vec![ALL_POOLS.to_owned()]);
        Self::from_settings(&settings, store, clock, worker, None)
    }
}

impl SinkService {
    /// Creates a sink that runs the handlers of `planner`.
    #[doc(hidden)]
    #[must_use]
    pub fn new(planner: Planner, config: &SinkConfig, central: ServiceRef<Central>, clock: Clock) -> Self {
        Self::from_settings(
            &Settings { sink: config.clone(), ..Settings::default() },
            planner,
            central,
            clock,
        )
    }
}

impl Api {
    /// Creates an API that forwards requests to `central`. It has no console, metrics or PowerDNS API.
    #[must_use]
    pub fn new(
        central: ServiceRef<Central>,
        policy: impl Into<PolicyEnforcer>,
        auth: Authentication,
        neutron: Neutron,
        settings: ApiSettings,
        health: HealthCheck,
    ) -> Arc<Self> {
        let mut whole = Settings::default();
        whole.config.api.rate_limit = settings.rate_limit;
        whole.config.api.rate_burst = settings.rate_burst;
        // The API must not name the default address of a name server that may not exist.
        whole.config.mdns.listen.clear();
        let dependencies = ApiDependencies {
            central,
            producer: None,
            mdns: None,
            policy: policy.into(),
            auth,
            oidc: None,
            neutron,
            health,
            telemetry: Telemetry::default(),
        };
        let mut api = Self::from_settings(&whole, dependencies);
        api.settings = settings;
        // The caller has chosen `auth`, which counts as a written strategy.
        api.serves_only_local_clients = false;
        Arc::new(api)
    }
}

impl Authentication {
    /// Authenticates with Keystone tokens. Requests to Keystone run on `runtime`.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub fn keystone(config: &AuthConfig, clock: Clock, runtime: Handle) -> Result<Self, TrustError> {
        Self::keystone_with(config, &KeystoneOptions::default(), clock, runtime)
    }
}

impl Keystone {
    /// Creates a client without contacting Keystone.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub fn new(config: KeystoneConfig, clock: Clock) -> Result<Self, TrustError> {
        Self::with_options(config, KeystoneOptions::default(), clock)
    }
}
