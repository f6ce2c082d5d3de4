//! In-memory secondary name servers behind [`Exchange`]. They accept NOTIFY, transfer zones and simulate failures.
//!
//! Invariants:
//! - Like BIND, a server answers only for added zones, with SERVFAIL until the first transfer.
//! - Adding a zone, NOTIFY and recovery start a transfer; a query never does.
//! - All waiting uses tokio's clock.

pub(crate) mod socket;

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use hickory_proto::op::{Message, Metadata, OpCode, ResponseCode};
use hickory_proto::rr::{RData, Record, RecordType};
use hickory_proto::serialize::binary::BinEncodable as _;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::time::sleep;

pub use self::socket::ReceivedQuery;
use super::client::{
    Arrived, Assembly, DnsRequest, Exchange, ExchangeError, Incoming, TransferError, TransferLimits,
};

/// Where the servers transfer zones from.
#[async_trait]
pub trait TransferSource: Send + Sync {
    /// All records of the zone, its SOA record first; `None` if there is no such zone or no answer.
    async fn transfer(&self, zone: &Name) -> Option<Vec<Record>>;
}

/// How a server behaves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ServerBehaviour {
    #[default]
    Normal,
    /// It answers nothing and transfers nothing.
    Silent,
    /// It answers REFUSED to everything and transfers nothing.
    Refusing,
    /// It answers SERVFAIL to everything and transfers nothing.
    Failing,
}

/// A set of fake servers, by address.
#[derive(Clone)]
pub struct FakeNet {
    source: Arc<dyn TransferSource>,
    servers: Arc<Mutex<BTreeMap<HostPort, FakeServer>>>,
}

/// One server; clones are the same server.
#[derive(Clone)]
pub struct FakeServer {
    source: Arc<dyn TransferSource>,
    state: Arc<Mutex<State>>,
    /// Set once it serves a socket.
    pub address: Arc<OnceLock<SocketAddr>>,
    /// The runtime of its socket. Transfers run there, because the test's thread may block or have none.
    pub runtime: Arc<OnceLock<Handle>>,
}

#[derive(Default)]
struct State {
    behaviour: ServerBehaviour,
    lag: Duration,
    omits_signatures: bool,
    refuses_transfers: bool,
    zones: BTreeMap<Name, Vec<Record>>,
    notified: Vec<(Name, Option<Serial>)>,
    queries: usize,
    /// The newest queries that have arrived on the socket.
    received: VecDeque<ReceivedQuery>,
    /// The zones that a reset returns to.
    seed: BTreeMap<Name, Vec<Record>>,
    /// A transfer that began before a reset is discarded.
    resets: u64,
}

impl FakeNet {
    /// A net without servers.
    #[must_use]
    pub fn new(source: Arc<dyn TransferSource>) -> Self {
        Self { source, servers: Arc::default() }
    }

    /// Returns the server at this address, creating it on first use.
    #[must_use]
    pub fn server(&self, at: &HostPort) -> FakeServer {
        let new = || FakeServer {
            source: Arc::clone(&self.source),
            state: Arc::default(),
            address: Arc::default(),
            runtime: Arc::default(),
        };
        self.servers.lock().entry(at.clone()).or_insert_with(new).clone()
    }

    pub(crate) fn has_server(&self, at: &HostPort) -> bool {
        self.servers.lock().contains_key(at)
    }

    /// Transfers a zone from the server at this address. `None` if there is no such server, or it is silent.
    pub(crate) fn transfer(
        &self,
        at: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
    ) -> Option<Result<Arrived, TransferError>> {
        let server = self.servers.lock().get(at).cloned()?;
        let state = server.state.lock();
        let records = state.zones.get(zone).filter(|_| !state.refuses_transfers);
        match (state.behaviour, records) {
            (ServerBehaviour::Silent, _) => None,
            (ServerBehaviour::Normal, Some(records)) => Some(assemble(zone, records, limits)),
            _ => Some(Err(TransferError::Refused { code: ResponseCode::Refused })),
        }
    }

    /// Keeps each server's zones for [`Self::reset`].
    pub(crate) fn save_seed(&self) {
        for server in self.servers.lock().values() {
            let mut state = server.state.lock();
            state.seed = state.zones.clone();
        }
    }

    /// Makes each server a new one that has its saved zones.
    pub fn reset(&self) {
        for server in self.servers.lock().values() {
            let mut state = server.state.lock();
            let seed = std::mem::take(&mut state.seed);
            let resets = state.resets + 1;
            *state = State { zones: seed.clone(), seed, resets, ..State::default() };
        }
    }
}

#[async_trait]
impl Exchange for FakeNet {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        let found = self.servers.lock().get(server).cloned();
        match found.and_then(|server| server.answer(&request.message)) {
            Some(answer) => Ok(answer),
            None => {
                sleep(request.timeout).await;
                Err(ExchangeError::TimedOut { limit: request.timeout })
            }
        }
    }
}

impl FakeServer {
    /// Adds the zone and transfers it. Returns false if it was already added.
    pub fn add_zone(&self, zone: &Name) -> bool {
        let is_new = {
            let zones = &mut self.state.lock().zones;
            let is_new = !zones.contains_key(zone);
            zones.entry(zone.clone()).or_default();
            is_new
        };
        if is_new {
            self.start_transfer(zone.clone());
        }
        is_new
    }

    /// Removes the zone. Returns false if it was not there.
    pub fn remove_zone(&self, zone: &Name) -> bool {
        self.state.lock().zones.remove(zone).is_some()
    }

    /// Sets the behaviour. Returning to normal transfers every zone, like a restart.
    pub fn behave(&self, behaviour: ServerBehaviour) {
        let zones: Vec<Name> = {
            let mut state = self.state.lock();
            state.behaviour = behaviour;
            state.zones.keys().cloned().collect()
        };
        for zone in zones {
            self.start_transfer(zone);
        }
    }

    #[must_use]
    pub fn behaviour(&self) -> ServerBehaviour {
        self.state.lock().behaviour
    }

    /// Delays every transfer. In a world with sockets, each change is served at least this late. Otherwise a delayed
    /// transfer also brings the changes that were made meanwhile.
    pub fn lag(&self, lag: Duration) {
        self.state.lock().lag = lag;
    }

    /// Makes it answer without signatures, like a server whose DNSSEC support is off.
    pub fn omit_signatures(&self, omit: bool) {
        self.state.lock().omits_signatures = omit;
    }

    /// Makes it refuse to send its zones, as a server with `allow-transfer { none; }` does.
    #[doc(hidden)]
    pub fn refuse_transfers(&self, refuse: bool) {
        self.state.lock().refuses_transfers = refuse;
    }

    /// True if the zone was added.
    #[must_use]
    pub fn has_zone(&self, zone: &Name) -> bool {
        self.state.lock().zones.contains_key(zone)
    }

    /// The serial it shows, if it serves the zone and has transferred it.
    #[must_use]
    pub fn serial(&self, zone: &Name) -> Option<Serial> {
        self.state.lock().zones.get(zone).and_then(|records| serial_of(records))
    }

    /// All added zones with their records.
    #[must_use]
    pub fn zones(&self) -> BTreeMap<Name, Vec<Record>> {
        self.state.lock().zones.clone()
    }

    /// The records it holds of that name and type.
    #[must_use]
    pub fn records(&self, zone: &Name, name: &Name, kind: RecordType) -> Vec<Record> {
        let state = self.state.lock();
        let all = state.zones.get(zone).map(Vec::as_slice).unwrap_or_default();
        all.iter().filter(|r| r.record_type() == kind && is(&r.name, name)).cloned().collect()
    }

    /// The zones and serials of the NOTIFY messages received since the last call.
    #[must_use]
    pub fn notified(&self) -> Vec<(Name, Option<Serial>)> {
        std::mem::take(&mut self.state.lock().notified)
    }

    /// The number of queries received, answered or not.
    #[must_use]
    pub fn queries(&self) -> usize {
        self.state.lock().queries
    }

    pub fn answer(&self, question: &Message) -> Option<Message> {
        let mut answer = Message::response(question.metadata.id, question.metadata.op_code);
        answer.metadata = Metadata::response_from_request(&question.metadata);
        answer.queries.clone_from(&question.queries);
        let (Some(query), mut state) = (question.queries.first(), self.state.lock()) else { return None };
        if question.metadata.op_code == OpCode::Query {
            state.queries += 1;
        }
        let name = Name::parse(&query.name().to_ascii()).ok()?;
        let code = match state.behaviour {
            ServerBehaviour::Silent => return None,
            ServerBehaviour::Refusing => ResponseCode::Refused,
            ServerBehaviour::Failing => ResponseCode::ServFail,
            ServerBehaviour::Normal if question.metadata.op_code == OpCode::Notify => {
                state.notified.push((name.clone(), serial_of(&question.answers)));
                if state.zones.contains_key(&name) {
                    drop(state);
                    self.start_transfer(name);
                    answer.metadata.authoritative = true;
                    ResponseCode::NoError
                } else {
                    ResponseCode::NotAuth
                }
            }
            ServerBehaviour::Normal if question.metadata.op_code != OpCode::Query => ResponseCode::Refused,
            ServerBehaviour::Normal => {
                let wants_signatures = question.edns.as_ref().is_some_and(|edns| edns.flags().dnssec_ok);
                state.query(&name, query.query_type(), wants_signatures, &mut answer)
            }
        };
        answer.metadata.response_code = code;
        Some(answer)
    }

    fn start_transfer(&self, zone: Name) {
        let server = self.clone();
        let resets = self.state.lock().resets;
        let runtime = self.runtime.get().cloned().unwrap_or_else(Handle::current);
        runtime.spawn(async move {
            let lag = server.state.lock().lag;
            // Users' tests on the paused clock rely on the order of events without this copy.
            let delays_each_change = !lag.is_zero() && server.runtime.get().is_some();
            let earlier = if delays_each_change { server.source.transfer(&zone).await } else { None };
            sleep(lag).await;
            if server.state.lock().behaviour != ServerBehaviour::Normal {
                return;
            }
            let Some(records) = server.source.transfer(&zone).await else { return };
            let records = earlier.filter(|earlier| is_newer(&records, earlier)).unwrap_or(records);
            let mut state = server.state.lock();
            if state.resets != resets {
                return;
            }
            let Some(held) = state.zones.get_mut(&zone) else { return };
            if is_newer(&records, held) {
                *held = records;
            }
        });
    }
}

impl State {
    fn query(
        &self,
        name: &Name,
        kind: RecordType,
        wants_signatures: bool,
        answer: &mut Message,
    ) -> ResponseCode {
        let above = name.ancestors().find_map(|zone| self.zones.get(&zone));
        let own = self.zones.get(name);
        // A DS record belongs to the parent.
        let zone = if kind == RecordType::DS { above.or(own) } else { own.or(above) };
        let Some(records) = zone else { return ResponseCode::Refused };
        if serial_of(records).is_none() {
            return ResponseCode::ServFail;
        }
        answer.metadata.authoritative = true;
        let of_name: Vec<&Record> = records.iter().filter(|record| is(&record.name, name)).collect();
        answer.add_answers(of_name.iter().copied().filter(|record| record.record_type() == kind).cloned());
        if wants_signatures && !self.omits_signatures {
            answer.add_answers(of_name.iter().copied().filter(|record| signs(record, kind)).cloned());
        }
        if of_name.is_empty() { ResponseCode::NXDomain } else { ResponseCode::NoError }
    }
}

/// `records` begins with the SOA record.
fn assemble(zone: &Name, records: &[Record], limits: &TransferLimits) -> Result<Arrived, TransferError> {
    let mut assembly = Assembly::new(zone.clone(), limits.records, limits.octets);
    for record in records.iter().chain(records.first()) {
        let mut message = Message::response(0, OpCode::Query);
        message.add_answer(record.clone());
        let octets =
            message.to_vec().map_err(|_| TransferError::Malformed { reason: "a record is too long" })?;
        let mut incoming = Incoming::read(&octets)?;
        let head = incoming.head()?;
        let data = incoming.data(&head)?;
        assembly.add(head.name, Ttl::from_wire(head.ttl), data)?;
    }
    assembly.finish()
}

/// True for an RRSIG record that covers this type.
fn signs(record: &Record, kind: RecordType) -> bool {
    let covered = u16::from(kind).to_be_bytes();
    record.record_type() == RecordType::RRSIG
        && record.data.to_bytes().is_ok_and(|data| data.starts_with(&covered))
}

fn is_newer(records: &[Record], other: &[Record]) -> bool {
    serial_of(records).is_some_and(|serial| serial_of(other).is_none_or(|other| serial.is_newer_than(other)))
}

fn serial_of(records: &[Record]) -> Option<Serial> {
    records.iter().find_map(|record| match &record.data {
        RData::SOA(soa) => Some(Serial::new(soa.serial)),
        _ => None,
    })
}

fn is(theirs: &hickory_proto::rr::Name, ours: &Name) -> bool {
    Name::parse(&theirs.to_ascii()).is_ok_and(|theirs| theirs == *ours)
}

impl fmt::Debug for FakeNet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.servers.lock().iter()).finish()
    }
}

impl fmt::Debug for FakeServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let state = self.state.lock();
        let zones: BTreeMap<_, _> =
            state.zones.iter().map(|(name, records)| (name, serial_of(records))).collect();
        f.debug_struct("FakeServer")
            .field("behaviour", &state.behaviour)
            .field("zones", &zones)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
