//! Persistent connection to one address, re-established on demand.
//!
//! Invariants:
//! - All callers share one connection. The host name is resolved on every attempt.
//! - An attempt continues if its caller cancels.
//! - Failed attempts back off exponentially. During a backoff, calls fail immediately as unreachable.
use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use tokio::{
    net::{TcpStream, lookup_host},
    sync::watch,
    time::{Instant, timeout},
};

use super::{
    Transport,
    connection::{CallError, Connection, End},
    counters::{Refused, increment},
    envelope::Lane,
    handshake::{self, HandshakeError, Party},
    tls::{Stream, is_certificate_error},
};
use crate::backoff::Backoff;
use crate::cluster::{ClusterId, Incompatible, NodeId};
use crate::rng;
use crate::spawn::spawn_boxed;

/// The caller's cluster id and node id.
type Caller = (Option<ClusterId>, Option<NodeId>);

/// Backoff between connection attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(1000));

/// Why a connection attempt failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ConnectError {
    /// The host is up but refused the TCP connection: the process has exited.
    #[error("connection refused")]
    Closed,
    /// One side rejected the handshake.
    #[error("{0}")]
    Refused(Refused),
    /// The two sides have no format version in common.
    #[error("{0}")]
    Incompatible(Incompatible),
    #[error("{0}")]
    Other(String),
}

#[derive(Debug, Clone)]
enum State {
    /// Not connected. No attempt starts before `not_before`.
    Idle {
        not_before: Option<Instant>,
        failed: u32,
        why: Option<ConnectError>,
    },
    Connecting,
    Up(Connection),
}

#[derive(Debug)]
struct Shared {
    address: String,
    transport: Arc<Transport>,
    state: Mutex<State>,
    changed: watch::Sender<u64>,
}

/// Shared handle to the connection to one address.
#[derive(Debug, Clone)]
pub(crate) struct Channel {
    shared: Arc<Shared>,
}

impl Channel {
    /// Creates a channel without connecting.
    pub(crate) fn new(transport: Arc<Transport>, address: String) -> Self {
        let idle = State::Idle { not_before: None, failed: 0, why: None };
        let state = Mutex::new(idle);
        Self { shared: Arc::new(Shared { address, transport, state, changed: watch::Sender::new(0) }) }
    }

    pub(crate) fn is_up(&self) -> bool {
        matches!(&*self.shared.state(), State::Up(connection) if !connection.is_over())
    }

    /// Returns the connection, connecting as `me` if necessary.
    async fn connection(&self, me: Caller) -> Result<Connection, ConnectError> {
        let mut changed = self.shared.changed.subscribe();
        loop {
            changed.borrow_and_update();
            if let Some(settled) = self.shared.begin(me) {
                return settled;
            }
            // Cannot fail: `self` owns the sender.
            let _ = changed.changed().await;
            if let State::Idle { why: Some(why), .. } = &*self.shared.state() {
                return Err(why.clone());
            }
        }
    }

    /// Sends a request, connecting if necessary. `limit` covers both.
    pub(crate) async fn call(
        &self,
        me: Caller,
        lane: Lane,
        body: &[u8],
        limit: Duration,
    ) -> Result<Bytes, CallError> {
        let until = Instant::now() + limit;
        let connection = match timeout(limit, self.connection(me)).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(ConnectError::Closed)) => return Err(CallError::Gone),
            Ok(Err(ConnectError::Incompatible(why))) => return Err(CallError::Incompatible(why)),
            Ok(Err(failure)) => return Err(CallError::Unreachable(failure.to_string())),
            Err(_) => return Err(CallError::Unreachable("connect timed out".to_owned())),
        };
        connection.call(lane, body, until.saturating_duration_since(Instant::now())).await
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set(&self, state: State) {
        *self.state() = state;
        self.changed.send_modify(|change| *change += 1);
    }

    /// Returns the live connection or the error being backed off from. Otherwise ensures an attempt is in progress.
    fn begin(self: &Arc<Self>, me: Caller) -> Option<Result<Connection, ConnectError>> {
        let mut state = self.state();
        let failed = match &*state {
            State::Up(connection) if !connection.is_over() => return Some(Ok(connection.clone())),
            State::Up(_) => 0,
            State::Connecting => return None,
            State::Idle { not_before: Some(at), why: Some(why), .. } if Instant::now() < *at => {
                return Some(Err(why.clone()));
            }
            State::Idle { failed, .. } => *failed,
        };
        *state = State::Connecting;
        drop(state);
        let this = Arc::clone(self);
        spawn_boxed(async move {
            let attempt = timeout(this.transport.limits.connect, this.connect(me)).await;
            let attempt =
                attempt.unwrap_or_else(|_| Err(ConnectError::Other("connect timed out".to_owned())));
            match attempt {
                Ok(connection) => {
                    increment(&this.transport.counters.connected);
                    this.set(State::Up(connection));
                }
                Err(why) => {
                    increment(&this.transport.counters.unreachable);
                    tracing::debug!(address = this.address, reason = %why, "failed to connect to peer");
                    let pause = BACKOFF.delay(failed).mul_f64(0.75 + 0.5 * rng::fraction());
                    let not_before = Some(Instant::now() + pause);
                    this.set(State::Idle { not_before, failed: failed.saturating_add(1), why: Some(why) });
                }
            }
        });
        None
    }

    async fn connect(&self, me: Caller) -> Result<Connection, ConnectError> {
        let transport = &self.transport;
        let tcp = self.dial().await?;
        let stream: Stream = match &transport.tls {
            None => Box::new(tcp),
            Some(tls) => {
                let host = self.address.rsplit_once(':').map_or(self.address.as_str(), |(host, _)| host);
                let host = host.trim_start_matches('[').trim_end_matches(']');
                tls.connect(host, tcp).await.map_err(|error| {
                    if is_certificate_error(&error) {
                        tracing::debug!(address = self.address, %error, "TLS handshake failed");
                        self.refused(Refused::Certificate)
                    } else {
                        ConnectError::Other(error.to_string())
                    }
                })?
            }
        };
        let limit = transport.limits.frame;
        let secured = handshake::call(stream, &transport.credentials(me.0, me.1), limit, |party: &Party| {
            transport.active_versions(party)
        })
        .await;
        let secured = secured.map_err(|error| match error {
            HandshakeError::WeRefuse(why) | HandshakeError::TheyRefuse(why) => self.refused(why),
            HandshakeError::Incompatible(why) => {
                transport.incompatible(&self.address, &why);
                ConnectError::Incompatible(why)
            }
            HandshakeError::Frame(error) => ConnectError::Other(error.to_string()),
        })?;
        transport.learn(&secured);
        tracing::debug!(address = self.address, peer = secured.peer.name, "connected to peer");
        let connection = Connection::start(
            secured,
            transport.limits.queue,
            limit,
            transport.limits.timeouts,
            Arc::clone(&transport.counters),
        );
        if let Some(node) = connection.peer().node {
            let (transport, mut over) = (Arc::clone(transport), connection.over());
            spawn_boxed(async move {
                let ended = over.wait_for(Option::is_some).await.map(|end| *end);
                if let Ok(Some(End::Remote)) = ended {
                    transport.closed(node);
                }
            });
        }
        Ok(connection)
    }

    async fn dial(&self) -> Result<TcpStream, ConnectError> {
        let addresses =
            lookup_host(&self.address).await.map_err(|error| ConnectError::Other(error.to_string()))?;
        let mut last = ConnectError::Other("host name resolved to no addresses".to_owned());
        for address in addresses {
            match TcpStream::connect(address).await {
                Ok(tcp) => {
                    let _ = tcp.set_nodelay(true);
                    return Ok(tcp);
                }
                Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => {
                    last = ConnectError::Closed;
                }
                Err(error) => last = ConnectError::Other(error.to_string()),
            }
        }
        Err(last)
    }

    fn refused(&self, why: Refused) -> ConnectError {
        self.transport.counters.refused(why, &self.address);
        ConnectError::Refused(why)
    }
}
