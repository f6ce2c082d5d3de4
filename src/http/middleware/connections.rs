//! Closes the stalled connections of every HTTP listener. actix-web times out request heads and idle connections, but
//! not a response that is never read.
//!
//! Invariants:
//! - A connection is never closed while a request is being handled or the client keeps reading the response.
//! - Otherwise it is closed within the idle timeout plus one sweep interval.
//! - The entry of a closed connection is removed by the next sweep.

use std::any::Any;
use std::io::{Error, ErrorKind};
use std::net::{Shutdown, TcpStream};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{Extensions, Server, ServiceRequest, ServiceResponse};
use actix_web::http::ConnectionType;
use actix_web::middleware::Next;
use actix_web::web;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::traffic::Counters;
use crate::http::Api;

/// Sweep interval during shutdown.
const DRAIN_INTERVAL: Duration = Duration::from_millis(50);
/// Idle timeout during shutdown. Not zero, because a request may already be in transit.
const DRAIN_IDLE_TIMEOUT: Duration = Duration::from_millis(500);
/// How often the connection of a waiting request is checked.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Tracks the open connections of one server.
#[derive(Debug)]
pub(crate) struct Connections {
    open: Mutex<Vec<Weak<Connection>>>,
    idle_timeout: Duration,
    counters: Arc<Counters>,
}

/// Marks every connection, unlike a call from the same process. The peer's address does not tell them apart, because it
/// is unknown if the client resets the connection before that is accepted.
#[derive(Debug)]
pub(super) struct OverNetwork;

/// A duplicate handle of the socket, and when it became idle (`None` while a request is being handled).
#[derive(Debug)]
pub(crate) struct Connection {
    pub(super) socket: TcpStream,
    idle_since: Mutex<Option<Instant>>,
    is_of_other_service: OnceLock<bool>,
}

impl Connection {
    /// `socket` must be non-blocking.
    pub(super) fn new(socket: TcpStream) -> Self {
        Self { socket, idle_since: Mutex::new(Some(Instant::now())), is_of_other_service: OnceLock::new() }
    }

    /// Asks the kernel only once, because that takes a quarter of a simple request's time.
    pub(super) fn is_of_other_service(&self) -> bool {
        *self.is_of_other_service.get_or_init(|| super::peer_user::is_other_service(&self.socket))
    }

    /// Ends once the client has closed its side.
    pub(crate) async fn closed(&self) {
        loop {
            sleep(CHECK_INTERVAL).await;
            if self.is_closed() {
                return;
            }
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        let is_fatal = |error: Error| !matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted);
        self.socket.peek(&mut [0]).map_or_else(is_fatal, |length| length == 0)
    }
}

impl Connections {
    /// `idle_timeout` limits the time between two requests, including writing the response and reading the next head.
    pub(crate) const fn new(idle_timeout: Duration, counters: Arc<Counters>) -> Self {
        Self { open: Mutex::new(Vec::new()), idle_timeout, counters }
    }

    /// Registers a new connection. If the process is out of file descriptors, the connection is not monitored.
    pub(crate) fn opened(&self, io: &dyn Any, data: &mut Extensions) {
        data.insert(OverNetwork);
        data.insert(self.counters.connection());
        let Some(io) = io.downcast_ref::<actix_web::rt::net::TcpStream>() else { return };
        let Ok(handle) = io.as_fd().try_clone_to_owned() else { return };
        let connection = Arc::new(Connection::new(TcpStream::from(handle)));
        self.open.lock().push(Arc::downgrade(&connection));
        data.insert(connection);
    }

    /// Runs `server`, which registers its connections here, until it stops.
    pub(crate) async fn guard(&self, server: Server) -> std::io::Result<()> {
        tokio::select! {
            ended = server => ended,
            () = self.watch() => Ok(()),
        }
    }

    /// Periodically closes connections that exceed the idle timeout. Never returns.
    async fn watch(&self) {
        let mut ticker =
            interval((self.idle_timeout / 4).clamp(Duration::from_millis(50), Duration::from_secs(5)));
        ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticker.tick().await;
            self.sweep(self.idle_timeout, Shutdown::Both);
        }
    }

    /// Periodically closes connections idle for longer than [`DRAIN_IDLE_TIMEOUT`], for shutdown. Never returns.
    pub(crate) async fn close_idle(&self) {
        let mut ticker = interval(DRAIN_INTERVAL);
        ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticker.tick().await;
            // Close only the read half, so that a response in progress can finish.
            self.sweep(DRAIN_IDLE_TIMEOUT, Shutdown::Read);
        }
    }

    fn sweep(&self, idle_timeout: Duration, how: Shutdown) {
        let now = Instant::now();
        self.open.lock().retain(|connection| {
            let Some(connection) = connection.upgrade() else { return false };
            let waited = connection.idle_since.lock().map(|since| now.saturating_duration_since(since));
            let overdue = waited.is_some_and(|waited| waited > idle_timeout);
            if overdue && let Err(error) = connection.socket.shutdown(how) {
                tracing::debug!(%error, "failed to shut down idle connection");
            }
            !overdue
        });
    }
}

/// Outermost middleware. Marks the connection as in use during a request, and sets `Connection: close` while the API is
/// withdrawn.
pub(crate) async fn in_use(
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<impl MessageBody>, actix_web::Error> {
    let connection = request.conn_data::<Arc<Connection>>().cloned();
    let in_use = connection.as_deref().map(InUse::of);
    let mut response = super::intercept::run(request, next).await?;
    let api = response.request().app_data::<web::Data<Api>>();
    if api.is_some_and(|api| api.is_withdrawn()) {
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    drop(in_use);
    Ok(response.map_body(|_, body| TrackedBody { body, connection }))
}

/// A response body that resets the idle timer on every poll, since a poll means the client read the previous chunk.
struct TrackedBody {
    body: BoxBody,
    connection: Option<Arc<Connection>>,
}

impl MessageBody for TrackedBody {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let this = self.get_mut();
        if let Some(connection) = &this.connection {
            connection.idle_since.lock().iter_mut().for_each(|since| *since = Instant::now());
        }
        Pin::new(&mut this.body).poll_next(cx)
    }

    fn try_into_bytes(self) -> Result<Bytes, Self> {
        let Self { body, connection } = self;
        body.try_into_bytes().map_err(|body| Self { body, connection })
    }
}

/// Marks a connection as in use until dropped.
struct InUse<'c>(&'c Connection);

impl<'c> InUse<'c> {
    fn of(connection: &'c Connection) -> Self {
        *connection.idle_since.lock() = None;
        Self(connection)
    }
}

impl Drop for InUse<'_> {
    fn drop(&mut self) {
        *self.0.idle_since.lock() = Some(Instant::now());
    }
}
