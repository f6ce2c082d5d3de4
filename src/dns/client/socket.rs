//! DNS requests over sockets: UDP first, TCP on request or after truncation.
//!
//! Each UDP request uses its own connected socket, so the kernel picks a random port and drops datagrams from other
//! hosts.
//!
//! Invariants:
//! - A datagram that does not match the request is ignored (RFC 5452, section 9).
//! - Open sockets are bounded, and waiting for one counts against the request's timeout.
//! - An unresponsive server gets only a few sockets, so it cannot starve others. This is tracked per opcode, because a
//!   server may ignore NOTIFY and still answer queries.
//! - Recursive queries have sockets of their own and never wait for one. Their timeouts say nothing about the server,
//!   because a resolver is as slow as the name that it is asked for.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use hickory_proto::op::{Message, OpCode, ResponseCode};
use nix::libc;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_runtime::sync::bounded::Bounded;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::exchange::{DnsRequest, Exchange, ExchangeError, mismatch, written};
use super::transfer::{Arrived, Fetch, Fetched, TransferError, TransferLimits, Transfers, fetch};
use crate::dns::tsig::{AnswerError, Answers, SignedBy};

const MAX_SOCKETS: usize = 1024;
/// The socket limit for a server and opcode whose last request timed out.
const MAX_SOCKETS_IF_SILENT: usize = 8;
/// The most server and opcode pairs that are tracked.
const MAX_SERVERS: usize = 4096;
/// The source addresses that one NOTIFY or transfer tries, besides the system's choice.
const MAX_SOURCES: usize = 3;
/// No larger UDP payload size is ever advertised.
const MAX_DATAGRAM: usize = 4096;

/// The network implementation of [`Exchange`] and [`Transfers`].
#[derive(Debug)]
pub struct SocketExchange {
    sockets: Semaphore,
    resolver_sockets: Semaphore,
    servers: Mutex<Bounded<(HostPort, OpCode), Arc<ServerState>>>,
    notify_sources: Mutex<Vec<IpAddr>>,
}

/// Whether a server responds to one opcode.
#[derive(Debug)]
struct ServerState {
    is_silent: AtomicBool,
    sockets: Semaphore,
}

impl Default for SocketExchange {
    fn default() -> Self {
        Self {
            sockets: Semaphore::new(MAX_SOCKETS),
            resolver_sockets: Semaphore::new(MAX_SOCKETS),
            servers: Mutex::new(Bounded::new(MAX_SERVERS)),
            notify_sources: Mutex::default(),
        }
    }
}

#[async_trait]
impl Exchange for SocketExchange {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        if request.message.metadata.recursion_desired {
            let _permit = self.resolver_sockets.try_acquire().map_err(|_| no_socket("all are in use"))?;
            let outcome = timeout(request.timeout, send(server, request, &[])).await;
            return outcome.unwrap_or(Err(ExchangeError::TimedOut { limit: request.timeout }));
        }
        let (limit, state): (Duration, _) =
            (request.timeout, self.server_state(server, request.message.metadata.op_code));
        let sources = match request.message.metadata.op_code {
            OpCode::Notify => self.notify_sources.lock().clone(),
            _ => Vec::new(),
        };
        let mut has_begun = false;
        let asked = async {
            let _permit_if_silent = match state.is_silent.load(Ordering::Relaxed) {
                true => state.sockets.acquire().await.ok(),
                false => None,
            };
            let _permit = self.sockets.acquire().await;
            has_begun = true;
            send(server, request, &sources).await
        };
        let outcome = timeout(limit, asked).await;
        let outcome = outcome.unwrap_or(Err(ExchangeError::TimedOut { limit }));
        // A timeout while waiting for a socket says nothing about the server.
        if has_begun {
            let is_silent = matches!(outcome, Err(ExchangeError::TimedOut { .. }));
            state.is_silent.store(is_silent, Ordering::Relaxed);
        }
        outcome
    }

    fn set_notify_sources(&self, addresses: Vec<IpAddr>) {
        *self.notify_sources.lock() = addresses;
    }

    fn add_notify_sources(&self, addresses: Vec<IpAddr>) {
        let own = super::server_addresses::of_interfaces();
        let mut sources = self.notify_sources.lock();
        for address in addresses.into_iter().filter(|address| own.contains(address)) {
            if !sources.contains(&address) {
                sources.push(address);
            }
        }
    }
}

#[async_trait]
impl Transfers for SocketExchange {
    fn uses_system_resolver(&self) -> bool {
        true
    }

    async fn transfer(
        &self,
        master: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
        signed_by: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError> {
        let request = Fetch { master, zone, limits, signed_by, known: None, incremental: false, tls: None };
        self.fetch(request).await?.into_zone()
    }

    async fn fetch(&self, request: Fetch<'_>) -> Result<Fetched, TransferError> {
        let sources = self.notify_sources.lock().clone();
        fetch(request, &sources).await
    }
}

impl SocketExchange {
    fn server_state(&self, server: &HostPort, opcode: OpCode) -> Arc<ServerState> {
        let (mut servers, of) = (self.servers.lock(), (server.clone(), opcode));
        if let Some(state) = servers.get(&of) {
            return Arc::clone(state);
        }
        let state = Arc::new(ServerState {
            is_silent: AtomicBool::new(false),
            sockets: Semaphore::new(MAX_SOCKETS_IF_SILENT),
        });
        servers.put(of, Arc::clone(&state));
        state
    }
}

/// The error for a request that was not sent; see [`ExchangeError::is_unsent`].
fn no_socket(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::ResourceBusy, format!("no socket is available: {reason}"))
}

async fn send(server: &HostPort, request: &DnsRequest, sources: &[IpAddr]) -> Result<Message, ExchangeError> {
    let (question, answers) = written(request)?;
    let found = tokio::net::lookup_host((server.host.as_str(), server.port)).await?;
    let addresses: Vec<SocketAddr> = found.collect();
    let outcome = ask_any(&addresses, sources, request, &question, answers.as_ref()).await;
    outcome.unwrap_or_else(|| Err(ExchangeError::NoAddress { host: server.host.clone() }))
}

/// Tries each address in turn, since a server may listen on only some. `None` if there is no address.
async fn ask_any(
    addresses: &[SocketAddr],
    sources: &[IpAddr],
    request: &DnsRequest,
    question: &[u8],
    answers: Option<&Answers>,
) -> Option<Result<Message, ExchangeError>> {
    let limit = request.timeout / u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);
    let mut outcome = None;
    for address in addresses {
        let sources = in_order(*address, sources).await;
        let limit = limit / u32::try_from(sources.len()).unwrap_or(u32::MAX).max(1);
        let mut refusal = None;
        for source in sources {
            let asked = timeout(limit, ask_at(*address, source, request, question, answers)).await;
            match asked.unwrap_or(Err(ExchangeError::TimedOut { limit })) {
                Ok(answer) if answer.metadata.response_code == ResponseCode::NoError => {
                    return Some(Ok(answer));
                }
                Ok(answer) => refusal = Some(answer),
                Err(error) => outcome = Some(Err(error)),
            }
        }
        if refusal.is_some() {
            return refusal.map(Ok);
        }
    }
    outcome
}

/// The addresses to send from, until the server accepts one. `None` is the system's choice, which comes last unless it
/// is one of `sources`: the server may allow only that address, or have no route back to the others.
pub(super) async fn in_order(server: SocketAddr, sources: &[IpAddr]) -> Vec<Option<IpAddr>> {
    let can_reach = |ip: &&IpAddr| {
        !ip.is_unspecified()
            && ip.is_ipv4() == server.is_ipv4()
            && ip.is_loopback() == server.ip().is_loopback()
    };
    let mut ordered = Vec::from_iter(sources.iter().filter(can_reach).take(MAX_SOURCES).copied().map(Some));
    if ordered.is_empty() {
        return vec![None];
    }
    let chosen = udp_socket(server, None).await.and_then(|socket| socket.local_addr()).ok().map(|at| at.ip());
    // For a server on this host, the system chooses that server's own address, which its pool lists too.
    let is_expected = ordered.first() == Some(&chosen)
        || chosen.is_some_and(|ip| ip != server.ip() && sources.contains(&ip));
    ordered.retain(|source| *source != chosen);
    ordered.insert(if is_expected { 0 } else { ordered.len() }, None);
    ordered
}

async fn udp_socket(server: SocketAddr, source: Option<IpAddr>) -> io::Result<UdpSocket> {
    let any: IpAddr =
        if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket =
        UdpSocket::bind((source.unwrap_or(any), 0)).await.map_err(|error| match error.raw_os_error() {
            Some(libc::EMFILE | libc::ENFILE | libc::EADDRINUSE) => no_socket(&error.to_string()),
            _ => error,
        })?;
    socket.connect(server).await?;
    Ok(socket)
}

pub(super) async fn connect_from(server: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = if server.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if let Some(source) = source {
        socket.bind((source, 0).into())?;
    }
    let stream = socket.connect(server).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn ask_at(
    address: SocketAddr,
    source: Option<IpAddr>,
    request: &DnsRequest,
    question: &[u8],
    answers: Option<&Answers>,
) -> Result<Message, ExchangeError> {
    if !request.tcp {
        let answer = over_udp(address, source, &request.message, question, answers).await?;
        if !answer.metadata.truncation {
            return Ok(answer);
        }
    }
    over_tcp(address, source, &request.message, question, answers.cloned()).await
}

async fn over_udp(
    server: SocketAddr,
    source: Option<IpAddr>,
    asked: &Message,
    question: &[u8],
    answers: Option<&Answers>,
) -> Result<Message, ExchangeError> {
    let socket = udp_socket(server, source).await?;
    socket.send(question).await?;
    let mut buffer = [0; MAX_DATAGRAM];
    loop {
        let length = socket.recv(&mut buffer).await?;
        let octets = buffer.get(..length).unwrap_or_default();
        if let Ok(answer) = Message::from_vec(octets)
            && mismatch(asked, &answer).is_none()
        {
            match answers.cloned().map(|mut answers| answers.check(octets)) {
                None | Some(Ok(_)) => return Ok(answer),
                // A retry would be rejected in the same way.
                Some(Err(source @ AnswerError::Rejected { .. })) => return Err(source.into()),
                // An unverified datagram may be forged, so keep waiting (RFC 8945, section 5.4).
                Some(Err(_)) => {}
            }
        }
    }
}

async fn over_tcp(
    server: SocketAddr,
    source: Option<IpAddr>,
    asked: &Message,
    question: &[u8],
    answers: Option<Answers>,
) -> Result<Message, ExchangeError> {
    let mut stream = connect_from(server, source).await?;
    let length = u16::try_from(question.len())
        .map_err(|_| ExchangeError::Encode { reason: "the message exceeds 65535 octets".to_owned() })?;
    let mut framed = length.to_be_bytes().to_vec();
    framed.extend_from_slice(question);
    stream.write_all(&framed).await?;
    let mut buffer = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut buffer).await?;
    let answer =
        Message::from_vec(&buffer).map_err(|error| ExchangeError::BadAnswer { reason: error.to_string() })?;
    match mismatch(asked, &answer) {
        None => {
            if let Some(mut answers) = answers {
                answers.check(&buffer)?;
            }
            Ok(answer)
        }
        Some(reason) => Err(ExchangeError::BadAnswer { reason: reason.to_owned() }),
    }
}

#[cfg(test)]
mod tests;
