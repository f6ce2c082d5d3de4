//! The API's HTTP/1.1 server. Cleartext HTTP/2 is not offered: detecting it would mean waiting for the client's first
//! byte without a timeout.
//!
//! Invariants:
//! - Reading the head, reading the body, writing the response and idling all have timeouts. Connections are limited.
//! - On shutdown, requests in flight get a bounded time to finish.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_web::dev::Server;
use actix_web::middleware::from_fn;
use actix_web::{App, HttpServer};
use ordain_runtime::sync::listen::listen_http;

use super::middleware::connections::{Connections, in_use};
use super::middleware::{cors, slashes};
use super::{Api, configure};

/// Time allowed for a client to acknowledge connection shutdown.
pub(super) const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A bound API server. Call [`Self::run`] to serve.
pub struct ApiServer {
    pub(super) server: Server,
    pub(super) connections: Arc<Connections>,
    pub(super) addresses: Vec<SocketAddr>,
}

impl std::fmt::Debug for ApiServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ApiServer").field("addresses", &self.addresses).finish_non_exhaustive()
    }
}

/// Stops a running server.
#[derive(Clone)]
pub struct ServerHandle {
    pub(super) server: actix_web::dev::ServerHandle,
    pub(super) connections: Arc<Connections>,
}

impl std::fmt::Debug for ServerHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServerHandle").finish_non_exhaustive()
    }
}

impl ApiServer {
    /// Binds the listeners. `drain` is the shutdown timeout for requests in flight. Must be called inside an actix
    /// system.
    ///
    /// # Errors
    /// If an address cannot be bound.
    pub fn bind(
        api: &Arc<Api>,
        addresses: &[SocketAddr],
        workers: usize,
        drain: Duration,
    ) -> io::Result<Self> {
        let settings = &api.settings;
        let (keep_alive, client_timeout, max_connections) =
            (settings.keep_alive, settings.client_timeout, settings.max_connections);
        let connections = Arc::new(Connections::new(keep_alive + client_timeout, Arc::clone(&api.counters)));
        let (api, opened) = (Arc::clone(api), Arc::clone(&connections));
        let app = move || {
            App::new()
                .configure(configure(Arc::clone(&api)))
                .wrap(from_fn(slashes::run))
                .wrap(from_fn(cors::run))
                .wrap(from_fn(in_use))
        };
        let mut server = HttpServer::new(app)
            .on_connect(move |io, data| opened.opened(io, data))
            .workers(workers.max(1))
            .tcp_nodelay(true)
            .max_connections(max_connections)
            .keep_alive(keep_alive)
            .client_request_timeout(client_timeout)
            .client_disconnect_timeout(DISCONNECT_TIMEOUT)
            .shutdown_timeout(drain.as_secs())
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

impl ServerHandle {
    /// Stops accepting connections and closes idle ones. If `graceful`, waits for requests in flight.
    pub async fn stop(&self, graceful: bool) {
        tokio::select! {
            () = self.server.stop(graceful) => {}
            () = self.connections.close_idle() => {}
        }
    }
}
