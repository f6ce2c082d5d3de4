//! The listeners in front of a [`Responder`].
//!
//! UDP queries that memory can answer are answered on threads of their own (`threads`), each with its own counters and
//! sockets. The threads share the cookie secrets, the rate limit and the waiting room. They hand the requests that need
//! the database to the main runtime, which also serves the other protocols.
//!
//! Such a request is classified by its lane, its client and its topic, which is the kind of work and the zone
//! (`shares`). The rate limit and the `waiting_room` judge it by those before anything is read.
//!
//! An orderly stop first ends the answers, so that BIND learns of no further serial. TCP connections are then
//! accepted and closed until the running transfers have ended and no client has connected for 0.3 seconds. That last
//! wait takes at most two seconds. After two refused connections, BIND would skip this master for ten minutes.
//!
//! Invariants: malformed packets and slow clients cannot stop a listener or starve other clients. Work in flight is
//! bounded. TCP_NODELAY is set, so a transfer never waits for an ACK.

mod backing;
pub(crate) mod beacon;
pub(crate) mod certificate;
mod connection;
mod cookie;
mod counters;
mod datagrams;
mod edns;
pub(crate) mod encrypted;
#[cfg(test)]
mod in_memory;
mod on_demand;
mod pending;
mod rate_limit;
mod refusals;
mod responder;
mod shares;
mod signed;
mod spoofing;
mod tcp;
mod threads;
mod transfers;
mod udp;
mod waiting_room;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use backing::Sets;
pub use backing::{Backing, BackingError, InMemory, ZoneReader};
#[cfg(test)]
pub(crate) use connection::serve_connection;
use datagrams::Datagrams;
pub(crate) use edns::{Expiry, ExpirySource};
#[cfg(test)]
pub(crate) use in_memory::Unplugged;
use nix::errno::Errno;
pub(crate) use on_demand::ZoneSource;
use ordain_config::MdnsConfig;
use ordain_runtime::sync::listen::{allow_missing_address, is_missing, lacks_ip_version};
use ordain_runtime::sync::spawn::spawn_boxed;
use pending::Pending;
pub(crate) use responder::Reply;
pub use responder::Responder;
pub(crate) use signed::{Updates, ZoneKey};
use socket2::SockRef;
use thiserror::Error;
use threads::Threads;
use tokio::net::{TcpListener, TcpSocket};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};
use waiting_room::WaitingRoom;

/// Connections that may wait to be accepted.
const BACKLOG: u32 = 1024;
/// With port 0, how many ports are tried to find one that is free for both UDP and TCP.
const PORT_ATTEMPTS: usize = 32;

/// Limits of the listeners.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Concurrent TCP connections. One client address may use half of them. Workers and secondaries have as many
    /// of their own.
    pub connections: usize,
    /// How long a connection may be idle, and how long a client may take to send a message.
    pub receive: Duration,
    /// How long one write to a client may take.
    pub send: Duration,
    /// UDP queries that may wait for the database concurrently. Signed requests and listed addresses have as many
    /// of their own, and each group has a reserve of this size for its other clients and zones.
    pub udp_waiting: usize,
}

impl Limits {
    /// The most requests that wait for the database, over all transports.
    pub(crate) const fn max_waiting(&self) -> usize {
        WaitingRoom::capacity(self.udp_waiting.saturating_add(responder::STREAM_PLACES))
    }
}

impl From<&MdnsConfig> for Limits {
    fn from(config: &MdnsConfig) -> Self {
        Self {
            connections: config.tcp_max_connections,
            receive: config.tcp_recv_timeout,
            send: config.tcp_send_timeout,
            udp_waiting: config.udp_max_in_flight,
        }
    }
}

/// An address that cannot be listened on.
#[derive(Debug, Error)]
#[error("cannot listen on {address} ({protocol}){}", self.advice())]
pub struct BindError {
    pub address: SocketAddr,
    /// UDP or TCP.
    pub protocol: &'static str,
    pub source: io::Error,
}

impl BindError {
    fn advice(&self) -> &'static str {
        match self.source.kind() {
            io::ErrorKind::AddrNotAvailable => {
                ", which is no address of this host (if that has changed since `ordain init`, run `ordain pool \
                 change-address OLD NEW`)"
            }
            _ => "",
        }
    }
}

/// Running listeners. Dropping the value closes them; [`Self::drain`] closes them gracefully.
#[derive(Debug)]
#[must_use = "dropping it closes the listeners"]
pub struct Server {
    addresses: Vec<SocketAddr>,
    stop: CancellationToken,
    tasks: TaskTracker,
    /// These outlast `tasks` in a drain.
    acceptors: Vec<AbortOnDropHandle<()>>,
    threads: Threads,
}

impl Server {
    fn new() -> Self {
        Self {
            addresses: Vec::new(),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            acceptors: Vec::new(),
            threads: Threads::default(),
        }
    }

    /// Listens on UDP and TCP at every address. With port 0 the system chooses one port for both.
    ///
    /// On a multi-threaded runtime, each address gets a thread for each worker, up to 32. These threads answer UDP
    /// queries from memory. Everything else runs on the current runtime.
    ///
    /// # Errors
    /// If the host has none of the addresses, or one cannot be bound for another reason. No listener stays open. An
    /// address that is merely missing gets answers once the host has it.
    pub async fn bind(
        listen: &[SocketAddr],
        responder: Arc<Responder>,
        limits: Limits,
    ) -> Result<Self, BindError> {
        let mut server = Self::new();
        let missing = Vec::from_iter(listen.iter().copied().filter(|address| is_missing(*address)));
        if let Some(&address) = missing.first() {
            if missing.len() == listen.len() {
                return Err(BindError { address, protocol: "TCP", source: Errno::EADDRNOTAVAIL.into() });
            }
            tracing::warn!(addresses = ?missing, "this host lacks DNS addresses; answering on the others");
        }
        let receivers = Threads::receivers_per_address();
        let sockets = bind_each(listen, |address, only_v6| bind_both(address, only_v6, receivers))?;
        let room = WaitingRoom::new(limits.udp_waiting);
        let admissions = tcp::Admissions::new(limits.connections);
        for (address, udp, tcp) in sockets {
            server.addresses.push(address);
            for (thread, socket) in udp.into_iter().map(Arc::new).enumerate() {
                let receiver = udp::Receiver {
                    pending: Pending::new(Arc::clone(&socket), Arc::clone(&responder), server.tasks.clone()),
                    socket,
                    responder: Arc::clone(&responder),
                    room: Arc::clone(&room),
                    thread,
                };
                let started = server.threads.start(receiver, &server.tasks, &server.stop);
                started.map_err(|source| BindError { address, protocol: "UDP", source })?;
            }
            let acceptor = tcp::Acceptor {
                listener: tcp,
                protocol: tcp::Protocol::Tcp,
                responder: Arc::clone(&responder),
                admissions: admissions.clone(),
                limits,
                tasks: server.tasks.clone(),
            };
            server.acceptors.push(AbortOnDropHandle::new(spawn_boxed(acceptor.run(server.stop.clone()))));
        }
        tracing::info!(addresses = ?server.addresses, "answering DNS");
        Ok(server)
    }

    /// The addresses listened on, in the order given, with their actual ports.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Listens until `stop` is cancelled, then drains for at most `grace`. True if all requests were answered.
    pub async fn until(self, stop: CancellationToken, grace: Duration) -> bool {
        stop.cancelled().await;
        self.drain(Instant::now() + grace).await
    }

    /// Stops accepting requests and waits for those in flight until `deadline`. True if all were answered.
    ///
    /// The TCP ports close a moment later, so that a secondary which is about to transfer a zone is not refused.
    pub async fn drain(mut self, deadline: Instant) -> bool {
        self.threads.stop();
        self.stop.cancel();
        self.tasks.close();
        drop(tokio::time::timeout_at(deadline, futures::future::join_all(&mut self.acceptors)).await);
        self.tasks.is_empty()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Calls `bind` with each address and its [`only_v6`]. Leaves out the addresses of an IP version that the kernel lacks.
fn bind_each<T>(
    listen: &[SocketAddr],
    bind: impl Fn(SocketAddr, bool) -> Result<T, BindError>,
) -> Result<Vec<T>, BindError> {
    let bound = listen.iter().map(|address| bind(*address, only_v6(*address, listen)));
    bound.filter(|bound| !bound.as_ref().is_err_and(|error| lacks_ip_version(&error.source))).collect()
}

/// The IPv6 wildcard includes IPv4 unless an IPv4 address with that port is listed too.
fn only_v6(address: SocketAddr, all: &[SocketAddr]) -> bool {
    address.is_ipv6() && all.iter().any(|other| other.is_ipv4() && other.port() == address.port())
}

/// Binds UDP and TCP to one address and port.
fn bind_both(
    address: SocketAddr,
    only_v6: bool,
    receivers: usize,
) -> Result<(SocketAddr, Vec<Datagrams>, TcpListener), BindError> {
    let mut attempt = 1;
    loop {
        let failed = |protocol| move |source| BindError { address, protocol, source };
        let tcp = listen_tcp(address, only_v6).map_err(failed("TCP"))?;
        let actual = tcp.local_addr().map_err(failed("TCP"))?;
        match Datagrams::bind(actual, only_v6, receivers) {
            Ok(udp) => return Ok((actual, udp, tcp)),
            Err(_) if address.port() == 0 && attempt < PORT_ATTEMPTS => attempt += 1,
            Err(source) => return Err(failed("UDP")(source)),
        }
    }
}

fn listen_tcp(address: SocketAddr, only_v6: bool) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    if only_v6 {
        SockRef::from(&socket).set_only_v6(true)?;
    }
    allow_missing_address(&socket);
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

#[cfg(test)]
mod tests;
