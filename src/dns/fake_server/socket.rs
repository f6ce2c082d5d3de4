//! Serves a fake name server's own copy of its zones over UDP and TCP.
//!
//! Invariant: the sockets stay open while services stop and start, and close with their runtime.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use hickory_proto::op::{Edns, Message, OpCode, ResponseCode};
use hickory_proto::rr::{Name as WireName, RData, Record, RecordType};
use ordain_domain::dns::name::Name;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::runtime::Handle;
use tokio::time::timeout;

use super::FakeServer;

/// A port that is free for TCP may be taken for UDP.
const BIND_ATTEMPTS: usize = 20;
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
const MAX_CNAME_CHAIN: usize = 8;
const MAX_RECEIVED_QUERIES: usize = 100_000;

/// A query that a fake name server has received on its socket.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReceivedQuery {
    /// The absolute name, in lower case.
    pub name: String,
    /// The type.
    pub kind: RecordType,
    /// When the query arrived, by the system's clock.
    pub time: Timestamp,
}

/// The two sockets of a free port.
#[derive(Debug)]
pub(crate) struct Sockets {
    pub(crate) address: SocketAddr,
    listener: TcpListener,
    socket: UdpSocket,
}

impl Sockets {
    pub(crate) async fn bind(host: IpAddr) -> io::Result<Self> {
        let attempt = async || {
            let listener = TcpListener::bind((host, 0)).await?;
            let address = listener.local_addr()?;
            Ok(Self { address, listener, socket: UdpSocket::bind(address).await? })
        };
        for _ in 1..BIND_ATTEMPTS {
            if let Ok(sockets) = attempt().await {
                return Ok(sockets);
            }
        }
        attempt().await
    }

    /// Gives the server this address, and serves it on the current runtime.
    pub(crate) fn serve(self, server: FakeServer) {
        let Self { address, listener, socket } = self;
        server.address.get_or_init(|| address);
        server.runtime.get_or_init(Handle::current);
        tokio::spawn(serve_datagrams(server.clone(), socket));
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve_connection(server.clone(), stream));
            }
        });
    }
}

impl FakeServer {
    /// The last 100 000 queries to its socket, answered or not, oldest first. Ordain's own checks are not among them.
    #[must_use]
    pub fn received_queries(&self) -> Vec<ReceivedQuery> {
        self.state.lock().received.iter().cloned().collect()
    }

    /// Empties the list of [`Self::received_queries`].
    pub fn clear_queries(&self) {
        self.state.lock().received.clear();
    }

    fn record(&self, query: &Message) {
        let Some(question) = query.queries.first().filter(|_| query.metadata.op_code == OpCode::Query) else {
            return;
        };
        let received = &mut self.state.lock().received;
        if received.len() == MAX_RECEIVED_QUERIES {
            received.pop_front();
        }
        let name = question.name().to_lowercase().to_ascii();
        received.push_back(ReceivedQuery { name, kind: question.query_type(), time: Clock::system().now() });
    }
}

async fn serve_datagrams(server: FakeServer, socket: UdpSocket) {
    let mut buffer = vec![0; usize::from(u16::MAX)];
    while let Ok((length, peer)) = socket.recv_from(&mut buffer).await {
        if let Some(response) =
            buffer.get(..length).and_then(|query| respond(&server, query, Message::max_payload))
        {
            // The client retries, as after any lost datagram.
            drop(socket.send_to(&response, peer).await);
        }
    }
}

async fn serve_connection(server: FakeServer, mut stream: TcpStream) -> io::Result<()> {
    loop {
        let length = timeout(IDLE_TIMEOUT, stream.read_u16()).await??;
        let mut query = vec![0; usize::from(length)];
        timeout(IDLE_TIMEOUT, stream.read_exact(&mut query)).await??;
        if let Some(response) = respond(&server, &query, |_| u16::MAX) {
            let length = u16::try_from(response.len()).map_err(io::Error::other)?;
            stream.write_all(&[length.to_be_bytes().as_slice(), &response].concat()).await?;
        }
    }
}

/// Returns `None` if the server is silent or the query malformed.
fn respond(server: &FakeServer, query: &[u8], max_size: fn(&Message) -> u16) -> Option<Vec<u8>> {
    let query = Message::from_vec(query).ok()?;
    server.record(&query);
    let mut response = answer_resolver(server, &query)?;
    response.edns = query.edns.is_some().then(Edns::new);
    let octets = response.to_vec().ok()?;
    if octets.len() <= usize::from(max_size(&query)) {
        Some(octets)
    } else {
        response.truncate().to_vec().ok()
    }
}

/// The whole response that a client of the socket gets. `None` if the server is silent.
pub(crate) fn answer_resolver(server: &FakeServer, query: &Message) -> Option<Message> {
    let mut response = server.answer(query)?;
    if query.metadata.op_code == OpCode::Query
        && response.metadata.authoritative
        && response.answers.is_empty()
    {
        let question = query.queries.first()?;
        let name = Name::parse(&question.name().to_ascii()).ok()?;
        let zones = server.zones();
        let zone = zones.get(&name).or_else(|| name.ancestors().find_map(|zone| zones.get(&zone)))?;
        search(zone, question.name().clone(), question.query_type(), &mut response);
    }
    Some(response)
}

/// Answers a query without an exact match. The worker's polls need only those, but a resolver also expects CNAMEs,
/// wildcards, and the SOA in a negative answer.
fn search(zone: &[Record], mut name: WireName, kind: RecordType, response: &mut Message) {
    let Some(soa) = zone.first() else { return };
    response.metadata.response_code = ResponseCode::NoError;
    for _ in 0..MAX_CNAME_CHAIN {
        let records = records_for(zone, &name);
        if records.is_none() {
            response.metadata.response_code = ResponseCode::NXDomain;
        }
        let mut records = records.unwrap_or_default();
        records.retain(|record| [kind, RecordType::CNAME].contains(&record.record_type()));
        response.answers.extend_from_slice(&records);
        match records.first().map(|record| &record.data) {
            Some(RData::CNAME(target)) if kind != RecordType::CNAME && soa.name.zone_of(target) => {
                name = target.0.clone();
            }
            Some(_) => return,
            None => return response.authorities.push(with_negative_ttl(soa.clone())),
        }
    }
}

/// Resolvers cache a negative answer for the TTL of its SOA, which the SOA's minimum limits (RFC 2308, section 3).
fn with_negative_ttl(mut soa: Record) -> Record {
    if let RData::SOA(data) = &soa.data {
        soa.ttl = soa.ttl.min(data.minimum);
    }
    soa
}

/// The records of `name`, or of the wildcard that covers it (RFC 4592). `None` if the name does not exist.
fn records_for(zone: &[Record], name: &WireName) -> Option<Vec<Record>> {
    let exists = |name: &WireName| zone.iter().any(|record| name.zone_of(&record.name));
    let mut encloser = name.clone();
    while !encloser.is_root() && !exists(&encloser) {
        encloser = encloser.base_name();
    }
    let owner = if encloser == *name { encloser } else { encloser.prepend_label("*").ok()? };
    let renamed = |record: &Record| Record::from_rdata(name.clone(), record.ttl, record.data.clone());
    exists(&owner).then(|| zone.iter().filter(|record| record.name == owner).map(renamed).collect())
}
