//! A transfer over one connection (RFC 5936, section 4).
//!
//! Invariants: every wait has a timeout, and nothing is read after the closing SOA. With a key, all returned data is
//! covered by a signature.

use std::io;
use std::net::{IpAddr, SocketAddr};

use hickory_proto::op::ResponseCode;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::client::TlsStream;
use tokio_util::either::Either;

use super::message::Incoming;
use super::response::{Fetched, Response};
use super::{Fetch, TransferError, TransferLimits};
use crate::dns::client::socket::{connect_from, in_order};
use crate::dns::tsig::{AnswerError, SignedBy};

/// The size of the TCP length prefix.
const PREFIX: usize = 2;
const SOA: u16 = 6;
const IXFR: u16 = 251;
const AXFR: u16 = 252;
const IN: u16 = 1;
/// Header flag masks.
const QR: u16 = 0x8000;
const OPCODE: u16 = 0x7800;
const TC: u16 = 0x0200;
const RCODE: u16 = 0x000f;

/// Transfers a zone, trying each of the master's addresses in turn. `sources` are the name server's own addresses.
pub(in crate::dns::client) async fn fetch(
    request: Fetch<'_>,
    sources: &[IpAddr],
) -> Result<Fetched, TransferError> {
    let Fetch { master, limits, .. } = request;
    let deadline = Instant::now() + limits.total;
    let found = tokio::net::lookup_host((master.host.as_str(), master.port));
    let addresses: Vec<SocketAddr> = within(limits, deadline, found).await??.collect();
    let mut outcome = Err(TransferError::NoAddress { host: master.host.clone() });
    for address in addresses {
        outcome = fetch_from_any(address, sources, request, deadline).await;
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

/// Connects from the addresses that a NOTIFY would leave from, until the master accepts one.
async fn fetch_from_any(
    address: SocketAddr,
    sources: &[IpAddr],
    request: Fetch<'_>,
    deadline: Instant,
) -> Result<Fetched, TransferError> {
    let mut refused = Vec::new();
    let mut failure = None;
    for source in in_order(address, sources).await {
        let mut used = None;
        match fetch_at(address, source, &mut used, request, deadline).await {
            Err(TransferError::Refused { code }) => {
                refused.extend(used.map(|ip| ip.to_string()));
                failure = Some(TransferError::RefusedFrom { code, sources: refused.join(" and ") });
            }
            // A firewall or a missing route may stop only this source. A master that the system's own choice does not
            // reach is down, and further timeouts would only delay the next master.
            Err(error) if may_depend_on_source(&error) && (source.is_some() || !refused.is_empty()) => {
                failure = failure.filter(|_| !refused.is_empty()).or(Some(error));
            }
            outcome => return outcome,
        }
    }
    Err(failure.unwrap_or_else(|| TransferError::NoAddress { host: request.master.host.clone() }))
}

const fn may_depend_on_source(error: &TransferError) -> bool {
    matches!(
        error,
        TransferError::Io { .. }
            | TransferError::TimedOut { .. }
            | TransferError::CutShort { records: 0 }
            | TransferError::BadSignature { .. }
    )
}

/// Repeats a failed IXFR as AXFR on a new connection, unless the master was sending the whole zone already. Sets `used`
/// to the connection's local address.
async fn fetch_at(
    address: SocketAddr,
    source: Option<IpAddr>,
    used: &mut Option<IpAddr>,
    request: Fetch<'_>,
    deadline: Instant,
) -> Result<Fetched, TransferError> {
    let Fetch { zone, limits, signed_by, known, mut incremental, .. } = request;
    loop {
        let mut response = Response::new(zone, known, incremental, limits);
        let stream = within(limits, deadline, connect(address, source, used, request)).await??;
        match read_response(stream, &mut response, rand::random(), limits, deadline, signed_by).await {
            Ok(()) => return response.finish(),
            Err(error) if response.since.is_none() || response.is_whole_zone() => return Err(error),
            Err(error) => tracing::info!(%zone, %address, %error, "IXFR failed; trying AXFR"),
        }
        incremental = false;
    }
}

async fn connect(
    address: SocketAddr,
    source: Option<IpAddr>,
    used: &mut Option<IpAddr>,
    request: Fetch<'_>,
) -> io::Result<Either<TcpStream, TlsStream<TcpStream>>> {
    let stream = connect_from(address, source).await?;
    *used = Some(stream.local_addr()?.ip());
    match request.tls {
        Some((client, host)) => client.connect(host, stream).await.map(Either::Right),
        None => Ok(Either::Left(stream)),
    }
}

/// Applies the step and total timeouts to one step.
async fn within<T>(
    limits: &TransferLimits,
    deadline: Instant,
    step: impl Future<Output = T>,
) -> Result<T, TransferError> {
    let step_ends = Instant::now() + limits.wait;
    let (until, limit) =
        if step_ends < deadline { (step_ends, limits.wait) } else { (deadline, limits.total) };
    timeout_at(until, step).await.map_err(|_| TransferError::TimedOut { limit })
}

/// Requests the whole zone on a connection and reads it.
#[cfg(any(test, feature = "fuzzing"))]
pub(super) async fn read_zone<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    zone: &Name,
    id: u16,
    limits: &TransferLimits,
    deadline: Instant,
    signed_by: Option<&SignedBy>,
) -> Result<super::Arrived, TransferError> {
    let mut response = Response::new(zone, None, false, limits);
    read_response(stream, &mut response, id, limits, deadline, signed_by).await?;
    response.finish()?.into_zone()
}

/// Sends the request for `response` on a connection, and reads until that is complete.
pub(super) async fn read_response<S: AsyncRead + AsyncWrite + Unpin>(
    mut stream: S,
    response: &mut Response,
    id: u16,
    limits: &TransferLimits,
    deadline: Instant,
    signed_by: Option<&SignedBy>,
) -> Result<(), TransferError> {
    let mut question = question(&response.zone, response.since, id);
    let mut answers = signed_by.map(|by| by.sign(&mut question, PREFIX));
    let length = u16::try_from(question.len().saturating_sub(PREFIX)).unwrap_or_default();
    if let Some(front) = question.first_chunk_mut() {
        *front = length.to_be_bytes();
    }
    within(limits, deadline, stream.write_all(&question)).await??;
    within(limits, deadline, stream.flush()).await??;
    let (mut octets, mut message, mut is_first) = (0, Vec::new(), true);
    while !response.is_complete() {
        let received = within(limits, deadline, receive(&mut stream, &mut message)).await??;
        if !received {
            return Err(TransferError::CutShort { records: response.records });
        }
        octets += message.len();
        if octets > limits.octets {
            return Err(TransferError::TooLarge { what: "octets", limit: limits.octets });
        }
        // An unsigned error response is reported as unsigned, since its content cannot be trusted.
        if let Some(answers) = &mut answers {
            answers.check(&message)?;
        }
        let mut incoming = Incoming::read(&message)?;
        check(&incoming, response, id, is_first)?;
        is_first = false;
        if incoming.answers == 0 {
            return Err(TransferError::Malformed { reason: "it holds no records" });
        }
        while let Some((name, ttl, data)) = incoming.record()? {
            response.add(name, ttl, data)?;
        }
    }
    if answers.is_some_and(|answers| !answers.is_complete()) {
        return Err(AnswerError::Unsigned.into());
    }
    Ok(())
}

/// Encodes the query, after a placeholder for its length. With a serial it is for IXFR.
fn question(zone: &Name, since: Option<Serial>, id: u16) -> Vec<u8> {
    let mut message = vec![0, 0];
    message.extend([id, 0, 1, 0, u16::from(since.is_some()), 0].map(u16::to_be_bytes).as_flattened());
    zone.write_wire(&mut message);
    message.extend([if since.is_some() { IXFR } else { AXFR }, IN].map(u16::to_be_bytes).as_flattened());
    if let Some(serial) = since {
        // Only the serial of this SOA counts, so its names are the root and its timers zero.
        let data = [&[0, 0][..], &serial.number().to_be_bytes(), &[0; 16]].concat();
        zone.write_wire(&mut message);
        message.extend([SOA, IN, 0, 0, 22].map(u16::to_be_bytes).as_flattened());
        message.extend(data);
    }
    message
}

/// Receives one message; false if the connection ended before it.
async fn receive<S: AsyncRead + Unpin>(stream: &mut S, message: &mut Vec<u8>) -> Result<bool, TransferError> {
    let mut length = [0; 2];
    let mut have = 0;
    while have < length.len() {
        match stream.read(length.get_mut(have..).unwrap_or_default()).await? {
            0 => return Ok(false),
            more => have += more,
        }
    }
    message.clear();
    message.resize(usize::from(u16::from_be_bytes(length)), 0);
    match stream.read_exact(message).await {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Validates a response header (RFC 5936, sections 2.2.1 and 2.2.2). Only the first message needs the question. The AA
/// bit is ignored, because Knot DNS does not set it.
fn check(incoming: &Incoming<'_>, response: &Response, id: u16, is_first: bool) -> Result<(), TransferError> {
    let not_ours = |reason| Err(TransferError::NotOurs { reason });
    let flags = incoming.flags;
    if flags & QR == 0 || flags & OPCODE != 0 {
        return not_ours("QR bit is not set");
    }
    if incoming.id != id {
        return not_ours("id mismatch");
    }
    let code = flags & RCODE;
    if code != 0 {
        let code = ResponseCode::from(0, u8::try_from(code).unwrap_or_default());
        return Err(TransferError::Refused { code });
    }
    let asked = if response.since.is_some() { IXFR } else { AXFR };
    let is_question =
        |(name, kind, class): &(Name, u16, u16)| *name == response.zone && (*kind, *class) == (asked, IN);
    match incoming.questions.as_slice() {
        [] if !is_first => {}
        [question] if is_question(question) => {}
        _ => return not_ours("question mismatch"),
    }
    if flags & TC != 0 {
        return Err(TransferError::Malformed { reason: "it is truncated" });
    }
    Ok(())
}
