//! The API's server over TLS, with the timeouts and limits of the plain one.
//!
//! It is not built on actix-web's TLS listener, which always offers HTTP/2: [`Connections`] assumes one request at a
//! time on each connection.
//!
//! Invariant: a handshake has the same time limit as the head of a request, and counts as a connection.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_http::HttpService;
use actix_http::error::DispatchError;
use actix_service::{IntoServiceFactory as _, ServiceFactoryExt as _, fn_service, map_config};
use actix_web::App;
use actix_web::dev::{AppConfig, Server};
use actix_web::middleware::from_fn;
use ordain_runtime::sync::listen::listen_http;
use rustls::server::ResolvesServerCert;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::links::ServedOverTls;
use super::middleware::connections::{Connections, in_use};
use super::middleware::{cors, slashes};
use super::server::{ApiServer, DISCONNECT_TIMEOUT};
use super::{Api, configure};

impl ApiServer {
    /// Like [`Self::bind`], for listeners that accept only TLS 1.2 and 1.3.
    pub(crate) fn bind_tls(
        api: &Arc<Api>,
        addresses: &[SocketAddr],
        workers: usize,
        drain: Duration,
        certificate: Arc<dyn ResolvesServerCert>,
    ) -> io::Result<Self> {
        let acceptor = TlsAcceptor::from(ordain_net::tls::server(certificate, &[b"http/1.1", b"http/1.0"])?);
        let (keep_alive, client_timeout) = (api.settings.keep_alive, api.settings.client_timeout);
        let connections = Arc::new(Connections::new(keep_alive + client_timeout, Arc::clone(&api.counters)));
        let mut server = Server::build()
            .workers(workers.max(1))
            .max_concurrent_connections(api.settings.max_connections)
            .shutdown_timeout(drain.as_secs())
            .disable_signals();
        let mut bound = Vec::new();
        for address in addresses {
            let listener = listen_http(*address)?;
            bound.push(listener.local_addr()?);
            let (api, connections, acceptor) = (Arc::clone(api), Arc::clone(&connections), acceptor.clone());
            server = server.listen("api", listener, move || {
                let app = App::new()
                    .app_data(ServedOverTls)
                    .configure(configure(Arc::clone(&api)))
                    .wrap(from_fn(slashes::run))
                    .wrap(from_fn(cors::run))
                    .wrap(from_fn(in_use))
                    .into_factory()
                    .map_err(|error: actix_web::Error| error.error_response());
                let (connections, acceptor) = (Arc::clone(&connections), acceptor.clone());
                let http = HttpService::build()
                    .keep_alive(keep_alive)
                    .client_request_timeout(client_timeout)
                    .client_disconnect_timeout(DISCONNECT_TIMEOUT)
                    .on_connect_ext(move |io: &TlsStream<TcpStream>, data| {
                        connections.opened(io.get_ref().0, data);
                    })
                    .h1(map_config(app, |()| AppConfig::default()));
                fn_service(move |stream| handshake(acceptor.clone(), stream, client_timeout)).and_then(http)
            })?;
        }
        Ok(Self { server: server.run(), connections, addresses: bound })
    }
}

async fn handshake(
    acceptor: TlsAcceptor,
    stream: TcpStream,
    limit: Duration,
) -> Result<(TlsStream<TcpStream>, Option<SocketAddr>), DispatchError> {
    let peer = stream.peer_addr().ok();
    stream.set_nodelay(true)?;
    let accepted =
        timeout(limit, acceptor.accept(stream)).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
    Ok((accepted.inspect_err(|error| tracing::debug!(?peer, %error, "TLS handshake failed"))?, peer))
}
