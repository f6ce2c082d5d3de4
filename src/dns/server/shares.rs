//! Shares the database between requests, so that a flood delays only its own kind.
//!
//! Invariants:
//! - A request is classified from memory, and meets the rate limit before it waits or reads.
//! - A request enters the lane of signed requests only once its signature is verified, because any sender can name a
//!   key.
//! - Each lane runs a bounded number of reads, and a client or a topic queues behind its own earlier requests.
//!   It takes its own turn before a shared one, which keeps its backlog out of the shared queue.
//!
//! These requests use the database, unless it is down:
//! - a SOA query or transfer that is signed, or comes from a listed address or one in `allow_transfer`, so that no
//!   secondary or worker sees an old serial;
//! - a SOA query for a zone's EXPIRE option;
//! - a query for a zone that is not in the cache, and any query just after the start;
//! - NOTIFY, updates, and signatures that no key in memory verifies.
//!
//! The rate limit counts such a request together with those of its kind for the same zone. Beyond the limit,
//! NOTIFY, updates and wrong signatures are dropped and never truncated. A correct signature exempts a request only
//! if this mdns has read its key before.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ordain_config::Network;
use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::fair_limit::Permit;
use tokio::time::timeout;

use super::responder::Responder;
use super::waiting_room::{Place, WaitingRoom};
use crate::dns::authority::{Peer, TransportProtocol, causes};
use crate::dns::tsig::Scope;
use crate::dns::wire::{Opcode, Rcode, Request, kind};
use crate::dns::xfr::Tenant;

/// Concurrent reads that are not batched: of one client or topic, and of a lane.
const READS_PER_CLIENT: usize = 2;
const READS_PER_LANE: usize = 3;
const READ_TURN_TIMEOUT: Duration = Duration::from_secs(2);
/// Zones that are being loaded for one kind of work: of one client, and of a lane. Small ones share a read,
/// so a lower limit makes each query of a busy resolver cost more.
const LOADS_PER_CLIENT: usize = 64;
const LOADS_PER_LANE: usize = 256;

/// How well a request's sender is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Lane {
    /// Its signature is correct.
    Signed,
    /// The configuration names its address as that of a worker or a secondary.
    Listed,
    Public,
}

#[derive(Debug, Default)]
pub(super) struct PerLane<T>([T; 3]);

impl<T> PerLane<T> {
    pub(super) const LANES: usize = 3;

    pub(super) fn new(mut make: impl FnMut() -> T) -> Self {
        Self(std::array::from_fn(|_| make()))
    }

    pub(super) const fn of(&self, lane: Lane) -> &T {
        let [signed, listed, public] = &self.0;
        match lane {
            Lane::Signed => signed,
            Lane::Listed => listed,
            Lane::Public => public,
        }
    }
}

/// What a request wants from the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Work {
    /// A SOA query that is not known to be below an apex.
    Serial,
    Records,
    Transfer,
    Notify,
    Update,
    /// Its key must be looked up first.
    Key,
}

/// What a request is about. A sender cannot make up new topics, because all unknown names have the same zone, `None`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Topic {
    pub(super) work: Work,
    pub(super) zone: Option<ZoneId>,
}

/// The shares that a request counts against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Claim {
    pub(super) lane: Lane,
    pub(super) client: IpAddr,
    pub(super) topic: Topic,
}

/// The address that stands for one subscriber: an IPv4 address or an IPv6 /64.
pub(super) fn subscriber(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

impl Responder {
    /// Names the networks of workers and secondaries. A block that is open to the public is left out.
    pub(crate) fn with_listed<'n>(mut self, networks: impl IntoIterator<Item = &'n Network>) -> Self {
        self.listed = networks.into_iter().copied().filter(Network::is_narrow).collect();
        self
    }

    /// A worker on the same host needs no entry, because it sends from the loopback address.
    pub(super) fn is_listed(&self, address: IpAddr) -> bool {
        let is_local = match address.to_canonical() {
            IpAddr::V4(address) => address == std::net::Ipv4Addr::LOCALHOST,
            IpAddr::V6(address) => address.is_loopback(),
        };
        is_local
            || self.listed.iter().any(|network| network.contains(address))
            || self.authority().zone_table().filter().is_secondary(address)
    }

    pub(super) fn claim(&self, peer: &Peer, is_verified: bool, topic: Topic) -> Claim {
        let lane = match is_verified {
            true => Lane::Signed,
            false if self.is_listed(peer.address.ip()) => Lane::Listed,
            false => Lane::Public,
        };
        Claim { lane, client: subscriber(peer.address.ip()), topic }
    }

    /// Gives a place to a request that memory cannot answer. Without one, its response, if any, is appended to `out`.
    pub(super) fn admit(
        &self,
        room: &Arc<WaitingRoom>,
        message: &[u8],
        peer: &Peer,
        out: &mut Vec<u8>,
    ) -> Option<Place> {
        let (start, mut options) = (out.len(), &[][..]);
        let read = match Request::is_update(message) {
            true => Request::read_update(message),
            false => Request::read_with_options(message, &mut options),
        };
        let Ok(mut request) = read else {
            let topic = Topic { work: Work::Update, zone: None };
            return room.enter(self.claim(peer, false, topic), message.len());
        };
        request.scope = request.signed.then(|| self.known_scope(message, &request)).flatten();
        let claim = self.claim(peer, request.scope.is_some(), self.topic(message, &request));
        if self.may_read(&mut request, options, peer, claim.topic, out) {
            if let Some(place) = room.enter(claim, message.len()) {
                return Some(place);
            }
            self.counters.overloaded();
            if peer.carrier == TransportProtocol::Tcp {
                self.fail(&request, peer, Rcode::ServFail.number(), Some(*causes::NOT_READY), out);
            }
        }
        self.counters.response(peer.carrier, out.get(start..).unwrap_or_default());
        None
    }

    fn topic(&self, message: &[u8], request: &Request<'_>) -> Topic {
        let name = &request.question.name;
        let (zone, is_below) = match self.authority().zone_table().deepest(name, name.labels(), request.scope)
        {
            Ok(Some(zone)) => (Some(zone.identity().0), zone.view().origin_labels() < name.labels()),
            Ok(None) => (None, false),
            Err(evicted) => (Some(evicted), false),
        };
        let work = match request.question.kind {
            _ if request.signed && request.scope.is_none() => Work::Key,
            _ if Request::is_update(message) => Work::Update,
            _ if request.opcode == Opcode::Notify => Work::Notify,
            kind::AXFR | kind::IXFR => Work::Transfer,
            kind::SOA if !is_below => Work::Serial,
            _ => Work::Records,
        };
        match request.scope {
            Some(Scope::Zone(own)) => Topic { work, zone: Some(own) },
            _ => Topic { work, zone },
        }
    }

    /// Waits for the right to make a read that is not shared with other requests. `None` on a timeout.
    pub(super) async fn read_turn(&self, claim: Claim) -> Option<[Permit; 4]> {
        let Claim { lane, client, topic } = claim;
        let turns = async {
            [
                self.turns.take(("read", claim), READS_PER_CLIENT).await,
                self.turns.take(("client's read", lane, client), READS_PER_CLIENT).await,
                self.turns.take(("topic's read", lane, topic), READS_PER_CLIENT).await,
                self.turns.take(("lane's read", lane), READS_PER_LANE).await,
            ]
        };
        timeout(READ_TURN_TIMEOUT, turns).await.ok()
    }

    /// Waits for the right to load a zone.
    pub(super) async fn load_turn(&self, claim: Claim, zone: ZoneId) -> [Permit; 3] {
        let Claim { lane, client, topic: Topic { work, .. } } = claim;
        [
            self.turns.take(("load", lane, work, client, zone), 1).await,
            self.turns.take(("client's load", lane, work, client), LOADS_PER_CLIENT).await,
            self.turns.take(("lane's load", lane, work), LOADS_PER_LANE).await,
        ]
    }

    /// Waits for one of `slots` concurrent transfers. Neither a client nor a lane can take all of them. Tenants get
    /// half of them, and one tenant a quarter.
    pub(super) async fn transfer_turn(
        &self,
        claim: Claim,
        tenant: Option<&Tenant>,
        slots: usize,
    ) -> Vec<Permit> {
        let mut turns = Vec::new();
        if let Some(tenant) = tenant {
            turns.push(self.tenant_transfers.take(tenant, slots.div_ceil(4)).await);
        }
        // Tenants count as the public, so that the two together still leave slots for the operator's name servers.
        let lane = if tenant.is_some() { Lane::Public } else { claim.lane };
        turns.push(self.turns.take(("client's transfer", lane, claim.client), slots - slots / 4).await);
        turns.push(self.turns.take(("lane's transfer", lane), slots - slots / 8).await);
        turns.push(self.turns.take("transfer", slots).await);
        turns
    }
}
