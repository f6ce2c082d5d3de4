//! Answers requests from the zones in memory. Pure: bytes in, bytes out, no I/O.
//!
//! Invariants:
//! - Every parseable request gets exactly one response, and no input panics.
//! - Names outside the served zones are REFUSED, which reveals nothing about them.
//! - A UDP response never exceeds the client's payload size. The question is echoed byte for byte.

pub mod lookup;
mod proof;
mod reply;
pub mod unavailable;
pub mod zone_table;

use std::net::SocketAddr;
use std::sync::Arc;

use self::reply::Reply;
use self::zone_table::Catalog;
use super::wire::{Full, Names, Opcode, Rcode, Request, Unreadable, Writer, class, kind};
use super::xfr::TransferRequest;
use super::zone::ZoneData;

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
                Ok(Transfer::OnlySoa(zone)) => {
                    self.write(request, &zone, peer, out, |reply| reply.only_soa())
                }
                Err(rcode) => self.fail(request, rcode, out),
            }
            return Outcome::Answered;
        }
        match self.check(request) {
            Ok(zone) => self.write(request, &zone, peer, out, |reply| reply.resolve(&self.catalog)),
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
        self.write(request, &zone, peer, out, |reply| reply.deny(Rcode::NoError));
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
        zone: &ZoneData,
        peer: &Peer,
        out: &mut Vec<u8>,
        fill: impl FnOnce(&mut Reply<'_, '_, '_>) -> Result<Rcode, Full>,
    ) {
        let limit = match peer.carrier {
            Carrier::Udp => self.udp_limit(request),
            Carrier::Tcp => u16::MAX,
        };
        let mut names = Names::any_case();
        let mut writer = Writer::reply(out, &mut names, request, usize::from(limit), self.max_udp);
        writer.authoritative();
        let filled = fill(&mut Reply::new(request, zone, &mut writer));
        let rcode = filled.unwrap_or_else(|Full| match peer.carrier {
            Carrier::Udp => {
                writer.truncate();
                Rcode::NoError
            }
            Carrier::Tcp => {
                writer.clear();
                Rcode::ServFail
            }
        });
        writer.finish(rcode);
    }
}

enum Transfer {
    Versions(TransferRequest),
    OnlySoa(Arc<ZoneData>),
}

#[cfg(test)]
pub(super) mod tests;
