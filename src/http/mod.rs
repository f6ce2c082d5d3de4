//! The REST API: version discovery at `/`, probes at `/healthcheck`, and Designate's API v2 at `/v2`.
//!
//! Invariants:
//! - This layer validates syntax, and central validates semantics.
//! - Response types are separate from RPC message types.
//! - There is no session state, so any number of instances can run.

mod admin;
mod auth;
mod context;
mod error;
mod extract;
mod health;
mod health_server;
mod links;
#[cfg(feature = "testing")]
mod local;
mod middleware;
mod openapi;
mod root;
mod routes;
mod server;
mod settings;
mod timestamp;
mod tls_server;
mod v2;

use std::sync::Arc;

use actix_web::web;

pub use auth::{Authentication, RevocationWatch};
pub use health::HealthCheck;
pub use health_server::HealthServer;
#[cfg(feature = "testing")]
pub use local::{LocalApi, Reply};
pub use server::{ApiServer, ServerHandle};
pub use settings::ApiSettings;

use self::middleware::rate_limit::RateLimiter;
use self::middleware::traffic::Counters;
use crate::actors::central::api::Central;
use crate::remote::neutron::Neutron;
use crate::remote::policy::Referee;
use crate::transport::ServiceRef;

/// State shared by all requests.
#[derive(Debug)]
pub struct Api {
    central: ServiceRef<Central>,
    policy: Referee,
    auth: Authentication,
    neutron: Neutron,
    limiter: Option<RateLimiter>,
    settings: ApiSettings,
    health: HealthCheck,
    counters: Arc<Counters>,
    document: openapi::Document,
}

impl Api {
    /// Creates an API that forwards requests to `central`.
    #[must_use]
    pub fn new(
        central: ServiceRef<Central>,
        policy: impl Into<Referee>,
        auth: Authentication,
        neutron: Neutron,
        settings: ApiSettings,
        health: HealthCheck,
    ) -> Arc<Self> {
        let limiter = RateLimiter::new(settings.rate_limit, settings.rate_burst);
        let (counters, document) = (Arc::default(), openapi::Document::default());
        let policy = policy.into();
        Arc::new(Self { central, policy, auth, neutron, limiter, settings, health, counters, document })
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
        self.document.get(|| root::tables(&self.settings), self.doc_options())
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
        config
            .app_data(web::Data::new(api.health.clone()))
            .app_data(web::Data::from(api))
            // Registered early because it gets most of the traffic.
            .service(v2::scope())
            .configure(root::configure)
            .default_service(web::to(root::not_found_page));
    }
}
