//! The composition root: wires up the concrete types and defines the start-up and shutdown order.
//!
//! Invariants:
//! - After [`Deployment::launch_with`] a deployment waits for unavailable dependencies in any order and reports them in
//!   its health, until [`Deployment::ready`] returns.
//! - A service opens only what it needs: the API and the producer need no database, and only the producer needs a
//!   coordinator.
//! - There is no global state, so one process can run several deployments.
//! - A service is stopped after its callers.

pub(crate) mod backups;
pub(crate) mod cluster;
mod comparison;
pub(crate) mod connect;
pub(crate) mod controls;
pub(crate) mod deposit;
pub(crate) mod doctor;
pub(crate) mod ephemeral;
mod error;
pub(crate) mod fake_pool;
pub(crate) mod former_defaults;
pub(crate) mod host_setup;
mod http;
mod instances;
pub(crate) mod kept_ports;
pub(crate) mod ledger;
pub(crate) mod mdns_handle;
mod native_pool;
mod notifications;
pub(crate) mod operator;
mod original;
mod peers;
pub(crate) mod policy;
pub(crate) mod pool_history;
pub(crate) mod pools;
mod raft_findings;
pub(crate) mod recovery;
mod served_database;
mod service_list;
pub(crate) mod services;
pub(crate) mod singleton;
mod stale_sessions;
mod startup_retry;
mod state_folder;
pub(crate) mod status;
pub(crate) mod stored_pools;
mod telemetry;
mod token_floor;
pub(crate) mod upgrade;
pub(crate) mod verify;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use coordinator::Coordinator;
use futures::future::BoxFuture;
use ordain_config::files::pool_file::PoolSpec;
use ordain_config::{AuthStrategy, DatabaseUrl, Settings};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Health;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use ordain_store::Store;
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;

pub(crate) use self::connect::open_store;
pub use self::error::StartError;
use self::peers::Peers;
pub use self::pools::read_with as read_pools_with;
pub use self::service_list::{ServiceName, Services};
use self::services::Assembly;
pub use self::services::sink::SinkOptions;
use crate::actors::central::repair::name_servers::NameServers;
use crate::actors::unconfirmed::Unconfirmed;
use crate::actors::worker::backends::Backends;
use crate::dns::client::{Exchange, SocketExchange, Transfers};
use crate::dns::server::Responder;
use crate::http::Api;
use crate::transport::Transport;

/// How long [`Deployment::launch_with`] waits for readiness before it opens the API listener anyway.
const API_LISTEN_DELAY: Duration = Duration::from_secs(2);

/// External dependencies of a deployment, which tests can replace.
#[derive(Debug, Clone)]
pub struct Dependencies {
    /// Source of wall-clock time.
    pub clock: Clock,
    /// DNS client for queries and NOTIFY messages to name servers.
    pub exchange: Arc<dyn Exchange>,
    /// Zone transfer client for the masters of secondary zones.
    pub transfers: Arc<dyn Transfers>,
    /// Drivers for pool targets.
    pub backends: Backends,
    /// Replaces the configured coordinator, if set.
    pub coordinator: Option<Arc<dyn Coordinator>>,
    /// Replaces the configured database, if set.
    pub store: Option<Store>,
    /// Replaces the configured transport, if set.
    pub transport: Option<Arc<dyn Transport>>,
}

impl Dependencies {
    /// Returns the production dependencies: the system clock, real sockets and the built-in drivers.
    #[must_use]
    pub fn real() -> Self {
        let clock = Clock::system();
        let exchange = Arc::new(SocketExchange::default());
        Self {
            clock,
            exchange: Arc::clone(&exchange) as _,
            transfers: exchange,
            backends: Backends::standard(clock),
            coordinator: None,
            store: None,
            transport: None,
        }
    }

    fn name_servers(&self, settings: &Settings, store: &Store, unconfirmed: Unconfirmed) -> Arc<NameServers> {
        let Self { clock, exchange, transfers, .. } = self;
        NameServers::new(
            settings,
            store.clone(),
            *clock,
            Arc::clone(exchange),
            Arc::clone(transfers),
            unconfirmed,
        )
    }
}

/// The services of one process, running or waiting for their dependencies.
#[derive(Debug)]
#[must_use = "dropping it stops the services without draining them"]
pub struct Deployment {
    assembly: Arc<Assembly>,
    starting: Option<AbortOnDropHandle<Result<(), StartError>>>,
    api: Option<Arc<Api>>,
    api_addresses: Vec<SocketAddr>,
    pub(crate) health_addresses: Vec<SocketAddr>,
}

impl Deployment {
    /// Starts `services` and waits for unavailable dependencies in the background. Meanwhile the API listens, rejects
    /// requests it cannot serve and reports what is unavailable. Must be called inside an actix system.
    ///
    /// # Errors
    /// Local problems that a retry cannot fix, such as an invalid file or an address that cannot be bound.
    pub async fn launch_with(
        config: Settings,
        services: &Services,
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        Self::launch_boxed(config, services, dependencies, None).await
    }

    /// Like [`Self::launch_with`], for a process that shares the transport of its `dependencies` with others, as it
    /// would a broker.
    #[cfg(feature = "testing")]
    pub async fn launch_among_peers(
        config: Settings,
        services: &Services,
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        let peers = dependencies.transport.clone().map(|transport| Peers { transport, broker: None });
        Self::launch_boxed(config, services, dependencies, peers).await
    }

    /// An optimised build compiles the body of an `async fn` again in each crate that awaits it. This function keeps
    /// the whole server from being compiled a second time in the binary, and in every user of the library.
    #[inline(never)]
    fn launch_boxed(
        config: Settings,
        services: &Services,
        dependencies: Dependencies,
        peers: Option<Peers>,
    ) -> BoxFuture<'_, Result<Self, StartError>> {
        Box::pin(Self::assemble(config, services, dependencies, peers))
    }

    async fn assemble(
        config: Settings,
        services: &Services,
        dependencies: Dependencies,
        peers: Option<Peers>,
    ) -> Result<Self, StartError> {
        let sink = services.sink.clone();
        let controls = services.controls.clone();
        let services = &services.names;
        let mut config = config;
        if !services.iter().any(|service| service.needs_database()) {
            config.database = Settings::default().database;
        }
        check_files_with(&config, &dependencies.backends)?;
        log_policy_warnings(&config)?;
        let access = open_api_warning(&config).filter(|_| services.contains(&ServiceName::Api));
        for warning in access.into_iter().chain(former_defaults::of_configuration(&config, Some(services))) {
            tracing::warn!("{warning}");
        }
        http::check_addresses_free(&config.health.listen)?;
        let health = Health::new();
        let (telemetry, export) = telemetry::create(&config, dependencies.clock)?;
        let transport = match &dependencies.transport {
            Some(transport) => (Arc::clone(transport), peers),
            None => connect::open_transport(&config, &health, &telemetry.metrics).await?,
        };
        let assembly = Arc::new(Assembly::new(config, transport, dependencies, health, telemetry, controls)?);
        assembly.start_telemetry(export);
        // Register the conditions before the health listener opens, so that it never reports ready too early.
        for service in services {
            let _registered = assembly.health().condition(service.as_str());
        }
        let listener =
            services.contains(&ServiceName::Api).then(|| assembly.health().condition("api listener"));
        let health_addresses = assembly.serve_health()?;
        let api = services.contains(&ServiceName::Api).then(|| assembly.make_api()).transpose()?;
        if let Some((api, controls)) = api.as_ref().zip(assembly.controls.as_ref()) {
            api.interceptor.get_or_init(|| controls.interceptor.clone());
        }
        let others = Arc::clone(&assembly).start(services.clone(), api.clone());
        let shared = Arc::clone(&assembly);
        let starting = assembly.runtime().spawn_boxed(async move {
            let Some(sink) = sink else { return others.await };
            // In order: the other services record first whether central is local.
            tokio::try_join!(biased; others, shared.sink(&sink)).map(drop)
        });
        let mut deployment = Self {
            assembly,
            starting: Some(AbortOnDropHandle::new(starting)),
            api,
            api_addresses: Vec::new(),
            health_addresses,
        };
        if let Ok(result) = tokio::time::timeout(API_LISTEN_DELAY, deployment.ready()).await {
            result?;
        }
        if let Some((api, listener)) = deployment.api.as_ref().zip(listener) {
            deployment.api_addresses = deployment.assembly.listen(api, &listener)?;
        }
        Ok(deployment)
    }

    /// Waits until all services are ready. Cancel-safe.
    ///
    /// # Errors
    /// Permanent failures found late in start-up, such as a newer database schema or a DNS address that cannot be
    /// bound.
    pub async fn ready(&mut self) -> Result<(), StartError> {
        let Some(starting) = &mut self.starting else { return Ok(()) };
        let result = starting.await;
        self.starting = None;
        if let Some((api, address)) = self.api.as_ref().zip(self.dns_address()) {
            api.set_dns_address(address);
        }
        result.unwrap_or_else(|error: JoinError| Err(StartError::Interrupted { reason: error.to_string() }))
    }

    /// Returns the health state of this deployment.
    #[must_use]
    pub fn health(&self) -> &Health {
        self.assembly.health()
    }

    /// Returns the API's first listen address, if any.
    #[must_use]
    pub fn api_address(&self) -> Option<SocketAddr> {
        self.api_addresses.first().copied()
    }

    /// Returns the name server's first listen address, once it is listening.
    #[must_use]
    pub fn dns_address(&self) -> Option<SocketAddr> {
        self.assembly.dns_addresses().first().copied()
    }

    /// Returns the HTTP servers, which only a drain stops.
    pub(crate) fn http_servers(&self) -> Vec<crate::http::ServerHandle> {
        self.assembly.state.lock().http_servers.clone()
    }

    /// Returns the API for in-process calls.
    #[must_use]
    pub const fn api(&self) -> Option<&Arc<Api>> {
        self.api.as_ref()
    }

    /// Returns the DNS responder for in-process queries.
    #[must_use]
    pub fn responder(&self) -> Option<Arc<Responder>> {
        self.assembly.responder()
    }

    /// Returns the transport between the services.
    #[must_use]
    pub fn transport(&self) -> Arc<dyn Transport> {
        self.assembly.transport()
    }

    /// Reloads the policy and pool files, and the API's certificate.
    ///
    /// # Errors
    /// If a file is invalid, in which case its settings stay. A database failure can leave the reload partly applied.
    pub async fn reload(&self) -> Result<(), StartError> {
        // A renewed certificate must not wait for an unrelated file to be corrected, nor the reverse.
        let certificate = self.assembly.reload_api_certificate();
        let reloaded = match self.assembly.reload_policy() {
            Ok(()) => self.assembly.reconcile_pools().await.and(certificate),
            failed => failed,
        };
        self.assembly.report_reload(reloaded.as_ref().err());
        reloaded
    }

    /// Shuts down gracefully: reports not ready, waits `api.drain_delay` for clients to move away, stops accepting
    /// work, and gives in-flight work `node.graceful_shutdown_timeout` to finish.
    pub async fn drain(mut self) {
        self.assembly.health().drain();
        let has_dns_probe = self.dns_address().is_some() && !self.health_addresses.is_empty();
        if !self.api_addresses.is_empty() || has_dns_probe {
            tokio::time::sleep(self.assembly.drain_delay()).await;
        }
        if let Some(starting) = self.starting.take() {
            starting.abort();
            drop(starting.await);
        }
        for part in self.assembly.drain().await.iter().filter(|part| !part.complete) {
            tracing::warn!(part = part.part, "component did not shut down in time");
        }
        // An injected transport may be shared with other deployments.
        if self.assembly.dependencies.transport.is_none() {
            self.assembly.transport.close().await;
        }
    }
}

/// Validates the database URL, the policy files and the pool file, so that errors surface before anything starts.
///
/// # Errors
/// The first error found.
#[doc(hidden)]
pub fn check_files(config: &Settings) -> Result<(), StartError> {
    check_files_with(config, &Backends::standard(Clock::system()))
}

fn check_files_with(config: &Settings, backends: &Backends) -> Result<(), StartError> {
    if let DatabaseUrl::Postgres(url) = &config.database.url {
        Store::check_url(url.secret())?;
    }
    policy::load(config)?;
    pools::specs(config, backends)?;
    Ok(())
}

/// Returns what is doubtful in the policy files and the pool file, but does not prevent a start.
///
/// # Errors
/// See [`check_files`].
#[doc(hidden)]
pub fn file_warnings(config: &Settings) -> Result<Vec<String>, StartError> {
    let mut warnings = policy::warnings(config)?;
    let specs = pools::specs(config, &Backends::standard(Clock::system()))?.unwrap_or_default();
    warnings.extend(specs.iter().flat_map(PoolSpec::warnings));
    // A pool without an id gets the default pool's, unless the database has that pool already.
    let ids: Option<Vec<_>> = specs.iter().map(|spec| spec.id).collect();
    warnings.extend(
        ids.and_then(|ids| pools::missing_default(config, &ids, "in the pool file"))
            .map(|one| one.to_string()),
    );
    Ok(warnings)
}

/// Returns a warning if other machines could use the API without authentication.
#[must_use]
fn open_api_warning(config: &Settings) -> Option<String> {
    open_api_finding(config).as_ref().map(Finding::to_string)
}

fn open_api_finding(config: &Settings) -> Option<Finding> {
    let exposed = config.api.listen.iter().find(|at| !at.ip().to_canonical().is_loopback())?;
    if config.serves_only_local_clients() {
        return Some(Finding::new(
            Check::Authentication,
            format!(
                "the API listens on {exposed}, but serves only clients on loopback, because it has no [auth] strategy"
            ),
            "add [auth] strategy = \"token\", or strategy = \"none\" to make every client an admin",
        ));
    }
    (config.auth.strategy == AuthStrategy::None).then(|| {
        Finding::new(
            Check::Authentication,
            format!(
                "every client that can reach the API has admin rights: [auth] strategy is none and [api] listen has \
                 {exposed}"
            ),
            "set the strategy to \"token\" or \"keystone\", or listen on loopback",
        )
    })
}

fn log_policy_warnings(config: &Settings) -> Result<(), StartError> {
    for warning in policy::warnings(config)? {
        tracing::warn!(warning, "doubtful policy rule");
    }
    Ok(())
}
