//! The REST API: version discovery at `/`, probes at `/healthcheck`, Designate's API v2 at `/v2`, and part of
//! PowerDNS's at `/api`.
//!
//! Invariants:
//! - This layer validates syntax, and central validates semantics.
//! - Response types are separate from RPC message types.
//! - There is no session state, so any number of instances can run.

mod admin;
mod auth;
mod console;
mod context;
mod error;
mod extract;
mod health;
mod health_server;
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

use std::sync::Arc;

use actix_web::dev::RequestHead;
use actix_web::{HttpRequest, web};

pub use auth::{Authentication, RevocationWatch};
pub use health::HealthCheck;
pub use health_server::HealthServer;
#[cfg(feature = "testing")]
pub use local::{LocalApi, Reply};
pub use server::{ApiServer, ServerHandle};
pub use settings::ApiSettings;

pub(crate) use self::console::Console;
use self::middleware::forwarded::Origin;
use self::middleware::rate_limit::RateLimiter;
use self::middleware::traffic::Counters;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
use crate::actors::producer::api::Producer;
use crate::config::ProxyHeader;
use crate::domain::ids::ProjectId;
use crate::remote::neutron::Neutron;
use crate::remote::policy::PolicyEnforcer;
use crate::sync::keyed_semaphore::KeyedSemaphore;
use crate::telemetry::Telemetry;
use crate::telemetry::metrics::Metrics;
use crate::transport::ServiceRef;

/// State shared by all requests.
#[derive(Debug)]
pub struct Api {
    central: ServiceRef<Central>,
    policy: PolicyEnforcer,
    auth: Authentication,
    neutron: Neutron,
    limiter: Option<RateLimiter>,
    settings: ApiSettings,
    health: HealthCheck,
    counters: Arc<Counters>,
    document: openapi::Document,
    telemetry: Telemetry,
    /// Disabled unless the API itself serves `/metrics`.
    served_metrics: Metrics,
    console: Console,
    serves_powerdns: bool,
    /// The header that the trusted proxies write, if the operator has named it.
    proxy_header: Option<ProxyHeader>,
    /// Reports the state of the coordinator.
    producer: Option<ServiceRef<Producer>>,
    /// Reports the counts of DNS responses.
    mdns: Option<ServiceRef<Mdns>>,
    /// Permits to hold a zone file and its zone in memory.
    plans: Arc<tokio::sync::Semaphore>,
    plans_per_project: KeyedSemaphore<Option<ProjectId>>,
}

impl Api {
    /// Creates an API that forwards requests to `central`.
    #[must_use]
    pub fn new(
        central: ServiceRef<Central>,
        policy: impl Into<PolicyEnforcer>,
        auth: Authentication,
        neutron: Neutron,
        settings: ApiSettings,
        health: HealthCheck,
    ) -> Arc<Self> {
        Arc::new(Self::unshared(central, policy.into(), auth, neutron, settings, health))
    }

    /// Like [`Self::new`], for a caller that sets further options.
    pub(crate) fn unshared(
        central: ServiceRef<Central>,
        policy: PolicyEnforcer,
        auth: Authentication,
        neutron: Neutron,
        settings: ApiSettings,
        health: HealthCheck,
    ) -> Self {
        let limiter = RateLimiter::new(settings.rate_limit, settings.rate_burst);
        let (counters, document) = (Arc::default(), openapi::Document::default());
        let (telemetry, served_metrics) = (Telemetry::default(), Metrics::default());
        let (console, producer) = (Console::default(), None);
        Self {
            central,
            policy,
            auth,
            neutron,
            limiter,
            settings,
            health,
            counters,
            document,
            telemetry,
            served_metrics,
            console,
            serves_powerdns: false,
            proxy_header: None,
            producer,
            mdns: None,
            plans: Arc::new(tokio::sync::Semaphore::new(v2::MAX_RUNNING_PLANS)),
            plans_per_project: KeyedSemaphore::new(v2::MAX_RUNNING_PLANS_PER_PROJECT),
        }
    }

    /// Adds the web console, and the producer that its cluster status comes from.
    pub(crate) fn with_console(self, console: Console, producer: ServiceRef<Producer>) -> Self {
        Self { console, producer: Some(producer), ..self }
    }

    /// Adds the name servers that the query counts come from.
    pub(crate) fn with_mdns(self, mdns: ServiceRef<Mdns>) -> Self {
        Self { mdns: Some(mdns), ..self }
    }

    /// Switches the PowerDNS API on or off.
    pub(crate) fn with_powerdns(self, serves_powerdns: bool) -> Self {
        Self { serves_powerdns, ..self }
    }

    /// Trusts only this forwarding header.
    pub(crate) fn with_proxy_header(self, proxy_header: Option<ProxyHeader>) -> Self {
        Self { proxy_header, ..self }
    }

    /// The client of a request and the URL that it used, as far as trusted proxies report them.
    fn origin<'h>(&self, request: &'h RequestHead) -> Origin<'h> {
        Origin::of(request.headers(), request.peer_addr, &self.settings.trusted_proxies, self.proxy_header)
    }

    /// The base URL for the links in the response to `request`.
    fn link_base(&self, request: &HttpRequest) -> String {
        links::base(request, &self.origin(request.head()), &self.settings)
    }

    /// Records metrics and spans. With `serve_metrics`, also serves `/metrics`.
    pub(crate) fn observed(self, telemetry: &Telemetry, serve_metrics: bool) -> Self {
        let counters = Arc::clone(&self.counters);
        telemetry.metrics.add_collector(move |samples| counters.collect(samples));
        let served_metrics = if serve_metrics { telemetry.metrics.clone() } else { Metrics::default() };
        Self { telemetry: telemetry.clone(), served_metrics, ..self }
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
pub fn configure(api: Arc<Api>) -> impl FnOnce(&mut web::ServiceConfig) {
    move |config| {
        // Must be registered before the `/admin` 404 fallback in `root`.
        if !api.settings.admin_extensions.is_empty() {
            config.service(admin::scope(&api.settings.admin_extensions));
        }
        if api.serves_powerdns {
            config.service(powerdns::scope());
        }
        let served_metrics = api.served_metrics.clone();
        config
            .app_data(web::Data::new(api.health.clone()))
            .app_data(web::Data::from(api))
            // Registered early because it gets most of the traffic.
            .service(v2::scope())
            .configure(root::configure)
            .configure(|config| metrics::configure(&served_metrics, config))
            .default_service(web::to(root::not_found_page));
    }
}
