//! A separate listener for `/healthcheck` and `/metrics`, which keeps monitoring off the public port.
//!
//! It serves nothing else, and is the first listener to start and the last to stop.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_web::dev::Server;
use actix_web::middleware::from_fn;
use actix_web::{App, HttpServer, web};
use ordain_runtime::sync::listen::listen_http;
use ordain_runtime::telemetry::metrics::Metrics;

use super::health::{self, HealthCheck};
use super::middleware::connections::{Connections, in_use};
use super::root::not_found_page;
use super::server::{DISCONNECT_TIMEOUT, ServerHandle};

/// Timeout for the request head, also used as the keep-alive timeout.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_CONNECTIONS: usize = 256;

/// A bound health check server. Call [`Self::run`] to serve.
pub struct HealthServer {
    server: Server,
    connections: Arc<Connections>,
    addresses: Vec<SocketAddr>,
}

impl std::fmt::Debug for HealthServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HealthServer").field("addresses", &self.addresses).finish_non_exhaustive()
    }
}

impl HealthServer {
    /// Binds the listeners. Must be called inside an actix system.
    ///
    /// # Errors
    /// If an address cannot be bound.
    pub fn bind(check: &HealthCheck, addresses: &[SocketAddr]) -> io::Result<Self> {
        Self::bind_with_metrics(check, &Metrics::default(), addresses)
    }

    /// Like [`Self::bind`], and serves `/metrics` if they are enabled.
    pub(crate) fn bind_with_metrics(
        check: &HealthCheck,
        metrics: &Metrics,
        addresses: &[SocketAddr],
    ) -> io::Result<Self> {
        let (check, metrics) = (check.clone(), metrics.clone());
        let app = move || {
            App::new()
                .app_data(web::Data::new(check.clone()))
                .configure(health::configure)
                .configure(|config| super::metrics::configure(&metrics, config))
                .default_service(web::to(not_found_page))
                .wrap(from_fn(in_use))
        };
        let connections = Arc::new(Connections::new(2 * CLIENT_TIMEOUT, Arc::default()));
        let opened = Arc::clone(&connections);
        let mut server = HttpServer::new(app)
            .on_connect(move |io, data| opened.opened(io, data))
            .workers(1)
            .max_connections(MAX_CONNECTIONS)
            .keep_alive(CLIENT_TIMEOUT)
            .client_request_timeout(CLIENT_TIMEOUT)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .shutdown_timeout(1)
            .disable_signals();
        for address in addresses {
            server = server.listen(listen_http(*address)?)?;
        }
        let addresses = server.addrs();
        Ok(Self { server: server.run(), connections, addresses })
    }

    /// The bound addresses.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Returns a handle that stops the server.
    #[must_use]
    pub fn handle(&self) -> ServerHandle {
        ServerHandle { server: self.server.handle(), connections: Arc::clone(&self.connections) }
    }

    /// Serves until stopped.
    ///
    /// # Errors
    /// If a listener fails.
    pub async fn run(self) -> io::Result<()> {
        self.connections.guard(self.server).await
    }
}
