//! Answers requests from the zones in memory. Pure: bytes in, bytes out, no I/O.
//!
//! Invariants:
//! - Every parseable request gets exactly one response, and no input panics.
//! - Names outside the served zones are REFUSED, which reveals nothing about them.
//! - A request is answered as if the zones that it may not see did not exist.
//! - A UDP response never exceeds the client's payload size. The question is echoed byte for byte.

pub(crate) mod causes;
pub(crate) mod lookup;
mod pool_filter;
mod proof;
mod reply;
mod search;
pub(crate) mod unavailable;
pub(crate) mod zone_table;

use std::net::SocketAddr;
use std::sync::Arc;

use ordain_domain::ids::ZoneId;

use self::causes::Cause;
use self::lookup::{Found, find};
use self::reply::Reply;
pub(crate) use self::search::Need;
use self::search::Search;
use self::zone_table::{Cached, ZoneTable};
use super::wire::{Full, Names, Opcode, QName, Rcode, Request, Unreadable, Writer, class, kind};
use super::xfr::TransferRequest;
use super::zone::ZoneView;

/// Entries for name compression in one answer.
const NAME_SLOTS: usize = 64;
/// The UDP payload size without EDNS (RFC 1035, section 4.2.1).
const PLAIN_UDP: u16 = 512;

/// The transport protocol of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransportProtocol {
    Udp,
    Tcp,
}

/// The client that sent a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Peer {
    pub address: SocketAddr,
    pub carrier: TransportProtocol,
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

/// What a response is about. Responses with the same `labels` and `kind` count against the same rate limit, so that
/// varying the query name or type does not evade it.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Subject {
    /// The labels of the query name that matter: those of the answer's owner, of a wildcard's parent, of a zone cut, or
    /// else of the zone. None for errors.
    pub(crate) labels: usize,
    /// The type of the first answer.
    pub(crate) kind: Option<u16>,
    /// Why the request was refused or failed.
    pub(crate) cause: Option<Cause>,
    /// For a transfer, or a SOA query at the apex: the zone and the expire field of its SOA record.
    pub(crate) expire: Option<(ZoneId, u32)>,
}

impl Subject {
    /// The subject of an error response.
    pub(crate) fn failed(cause: Cause) -> Self {
        Self { cause: Some(cause), ..Self::default() }
    }

    /// Notes that the response starts with the SOA record of `zone`.
    fn with_soa_of(self, zone: &Cached) -> Self {
        let soa = zone.view().apex().set(kind::SOA).and_then(|set| set.records().next());
        let seconds =
            soa.and_then(|data| data.last_chunk::<8>()?.first_chunk()).copied().map(u32::from_be_bytes);
        Self { expire: seconds.map(|seconds| (zone.identity().0, seconds)), ..self }
    }
}

/// Why a request has no zone to be answered from.
enum Failure {
    Code(Rcode, Option<Cause>),
    Need(Need),
}

impl From<Rcode> for Failure {
    fn from(rcode: Rcode) -> Self {
        Self::Code(rcode, None)
    }
}

const fn refused(cause: Cause) -> Failure {
    Failure::Code(Rcode::Refused, Some(cause))
}

impl From<Need> for Failure {
    fn from(need: Need) -> Self {
        Self::Need(need)
    }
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

/// The authoritative server for all zones of a [`ZoneTable`].
pub struct Authority {
    zone_table: Arc<ZoneTable>,
    transfers: Box<dyn TransferPolicy>,
    max_udp: u16,
    only_signed: bool,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("zones", &self.zone_table.len()).finish_non_exhaustive()
    }
}

impl Authority {
    /// `max_udp` caps UDP responses, whatever payload size the client advertises.
    pub fn new(zone_table: Arc<ZoneTable>, transfers: impl TransferPolicy, max_udp: u16) -> Self {
        Self {
            zone_table,
            transfers: Box::new(transfers),
            max_udp: max_udp.max(PLAIN_UDP),
            only_signed: false,
        }
    }

    /// Whether queries and transfers are refused unless they are signed.
    #[must_use]
    pub const fn only_signed(mut self, only_signed: bool) -> Self {
        self.only_signed = only_signed;
        self
    }

    pub(crate) const fn requires_signature(&self) -> bool {
        self.only_signed
    }

    /// The served zones.
    #[must_use]
    pub const fn zone_table(&self) -> &Arc<ZoneTable> {
        &self.zone_table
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
                refusal.write_for(message, self.max_udp, out);
                Outcome::Answered
            }
        }
    }

    /// Answers an already parsed request. A zone that is not in memory gives SERVFAIL.
    pub fn answer_request(&self, request: &Request<'_>, peer: &Peer, out: &mut Vec<u8>) -> Outcome {
        match self.try_answer(request, peer, &[], out) {
            Ok((outcome, _)) => outcome,
            Err(_) => {
                self.fail(request, Rcode::ServFail, out);
                Outcome::Answered
            }
        }
    }

    /// Answers a request, or appends nothing and says what memory lacks. `listed` are the names whose
    /// [`Need::Listing`] has been met.
    pub(crate) fn try_answer(
        &self,
        request: &Request<'_>,
        peer: &Peer,
        listed: &[QName],
        out: &mut Vec<u8>,
    ) -> Result<(Outcome, Subject), Need> {
        let search = self.search(request, listed);
        let answered =
            if request.opcode == Opcode::Query && matches!(request.question.kind, kind::AXFR | kind::IXFR) {
                match self.transfer(request, peer, search) {
                    Ok(Transfer::Versions(transfer, zone)) => {
                        return Ok((Outcome::Transfer(transfer), Subject::default().with_soa_of(&zone)));
                    }
                    Ok(Transfer::OnlySoa(zone)) => {
                        #[expect(
                            clippy::redundant_closure_for_method_calls,
                            reason = "the method has fixed lifetimes"
                        )]
                        let written = self.write(request, zone.view(), peer, out, |reply| reply.only_soa());
                        Ok(written?.with_soa_of(&zone))
                    }
                    Err(failure) => Err(failure),
                }
            } else {
                match self.check(request, search) {
                    Ok(zone) => {
                        let subject =
                            self.write(request, zone.view(), peer, out, |reply| reply.resolve(search))?;
                        let question = &request.question;
                        let is_soa = question.kind == kind::SOA
                            && question.name.labels() == zone.view().origin_labels();
                        Ok(if is_soa { subject.with_soa_of(&zone) } else { subject })
                    }
                    Err(failure) => Err(failure),
                }
            };
        match answered {
            Ok(subject) => Ok((Outcome::Answered, subject)),
            Err(Failure::Code(rcode, cause)) => {
                self.fail(request, rcode, out);
                Ok((Outcome::Answered, Subject { cause, ..Subject::default() }))
            }
            Err(Failure::Need(need)) => Err(need),
        }
    }

    /// True if the request names a served zone itself.
    pub(crate) fn is_at_apex(&self, request: &Request<'_>, listed: &[QName]) -> Result<bool, Need> {
        match self.check(request, self.search(request, listed)) {
            Ok(zone) => Ok(zone.view().origin_labels() == request.question.name.labels()),
            Err(Failure::Code(..)) => Ok(false),
            Err(Failure::Need(need)) => Err(need),
        }
    }

    /// A valid TSIG key is sufficient authorization.
    pub(crate) fn may_transfer(&self, request: &Request<'_>, peer: &Peer) -> bool {
        request.scope.is_some() || self.transfers.allows(peer)
    }

    fn search<'s>(&'s self, request: &Request<'_>, listed: &'s [QName]) -> Search<'s> {
        Search { zone_table: &self.zone_table, scope: request.scope, listed }
    }

    /// Appends an empty answer with the TC bit.
    pub(crate) fn truncated(&self, request: &Request<'_>, out: &mut Vec<u8>) {
        let mut names = Names::<NAME_SLOTS>::any_case();
        let mut writer = Writer::reply(out, &mut names, request, usize::from(u16::MAX), self.max_udp);
        writer.truncate();
        writer.finish(Rcode::NoError);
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
    pub(crate) fn name_enclosing_zone(
        &self,
        request: &Request<'_>,
        peer: &Peer,
        listed: &[QName],
        out: &mut Vec<u8>,
    ) -> bool {
        let question = &request.question;
        let Ok(zone) = self.check(request, self.search(request, listed)) else { return false };
        let zone = zone.view();
        question.kind == kind::SOA
            && !zone.is_complete()
            && zone.origin_labels() < question.name.labels()
            && self.write(request, zone, peer, out, |reply| reply.deny(Rcode::NoError)).is_ok()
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
    fn check(&self, request: &Request<'_>, search: Search<'_>) -> Result<Arc<Cached>, Failure> {
        let question = &request.question;
        if request.edns.is_some_and(|edns| edns.version > 0) {
            return Err(Rcode::BadVers.into());
        }
        // The responder verifies signatures and sets the scope; no scope means no valid key (RFC 8945, section 5.2.1).
        if request.signed && request.scope.is_none() {
            return Err(Rcode::NotAuth.into());
        }
        if request.opcode == Opcode::Notify {
            // The responder handles NOTIFY for secondary zones before it gets here.
            return Err(Rcode::NotAuth.into());
        }
        match question.kind {
            0 | kind::OPT | kind::NXNAME => return Err(Rcode::FormErr.into()),
            kind::AXFR | kind::IXFR | kind::ANY => {}
            kind::FIRST_META..=kind::ANY => return Err(Rcode::NotImp.into()),
            _ => {}
        }
        if question.class != class::IN {
            return Err(refused(causes::OTHER_CLASS));
        }
        if self.only_signed && !request.signed {
            return Err(refused(causes::PROHIBITED));
        }
        let (name, labels) = (&question.name, question.name.labels());
        let Some(zone) = search.enclosing(name, labels)? else {
            return Err(match search.is_in_expired_zone(name) {
                true => Failure::Code(Rcode::ServFail, Some(causes::NO_ZONE_DATA)),
                false => refused(causes::NO_ZONE),
            });
        };
        if question.kind == kind::DS && zone.view().origin_labels() == labels && labels > 0 {
            // The parent zone answers for the DS set (RFC 4035, section 3.1.4.1). If the closest hosted zone above
            // delegates a name in between, the real parent is not hosted here, and the child answers.
            let is_parent = |above: &Arc<Cached>| {
                above.view().is_complete()
                    && !matches!(find(above.view(), name), (Found::Cut(_), cut) if cut < labels)
            };
            return Ok(search.enclosing(name, labels - 1)?.filter(is_parent).unwrap_or(zone));
        }
        Ok(zone)
    }

    fn transfer(&self, request: &Request<'_>, peer: &Peer, search: Search<'_>) -> Result<Transfer, Failure> {
        let question = &request.question;
        let incremental = question.kind == kind::IXFR;
        if incremental && request.known_serial.is_none() {
            return Err(Rcode::FormErr.into());
        }
        // RFC 5936, section 4.2: a transfer over UDP is not defined.
        if !incremental && peer.carrier == TransportProtocol::Udp {
            return Err(Rcode::NotImp.into());
        }
        let zone = self.check(request, search)?;
        if zone.view().origin_labels() != question.name.labels() {
            return Err(Failure::Code(Rcode::NotAuth, Some(causes::NOT_AN_APEX)));
        }
        if !self.may_transfer(request, peer) {
            return Err(refused(causes::PROHIBITED));
        }
        let (_, _, serial) = zone.identity();
        let up_to_date = request.known_serial.is_some_and(|known| known.is_at_least(serial));
        if incremental && up_to_date {
            return Ok(Transfer::OnlySoa(zone));
        }
        let (data, limit) = (zone.unpacked().ok_or(Rcode::ServFail)?, self.udp_limit(request));
        Ok(Transfer::Versions(Box::new(TransferRequest::new(request, data, *peer, limit)), zone))
    }

    /// The largest datagram that may answer a request.
    fn udp_limit(&self, request: &Request<'_>) -> u16 {
        request.edns.map_or(PLAIN_UDP, |edns| edns.payload.max(PLAIN_UDP)).min(self.max_udp)
    }

    /// The largest response to a request.
    pub(crate) fn limit(&self, request: &Request<'_>, peer: &Peer) -> usize {
        usize::from(match peer.carrier {
            TransportProtocol::Udp => self.udp_limit(request),
            TransportProtocol::Tcp => u16::MAX,
        })
    }

    fn write(
        &self,
        request: &Request<'_>,
        zone: ZoneView<'_>,
        peer: &Peer,
        out: &mut Vec<u8>,
        fill: impl FnOnce(&mut Reply<'_, '_, '_>) -> Result<Rcode, Full>,
    ) -> Result<Subject, Need> {
        let (start, mut names) = (out.len(), Names::any_case());
        let mut writer = Writer::reply(out, &mut names, request, self.limit(request, peer), self.max_udp);
        writer.authoritative();
        let mut reply = Reply::new(request, zone, &mut writer);
        let filled = fill(&mut reply);
        let Reply { mut subject, truncated_rcode, need, .. } = reply;
        if let Some(need) = need {
            out.truncate(start);
            return Err(need);
        }
        let rcode = filled.unwrap_or_else(|Full| match peer.carrier {
            TransportProtocol::Udp => {
                writer.truncate();
                truncated_rcode
            }
            TransportProtocol::Tcp => {
                writer.clear();
                subject.cause = Some(causes::TOO_LARGE);
                Rcode::ServFail
            }
        });
        writer.finish(rcode);
        Ok(subject)
    }
}

enum Transfer {
    Versions(Box<TransferRequest>, Arc<Cached>),
    OnlySoa(Arc<Cached>),
}

#[cfg(test)]
pub(super) mod tests;
