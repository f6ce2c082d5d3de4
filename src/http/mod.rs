//! The REST API: version discovery at `/`, probes at `/healthcheck`, Designate's API v2 at `/v2`, part of
//! PowerDNS's at `/api`, and Keystone's sign-in at `/identity`.
//!
//! Invariants:
//! - This layer validates syntax, and central validates semantics.
//! - Response types are separate from RPC message types.
//! - There is no session state, so any number of instances can run.

mod admin;
mod auth;
mod backlog;
mod console;
mod context;
pub(crate) mod control;
mod error;
mod error_text;
mod extract;
mod health;
mod health_server;
mod identity;
mod link;
mod links;
#[cfg(feature = "testing")]
mod local;
mod metrics;
mod middleware;
mod openapi;
mod powerdns;
mod root;
mod routes;
mod search;
mod server;
mod settings;
mod timestamp;
mod tls_server;
mod v2;

use std::net::SocketAddr;
use std::sync::{Arc, Once};

use actix_web::dev::RequestHead;
use actix_web::{HttpRequest, web};
pub use auth::Authentication;
pub(crate) use auth::RevocationWatch;
pub use health::HealthCheck;
pub use health_server::HealthServer;
#[cfg(feature = "testing")]
pub use local::{LocalApi, Reply};
pub(crate) use middleware::intercept::{self, Interceptor};
use ordain_config::{Network, Settings};
use ordain_remote::neutron::Neutron;
use ordain_remote::oidc::Provider;
use ordain_remote::policy::PolicyEnforcer;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits};
use ordain_runtime::telemetry::Telemetry;
use ordain_runtime::telemetry::metrics::Metrics;
pub use server::{ApiServer, ServerHandle};
pub use settings::ApiSettings;

use self::backlog::Backlog;
use self::console::Console;
use self::middleware::forwarded::Origin;
use self::middleware::rate_limit::RateLimiter;
use self::middleware::shares::Shares;
use self::middleware::traffic::Counters;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
use crate::actors::producer::api::Producer;
use crate::transport::ServiceRef;

/// A project gets at most two of these.
const MAX_LARGE_BODIES: usize = 4;

/// State shared by all requests.
#[derive(Debug)]
pub struct Api {
    central: ServiceRef<Central>,
    policy: PolicyEnforcer,
    auth: Authentication,
    neutron: Neutron,
    limiter: Option<RateLimiter>,
    pub settings: ApiSettings,
    health: HealthCheck,
    counters: Arc<Counters>,
    document: openapi::Document,
    telemetry: Telemetry,
    /// Disabled unless the API itself serves `/metrics`.
    served_metrics: Metrics,
    console: Console,
    serves_powerdns: bool,
    /// Limits the warning about a sign-in through an untrusted proxy to one.
    proxy_warning: Once,
    /// See [`Settings::serves_only_local_clients`].
    pub(crate) serves_only_local_clients: bool,
    /// Reports the state of the coordinator.
    producer: Option<ServiceRef<Producer>>,
    /// Reports the counts of DNS responses.
    mdns: Option<ServiceRef<Mdns>>,
    /// Every request that reaches a handler has waited for these permits.
    shares: Arc<Shares>,
    backlog: Backlog,
    /// Permits to hold a large body, or a zone file and its zone, in memory.
    large_bodies: FairLimit,
    /// Set in a test world or an ephemeral server, before the API listens.
    pub(crate) interceptor: std::sync::OnceLock<Interceptor>,
}

/// What the API needs besides its settings.
#[derive(Debug)]
pub struct ApiDependencies {
    pub central: ServiceRef<Central>,
    /// Reports the state of the coordinator. `None` for an API outside a deployment.
    pub producer: Option<ServiceRef<Producer>>,
    /// Reports the counts of DNS responses. `None` for an API outside a deployment.
    pub mdns: Option<ServiceRef<Mdns>>,
    pub policy: PolicyEnforcer,
    pub auth: Authentication,
    /// The provider of single sign-on to the console, if one is configured.
    pub oidc: Option<Provider>,
    pub neutron: Neutron,
    pub health: HealthCheck,
    pub telemetry: Telemetry,
}

impl Api {
    /// Creates an API that forwards requests to central.
    pub fn from_settings(settings: &Settings, dependencies: ApiDependencies) -> Self {
        let ApiDependencies { central, producer, mdns, policy, auth, oidc, neutron, health, telemetry } =
            dependencies;
        let counters = Arc::<Counters>::default();
        let observed = Arc::clone(&counters);
        telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        let served_metrics =
            if settings.metrics.on_api { telemetry.metrics.clone() } else { Metrics::default() };
        Self {
            central,
            policy,
            auth,
            neutron,
            limiter: RateLimiter::new(settings.api.rate_limit, settings.api.rate_burst),
            settings: ApiSettings::from(settings),
            health,
            counters,
            document: openapi::Document::default(),
            telemetry,
            served_metrics,
            console: Console::new(settings, oidc),
            serves_powerdns: settings.api.powerdns,
            proxy_warning: Once::new(),
            serves_only_local_clients: settings.serves_only_local_clients(),
            producer,
            mdns,
            shares: Arc::new(Shares::new(settings.transport.permits)),
            backlog: Backlog::default(),
            large_bodies: FairLimit::new(Limits { running: MAX_LARGE_BODIES, ..Limits::NONE }),
            interceptor: std::sync::OnceLock::new(),
        }
    }

    /// Records where this process's name server listens, which the console shows for dynamic updates.
    pub(crate) fn set_dns_address(&self, address: SocketAddr) {
        self.console.bound_mdns.get_or_init(|| address);
    }

    /// The client of a request and the URL that it used, as far as trusted proxies report them.
    fn origin<'h>(&self, request: &'h RequestHead) -> Origin<'h> {
        let through = |proxies: &[Network]| {
            Origin::of(request.headers(), request.peer_addr, proxies, self.settings.trusted_proxy_header)
        };
        let trusted = through(&self.settings.trusted_proxies);
        if self.settings.links_from_any_address {
            return Origin { client: trusted.client, ..through(&Network::everywhere()) };
        }
        trusted
    }

    /// The base URL for the links in the response to `request`.
    fn link_base(&self, request: &HttpRequest) -> String {
        links::base(request, &self.origin(request.head()), &self.settings)
    }

    /// All route tables, for the OpenAPI document.
    fn tables(&self) -> Vec<routes::Routes> {
        let mut tables = root::tables(&self.settings);
        tables.extend(self.served_metrics.is_enabled().then(metrics::routes));
        tables
    }

    /// The configured base URL, for links that do not depend on the request.
    fn base_uri(&self) -> &str {
        &self.settings.base_uri
    }

    const fn doc_options(&self) -> openapi::DocOptions {
        openapi::DocOptions { by_token: self.auth.is_by_token() }
    }

    /// The OpenAPI document.
    #[cfg(feature = "testing")]
    fn document(&self) -> &serde_json::Value {
        self.document.get(|| self.tables(), self.doc_options())
    }

    /// Whether the process is withdrawn from load balancing.
    fn is_withdrawn(&self) -> bool {
        self.health.health.is_withdrawn()
    }
}

/// Mounts the API in an actix-web application.
pub(crate) fn configure(api: Arc<Api>) -> impl FnOnce(&mut web::ServiceConfig) {
    move |config| {
        if !api.settings.admin_extensions.is_empty() {
            config.service(admin::scope(&api.settings.admin_extensions));
        }
        if api.serves_powerdns {
            config.service(powerdns::scope());
        }
        if api.auth.keystone_client().is_none() {
            config.service(identity::scope()).service(identity::misdirected());
        }
        let served_metrics = api.served_metrics.clone();
        config
            .app_data(web::Data::new(api.health.clone()))
            .app_data(web::Data::from(api))
            .configure(|config| root::v2_discovery().register(config))
            // Registered early because it gets most of the traffic.
            .service(v2::scope())
            .configure(root::configure)
            .configure(|config| metrics::configure(&served_metrics, config))
            .default_service(web::to(root::no_such_api));
    }
}
