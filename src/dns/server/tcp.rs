//! Accepts TCP connections: plain ones, and those for DNS over TLS and HTTPS.
//!
//! Invariants: connections are bounded, and one IPv4 address or IPv6 /64 (one subscriber) gets at most half of those
//! that the others leave. Listed addresses have connections of their own. Excess connections are closed immediately.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use rustls::ProtocolVersion;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::Limits;
use super::connection::{serve, serve_connection};
use super::encrypted::https;
use super::responder::Responder;
use super::shares::subscriber;
use crate::dns::authority::{Peer, TransportProtocol};

/// The delay after a failed accept, for example when out of file descriptors.
const ERROR_PAUSE: Duration = Duration::from_millis(50);
/// A stopping listener closes once no client has connected for this long, which covers a distant secondary's round trip.
const QUIET_TIME: Duration = Duration::from_millis(300);
/// Keeps a steady stream of clients from delaying the stop further.
const MAX_LINGER: Duration = Duration::from_secs(2);

/// The connection limits of a group of listeners.
#[derive(Debug, Clone)]
pub(super) struct Admissions {
    public: Arc<Admission>,
    /// For the addresses of workers and secondaries.
    listed: Arc<Admission>,
}

impl Admissions {
    pub(super) fn new(max_connections: usize) -> Self {
        Self { public: Admission::new(max_connections), listed: Admission::new(max_connections) }
    }

    /// `None` if the client gets no further connection.
    pub(super) fn admit(&self, responder: &Responder, from: SocketAddr) -> Option<Admitted> {
        let admission = if responder.is_listed(from.ip()) { &self.listed } else { &self.public };
        let admitted = admission.admit(from.ip());
        if admitted.is_none() {
            tracing::debug!(%from, "connection closed: connection limit reached");
        }
        admitted
    }
}

/// Counts connections.
#[derive(Debug)]
struct Admission {
    max_connections: usize,
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
}

/// A counted connection; it counts until this is dropped.
#[derive(Debug)]
pub(super) struct Admitted {
    admission: Arc<Admission>,
    address: IpAddr,
}

impl Admission {
    fn new(max_connections: usize) -> Arc<Self> {
        Arc::new(Self { max_connections: max_connections.max(1), open: Mutex::default() })
    }

    fn admit(self: &Arc<Self>, address: IpAddr) -> Option<Admitted> {
        let address = subscriber(address);
        let mut open = self.open.lock();
        let of_address = open.by_address.get(&address).copied().unwrap_or(0);
        if of_address >= self.max_connections - open.total {
            return None;
        }
        open.total += 1;
        open.by_address.insert(address, of_address + 1);
        drop(open);
        Some(Admitted { admission: Arc::clone(self), address })
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        let mut open = self.admission.open.lock();
        open.total -= 1;
        let left = open.by_address.get_mut(&self.address).map(|count| {
            *count -= 1;
            *count
        });
        if left == Some(0) {
            open.by_address.remove(&self.address);
        }
    }
}

/// What the connections of a listener carry.
#[derive(Clone)]
pub(super) enum Protocol {
    Tcp,
    Tls(TlsAcceptor),
    Https(TlsAcceptor),
}

/// The task that accepts on one address.
pub(super) struct Acceptor {
    pub(super) listener: TcpListener,
    pub(super) protocol: Protocol,
    pub(super) responder: Arc<Responder>,
    pub(super) admissions: Admissions,
    pub(super) limits: Limits,
    pub(super) tasks: TaskTracker,
}

impl Acceptor {
    /// Serves until `stop`, and then closes each new connection for a moment, instead of refusing it.
    ///
    /// A secondary that has read a new serial before the stop still connects, possibly only after its running
    /// transfers. After two refused connections, BIND 9.18 skips a master for ten minutes, and no command ends that.
    /// It does not count a connection that was accepted.
    pub(super) async fn run(self, stop: CancellationToken) {
        self.serve_until(&stop).await;
        let mut answered = std::pin::pin!(self.tasks.wait());
        loop {
            tokio::select! {
                biased;
                () = &mut answered => break,
                () = self.close_next() => {}
            }
        }
        let until_quiet = async { while timeout(QUIET_TIME, self.close_next()).await.is_ok() {} };
        timeout(MAX_LINGER, until_quiet).await.unwrap_or_default();
    }

    async fn close_next(&self) {
        if self.listener.accept().await.is_err() {
            tokio::time::sleep(ERROR_PAUSE).await;
        }
    }

    async fn serve_until(&self, stop: &CancellationToken) {
        loop {
            let accepted = tokio::select! {
                biased;
                () = stop.cancelled() => return,
                accepted = self.listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, from)) => self.serve(stream, from, stop),
                Err(error) => {
                    tracing::debug!(%error, "failed to accept a TCP connection");
                    tokio::time::sleep(ERROR_PAUSE).await;
                }
            }
        }
    }

    fn serve(&self, stream: TcpStream, from: SocketAddr, stop: &CancellationToken) {
        let Some(admitted) = self.admissions.admit(&self.responder, from) else { return };
        if stream.set_nodelay(true).is_err() {
            return;
        }
        let peer = Peer { address: from, carrier: TransportProtocol::Tcp };
        let (protocol, responder, limits, stop) =
            (self.protocol.clone(), Arc::clone(&self.responder), self.limits, stop.clone());
        self.tasks.spawn_boxed(async move {
            match protocol {
                Protocol::Tcp => serve_connection(stream, peer, responder, limits, stop).await,
                // Boxed to keep the tasks of plain connections small.
                Protocol::Tls(tls) => Box::pin(serve_tls(tls, stream, peer, responder, limits, stop)).await,
                Protocol::Https(tls) => {
                    stop.run_until_cancelled(Box::pin(serve_https(tls, stream, peer, responder, limits)))
                        .await;
                }
            }
            drop(admitted);
        });
    }
}

async fn serve_tls(
    tls: TlsAcceptor,
    stream: TcpStream,
    peer: Peer,
    responder: Arc<Responder>,
    limits: Limits,
    stop: CancellationToken,
) {
    if let Some(Some(stream)) = stop.run_until_cancelled(handshake(tls, stream, &peer, limits)).await {
        // RFC 9103, section 7.2: queries may use TLS 1.2, transfers may not.
        let may_transfer = stream.get_ref().1.protocol_version() == Some(ProtocolVersion::TLSv1_3);
        serve(stream, peer, responder, limits, stop, may_transfer).await;
    }
}

async fn serve_https(
    tls: TlsAcceptor,
    stream: TcpStream,
    peer: Peer,
    responder: Arc<Responder>,
    limits: Limits,
) {
    if let Some(stream) = handshake(tls, stream, &peer, limits).await {
        https::serve(stream, &peer, &responder, limits).await;
    }
}

async fn handshake(
    tls: TlsAcceptor,
    stream: TcpStream,
    peer: &Peer,
    limits: Limits,
) -> Option<TlsStream<TcpStream>> {
    let accepted = timeout(limits.receive, tls.accept(stream)).await.ok()?;
    accepted.inspect_err(|error| tracing::debug!(from = %peer.address, %error, "TLS handshake failed")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_addresses_leave_connections_for_others() {
        let admission = Admission::new(16);
        let take_all =
            |n| Vec::from_iter(std::iter::from_fn(|| admission.admit(IpAddr::from([192, 0, 2, n]))));
        assert_eq!([1, 2, 3, 4].map(take_all).map(|open| open.len()), [8, 4, 2, 1]);
    }

    #[test]
    fn one_address_never_takes_all_connections() {
        let admission = Admission::new(4);
        let address = |n| IpAddr::from([192, 0, 2, n]);
        let first: Vec<_> = (0..4).filter_map(|_| admission.admit(address(1))).collect();
        assert_eq!(first.len(), 2);
        let others: Vec<_> = (2..9).filter_map(|n| admission.admit(address(n))).collect();
        assert_eq!(others.len(), 2);
        drop(first);
        assert!(admission.admit(address(1)).is_some());
        drop(others);
        let near = |n| IpAddr::from([0x2001, 0xdb8, 0, 1, 0, 0, 0, n]);
        assert_eq!((1..4).filter_map(|n| admission.admit(near(n))).collect::<Vec<_>>().len(), 2);
        let open = admission.open.lock();
        assert_eq!((open.total, open.by_address.len()), (0, 0));
    }
}
