//! Answers requests from the zones in memory. Pure: bytes in, bytes out, no I/O.
//!
//! Invariants:
//! - Every parseable request gets exactly one response, and no input panics.
//! - Names outside the served zones are REFUSED, which reveals nothing about them.
//! - A UDP response never exceeds the client's payload size. The question is echoed byte for byte.

pub mod lookup;
pub mod unavailable;
pub mod zone_table;

use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::Arc;

use self::lookup::{Located, locate};
use self::zone_table::Catalog;
use super::wire::{Full, Names, Opcode, QName, Rcode, Request, Section, Unreadable, Writer, class, kind};
use super::xfr::TransferRequest;
use super::zone::{Node, RrSet, ZoneData};
use crate::domain::dns::name::MAX_WIRE;

/// The longest CNAME chain that is followed.
const MAX_ALIASES: usize = 16;
/// The most hosts whose addresses go into the additional section.
const MAX_HOSTS: usize = 16;
/// Entries for name compression in one answer.
const NAME_SLOTS: usize = 64;
/// The UDP payload size without EDNS (RFC 1035, section 4.2.1).
const PLAIN_UDP: u16 = 512;

/// The transport protocol of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Carrier {
    Udp,
    Tcp,
}

/// The client that sent a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    pub address: SocketAddr,
    pub carrier: Carrier,
}

/// The result of handling a request.
#[derive(Debug)]
pub enum Outcome {
    /// The answer was appended to the buffer.
    Answered,
    /// No answer is due.
    Silent,
    /// The answer is a zone transfer, which takes more than one message.
    Transfer(Box<TransferRequest>),
}

/// Decides which clients may transfer zones.
pub trait TransferPolicy: Send + Sync + 'static {
    fn allows(&self, peer: &Peer) -> bool;
}

impl<F: Fn(&Peer) -> bool + Send + Sync + 'static> TransferPolicy for F {
    fn allows(&self, peer: &Peer) -> bool {
        self(peer)
    }
}

/// The authoritative server for all zones of a [`Catalog`].
pub struct Authority {
    catalog: Arc<Catalog>,
    transfers: Box<dyn TransferPolicy>,
    max_udp: u16,
    only_signed: bool,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("zones", &self.catalog.len()).finish_non_exhaustive()
    }
}

impl Authority {
    /// `max_udp` caps UDP responses, whatever payload size the client advertises.
    pub fn new(catalog: Arc<Catalog>, transfers: impl TransferPolicy, max_udp: u16) -> Self {
        Self { catalog, transfers: Box::new(transfers), max_udp: max_udp.max(PLAIN_UDP), only_signed: false }
    }

    /// Whether queries and transfers are refused unless they are signed.
    #[must_use]
    pub const fn only_signed(mut self, only_signed: bool) -> Self {
        self.only_signed = only_signed;
        self
    }

    /// The served zones.
    #[must_use]
    pub const fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// The UDP payload size advertised in OPT records.
    #[must_use]
    pub const fn payload(&self) -> u16 {
        self.max_udp
    }

    /// Answers one message; an answer is appended to `out`.
    pub fn answer(&self, message: &[u8], peer: &Peer, out: &mut Vec<u8>) -> Outcome {
        match Request::read(message) {
            Ok(request) => self.answer_request(&request, peer, out),
            Err(Unreadable::Silent) => Outcome::Silent,
            Err(Unreadable::Refuse(refusal)) => {
                refusal.write(out);
                Outcome::Answered
            }
        }
    }

    /// Answers an already parsed request.
    pub fn answer_request(&self, request: &Request<'_>, peer: &Peer, out: &mut Vec<u8>) -> Outcome {
        if request.opcode == Opcode::Query && matches!(request.question.kind, kind::AXFR | kind::IXFR) {
            match self.transfer(request, peer) {
                Ok(Transfer::Versions(transfer)) => return Outcome::Transfer(Box::new(transfer)),
                Ok(Transfer::OnlySoa(zone)) => self.write(request, peer, out, |reply| {
                    reply.soa(&zone, zone.soa().ttl(), Section::Answer)?;
                    Ok(Rcode::NoError)
                }),
                Err(rcode) => self.fail(request, rcode, out),
            }
            return Outcome::Answered;
        }
        match self.check(request) {
            Ok(zone) => self.write(request, peer, out, |reply| reply.resolve(&zone, &self.catalog)),
            Err(rcode) => self.fail(request, rcode, out),
        }
        Outcome::Answered
    }

    /// Appends an answer without records.
    pub fn fail(&self, request: &Request<'_>, rcode: Rcode, out: &mut Vec<u8>) {
        let mut names = Names::<NAME_SLOTS>::any_case();
        Writer::reply(out, &mut names, request, usize::from(u16::MAX), self.max_udp).finish(rcode);
    }

    /// Like [`Self::fail`], for any response code below 16.
    pub(crate) fn fail_with_number(&self, request: &Request<'_>, rcode: u16, out: &mut Vec<u8>) {
        let mut names = Names::<NAME_SLOTS>::any_case();
        Writer::reply(out, &mut names, request, usize::from(u16::MAX), self.max_udp)
            .finish_with_number(rcode);
    }

    /// Answers a SOA query below the apex of a zone whose records are not in memory, which would be refused. Update
    /// clients find the zone of a name in that way. Returns false, and appends nothing, for any other request.
    pub(crate) fn name_enclosing_zone(&self, request: &Request<'_>, peer: &Peer, out: &mut Vec<u8>) -> bool {
        let question = &request.question;
        let is_below = |zone: &Arc<ZoneData>| zone.origin_labels() < question.name.labels();
        let zone = self.check(request).ok().filter(|zone| question.kind == kind::SOA && !zone.is_complete());
        let Some(zone) = zone.filter(is_below) else { return false };
        self.write(request, peer, out, |reply| reply.deny(&zone, Rcode::NoError));
        true
    }

    /// The error code for an invalid NOTIFY, or `None` if it is valid.
    #[must_use]
    pub fn notify_flaw(&self, request: &Request<'_>) -> Option<Rcode> {
        let question = &request.question;
        if request.edns.is_some_and(|edns| edns.version > 0) {
            Some(Rcode::BadVers)
        } else if request.signed && request.scope.is_none() || question.class != class::IN {
            Some(Rcode::NotAuth)
        } else if question.kind != kind::SOA {
            Some(Rcode::NotImp)
        } else {
            None
        }
    }

    /// Appends the answer to a NOTIFY (RFC 1996, section 3.8).
    pub fn acknowledge(&self, request: &Request<'_>, rcode: Rcode, out: &mut Vec<u8>) {
        let mut names = Names::<NAME_SLOTS>::any_case();
        let mut writer = Writer::reply(out, &mut names, request, usize::from(u16::MAX), self.max_udp);
        if rcode == Rcode::NoError {
            writer.authoritative();
        }
        writer.finish(rcode);
    }

    /// Validates the request and finds the zone to answer from.
    fn check(&self, request: &Request<'_>) -> Result<Arc<ZoneData>, Rcode> {
        let question = &request.question;
        if request.edns.is_some_and(|edns| edns.version > 0) {
            return Err(Rcode::BadVers);
        }
        // The responder verifies signatures and sets the scope; no scope means no valid key (RFC 8945, section 5.2.1).
        if request.signed && request.scope.is_none() {
            return Err(Rcode::NotAuth);
        }
        if request.opcode == Opcode::Notify {
            // The responder handles NOTIFY for secondary zones before it gets here.
            return Err(Rcode::NotAuth);
        }
        match question.kind {
            0 | kind::OPT => return Err(Rcode::FormErr),
            kind::AXFR | kind::IXFR | kind::ANY => {}
            kind::FIRST_META..=kind::ANY => return Err(Rcode::NotImp),
            _ => {}
        }
        if question.class != class::IN {
            return Err(Rcode::Refused);
        }
        if self.only_signed && !request.signed {
            return Err(Rcode::Refused);
        }
        let zone = self.catalog.enclosing_in(&question.name, request.scope).ok_or(Rcode::Refused)?;
        if question.kind == kind::DS && zone.origin_labels() == question.name.labels() {
            // A parent without the delegation does not know that the name exists.
            let has_cut = |parent: &Arc<ZoneData>| {
                parent.node(question.name.key()).is_some_and(|node| node.set(kind::NS).is_some())
            };
            return Ok(self.catalog.above(&question.name, request.scope).filter(has_cut).unwrap_or(zone));
        }
        Ok(zone)
    }

    fn transfer(&self, request: &Request<'_>, peer: &Peer) -> Result<Transfer, Rcode> {
        let question = &request.question;
        let incremental = question.kind == kind::IXFR;
        if incremental && request.known_serial.is_none() {
            return Err(Rcode::FormErr);
        }
        // RFC 5936, section 4.2: a transfer over UDP is not defined.
        if !incremental && peer.carrier == Carrier::Udp {
            return Err(Rcode::NotImp);
        }
        let zone = self.check(request)?;
        if zone.origin_labels() != question.name.labels() {
            return Err(Rcode::NotAuth);
        }
        // A valid TSIG key is sufficient authorization.
        if request.scope.is_none() && !self.transfers.allows(peer) {
            return Err(Rcode::Refused);
        }
        let up_to_date = request.known_serial.is_some_and(|known| known.is_at_least(zone.version().serial));
        if incremental && up_to_date {
            return Ok(Transfer::OnlySoa(zone));
        }
        let limit = self.udp_limit(request);
        Ok(Transfer::Versions(TransferRequest::new(request, zone, *peer, limit)))
    }

    /// The largest datagram that may answer a request.
    fn udp_limit(&self, request: &Request<'_>) -> u16 {
        request.edns.map_or(PLAIN_UDP, |edns| edns.payload.max(PLAIN_UDP)).min(self.max_udp)
    }

    fn write(
        &self,
        request: &Request<'_>,
        peer: &Peer,
        out: &mut Vec<u8>,
        fill: impl FnOnce(&mut Reply<'_, '_>) -> Result<Rcode, Full>,
    ) {
        let limit = match peer.carrier {
            Carrier::Udp => self.udp_limit(request),
            Carrier::Tcp => u16::MAX,
        };
        let mut names = Names::any_case();
        let writer = Writer::reply(out, &mut names, request, usize::from(limit), self.max_udp);
        let mut reply = Reply { request, writer };
        reply.writer.authoritative();
        let rcode = fill(&mut reply).unwrap_or_else(|Full| match peer.carrier {
            Carrier::Udp => {
                reply.writer.truncate();
                Rcode::NoError
            }
            Carrier::Tcp => {
                reply.writer.clear();
                Rcode::ServFail
            }
        });
        reply.writer.finish(rcode);
    }
}

enum Transfer {
    Versions(TransferRequest),
    OnlySoa(Arc<ZoneData>),
}

/// A response being built from one zone.
struct Reply<'r, 'o> {
    request: &'r Request<'r>,
    writer: Writer<'o, NAME_SLOTS>,
}

impl<'r> Reply<'r, '_> {
    /// Fills in the answer to the question.
    fn resolve<'a>(&mut self, zone: &'a ZoneData, catalog: &Catalog) -> Result<Rcode, Full>
    where
        'r: 'a,
    {
        if !zone.is_complete() {
            return self.resolve_soa(zone);
        }
        let question = &self.request.question;
        let wanted = question.kind;
        let mut name = Cow::Borrowed(&question.name);
        let mut owner: Cow<'a, [u8]> = Cow::Borrowed(question.asked_name());
        // Stop following aliases that lead into a closer zone; the resolver continues from there.
        let scope = self.request.scope;
        let is_missing = |name: &QName| catalog.missing().is_between(zone.origin_labels(), name, scope);
        let is_here = |name: &QName| {
            let nearest = catalog.enclosing_in(name, scope);
            nearest.is_some_and(|nearest| nearest.origin_key() == zone.origin_key()) && !is_missing(name)
        };
        let mut aliases: [Option<&Node>; MAX_ALIASES] = [None; MAX_ALIASES];
        for at in 0..MAX_ALIASES {
            let located = locate(zone, &name);
            if at == 0 && !matches!(located, Located::Cut { .. }) && is_missing(&name) {
                return Ok(Rcode::ServFail);
            }
            let node = match located {
                Located::Here(node) | Located::Wildcard(node) => node,
                Located::Cut { node, labels } if wanted == kind::DS && labels == name.labels() => node,
                Located::Cut { node, labels } => return self.refer(zone, node, labels, at > 0),
                Located::Redirect { node, labels } => {
                    let Some(alias) = self.redirect(&owner, &name, node, labels)? else {
                        return Ok(Rcode::YxDomain);
                    };
                    let Some(key) = QName::read(&alias) else { return Ok(Rcode::ServFail) };
                    if matches!(wanted, kind::CNAME | kind::ANY) || !is_here(&key) {
                        return Ok(Rcode::NoError);
                    }
                    (owner, name) = (Cow::Owned(alias), Cow::Owned(key));
                    continue;
                }
                Located::Nowhere => return self.deny(zone, Rcode::NxDomain),
            };
            if wanted == kind::ANY {
                // RFC 8482, section 4.1: answer ANY with a single RRset.
                return match node.sets().iter().min_by_key(|set| set.size()) {
                    Some(set) => self.set(&owner, set).map(|()| Rcode::NoError),
                    None => self.deny(zone, Rcode::NoError),
                };
            }
            if let Some(set) = node.set(wanted) {
                self.set(&owner, set)?;
                self.add_addresses(zone, set);
                return Ok(Rcode::NoError);
            }
            let Some(alias) = node.set(kind::CNAME) else {
                return self.deny(zone, Rcode::NoError);
            };
            if aliases.iter().flatten().any(|seen| std::ptr::eq(*seen, node)) {
                return Ok(Rcode::ServFail);
            }
            if let Some(slot) = aliases.get_mut(at) {
                *slot = Some(node);
            }
            self.set(&owner, alias)?;
            let Some((target, key)) = alias.records().next().and_then(|t| Some((t, QName::read(t)?))) else {
                return Ok(Rcode::ServFail);
            };
            if !is_here(&key) {
                return Ok(Rcode::NoError);
            }
            owner = Cow::Borrowed(target);
            name = Cow::Owned(key);
        }
        Ok(Rcode::NoError)
    }

    /// Adds the DNAME and its synthesized CNAME, and returns the target. `None` if the target name is too long.
    fn redirect(
        &mut self,
        owner: &[u8],
        name: &QName,
        node: &Node,
        labels: usize,
    ) -> Result<Option<Vec<u8>>, Full> {
        let Some(set) = node.set(kind::DNAME) else { return Ok(None) };
        self.set(node.owner(), set)?;
        let below = owner.len() - name.last(labels).len();
        let mut alias = owner.get(..below).unwrap_or_default().to_vec();
        alias.extend(set.records().next().unwrap_or_default());
        if alias.len() > MAX_WIRE {
            return Ok(None);
        }
        self.writer.record(Section::Answer, owner, kind::CNAME, set.ttl(), &alias)?;
        Ok(Some(alias))
    }

    /// Answers for a zone of which only the SOA record is in memory.
    fn resolve_soa(&mut self, zone: &ZoneData) -> Result<Rcode, Full> {
        let question = &self.request.question;
        if question.kind == kind::SOA && question.name.labels() == zone.origin_labels() {
            self.soa(zone, zone.soa().ttl(), Section::Answer)?;
            return Ok(Rcode::NoError);
        }
        self.writer.unauthoritative();
        Ok(Rcode::Refused)
    }

    fn set(&mut self, owner: &[u8], set: &RrSet) -> Result<(), Full> {
        self.writer.set(Section::Answer, owner, set)
    }

    fn soa(&mut self, zone: &ZoneData, ttl: u32, section: Section) -> Result<(), Full> {
        let owner = zone.apex().owner();
        zone.soa().records().try_for_each(|data| self.writer.record(section, owner, kind::SOA, ttl, data))
    }

    /// A negative answer (RFC 2308, section 2).
    fn deny(&mut self, zone: &ZoneData, rcode: Rcode) -> Result<Rcode, Full> {
        self.soa(zone, zone.negative_ttl(), Section::Authority)?;
        Ok(rcode)
    }

    /// Adds a referral: the delegation's NS records and the required in-domain glue (RFC 9471).
    fn refer(
        &mut self,
        zone: &ZoneData,
        cut: &Node,
        labels: usize,
        after_alias: bool,
    ) -> Result<Rcode, Full> {
        if !after_alias {
            self.writer.unauthoritative();
        }
        let Some(servers) = cut.set(kind::NS) else { return Ok(Rcode::ServFail) };
        self.writer.set(Section::Authority, cut.owner(), servers)?;
        let (inside, elsewhere): (Vec<_>, Vec<_>) =
            servers.records().filter_map(QName::read).partition(|host| host.last(labels) == cut.key());
        inside.iter().try_for_each(|host| self.addresses(zone, host))?;
        let _: Result<(), Full> = elsewhere.iter().try_for_each(|host| self.addresses(zone, host));
        Ok(Rcode::NoError)
    }

    /// Adds the addresses of an RRset's target hosts while there is room. They are optional.
    fn add_addresses(&mut self, zone: &ZoneData, set: &RrSet) {
        let before_host = match set.kind() {
            kind::NS => 0,
            kind::MX => 2,
            kind::SRV => 6,
            _ => return,
        };
        let hosts = set.records().filter_map(|data| QName::read(data.get(before_host..)?));
        let mut added: [Option<&Node>; MAX_HOSTS] = [None; MAX_HOSTS];
        for node in hosts.filter_map(|host| zone.node(host.key())) {
            if added.iter().flatten().any(|seen| std::ptr::eq(*seen, node)) {
                continue;
            }
            let Some(slot) = added.iter_mut().find(|slot| slot.is_none()) else { return };
            *slot = Some(node);
            if self.addresses_at(node).is_err() {
                return;
            }
        }
    }

    /// Adds the addresses of one host, each set whole or not at all.
    fn addresses(&mut self, zone: &ZoneData, host: &QName) -> Result<(), Full> {
        zone.node(host.key()).map_or(Ok(()), |node| self.addresses_at(node))
    }

    fn addresses_at(&mut self, node: &Node) -> Result<(), Full> {
        for set in [kind::A, kind::AAAA].into_iter().filter_map(|kind| node.set(kind)) {
            self.writer.set(Section::Additional, node.owner(), set)?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests;
