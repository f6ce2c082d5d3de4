//! Outbound AXFR (RFC 5936) and IXFR (RFC 1995): requests, and packing records into messages.
//!
//! An IXFR response is one condensed difference from the journal. The whole zone is sent instead if the journal does
//! not reach back far enough, if the zone's default TTL has changed, or if the difference exceeds the zone's size,
//! `[mdns] ixfr_max_changes` or `ixfr_memory`.
//!
//! Invariants: the SOA comes first and last, and all messages are of one version. A failed transfer has no closing SOA,
//! so the client cannot mistake it for complete.

pub(crate) mod axfr_cache;
pub(crate) mod ixfr;

use std::sync::Arc;

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{ProjectId, ZoneId};
use thiserror::Error;

use self::ixfr::Difference;
use super::authority::{Peer, TransportProtocol};
use super::tsig::{ReplySigner, Scope};
use super::wire::options::{ExtendedError, Options};
use super::wire::{Edns, Names, Rcode, Request, append_record, flag, head, kind, opt, put, rrsig};
use super::zone::{Node, Part, ZoneData};

/// The largest message that TCP carries.
const MAX_MESSAGE: usize = u16::MAX as usize;
const NAME_SLOTS: usize = 4096;
const PREFIX: usize = 2;
const HEADER: usize = 12;
/// Octets of an OPT record without options.
const OPT_SIZE: usize = 11;
/// Octets for the options of the first message: EXPIRE and the longest NSID, or an error.
const MAX_OPTIONS: usize = 140;

/// The holder of a key that opens only one zone. The operator's name servers have the key of their pool instead.
#[derive(Debug, Hash)]
pub(crate) enum Tenant {
    /// The project of an update key.
    Project(ProjectId),
    /// The zone of a TSIG key, whose project mdns does not know.
    Zone(ZoneId),
}

/// An authorized transfer request.
#[derive(Debug)]
pub struct TransferRequest {
    id: u16,
    flags: u16,
    question: Box<[u8]>,
    edns: Option<Edns>,
    /// The data of the response's OPT record.
    options: Vec<u8>,
    zone: Arc<ZoneData>,
    known: Option<Serial>,
    peer: Peer,
    udp_limit: u16,
    signer: Option<ReplySigner>,
    tenant: Option<Tenant>,
}

impl TransferRequest {
    /// `udp_limit` is the client's UDP payload size.
    pub(crate) fn new(request: &Request<'_>, zone: Arc<ZoneData>, peer: Peer, udp_limit: u16) -> Self {
        Self {
            id: request.id,
            flags: request.flags,
            question: request.question.octets.into(),
            edns: request.edns,
            options: Vec::new(),
            zone,
            known: request.known_serial.filter(|_| request.question.kind == kind::IXFR),
            peer,
            udp_limit,
            signer: None,
            tenant: match request.scope {
                Some(Scope::Zone(id)) => Some(Tenant::Zone(id)),
                Some(Scope::Pool(_)) | None => None,
            },
        }
    }

    /// Sets the signer of the response.
    #[must_use]
    pub fn signed_by(mut self, signer: Option<ReplySigner>) -> Self {
        self.signer = signer;
        self
    }

    /// Notes the project whose update key signed the request.
    pub(crate) fn set_project(&mut self, project: ProjectId) {
        self.tenant = Some(Tenant::Project(project));
    }

    pub(crate) const fn tenant(&self) -> Option<&Tenant> {
        self.tenant.as_ref()
    }

    /// Sets the EDNS options of the first message.
    pub(crate) fn set_options(&mut self, options: Options<'_>) {
        self.options = options.to_wire(MAX_OPTIONS);
    }

    /// The client's serial, for IXFR.
    #[must_use]
    pub const fn known(&self) -> Option<Serial> {
        self.known
    }

    #[must_use]
    pub const fn protocol(&self) -> TransportProtocol {
        self.peer.carrier
    }

    pub(crate) const fn peer(&self) -> &Peer {
        &self.peer
    }

    pub(crate) const fn is_signed(&self) -> bool {
        self.signer.is_some()
    }

    /// The zone as it is in memory.
    #[must_use]
    pub const fn zone(&self) -> &Arc<ZoneData> {
        &self.zone
    }

    /// True if cached messages fit this request: the question spells the zone's name in its stored case.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        self.question.split_last_chunk::<4>().is_some_and(|(name, _)| *name == *self.zone.apex().owner())
    }

    /// A length-prefixed SERVFAIL response.
    #[must_use]
    pub fn failure(&self, payload: u16) -> Vec<u8> {
        self.failure_with(None, payload)
    }

    /// Like [`Self::failure`], with its cause.
    pub(crate) fn failure_with(&self, error: Option<ExtendedError<'_>>, payload: u16) -> Vec<u8> {
        let error = error.and_then(|error| error.for_client(self.signer.is_some()));
        let mut frames = Frames::new(self, MAX_MESSAGE, payload);
        if let Some(seal) = &mut frames.seal {
            seal.flags |= Rcode::ServFail.number();
            seal.options = Options { error, ..Options::default() }.to_wire(MAX_OPTIONS);
        }
        frames.close()
    }
}

/// A record that no message can hold.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("a record of type {kind} is too large for any message")]
pub(crate) struct TooLarge {
    pub kind: u16,
}

/// Adds the request-specific fields to messages: id, flags, question, OPT record and signatures.
#[derive(Debug)]
pub(crate) struct Seal {
    id: u16,
    flags: u16,
    /// For the first message.
    question: Option<Box<[u8]>>,
    edns: Option<(Edns, u16)>,
    options: Vec<u8>,
    signer: Option<ReplySigner>,
}

impl Seal {
    /// `payload` goes into the OPT record, if the request had one.
    #[must_use]
    pub(crate) fn of(request: &TransferRequest, payload: u16) -> Self {
        Self {
            id: request.id,
            flags: flag::QR | flag::AA | (request.flags & (flag::RD | flag::CD)),
            question: Some(request.question.clone()),
            edns: request.edns.map(|edns| (edns, payload)),
            options: request.options.clone(),
            signer: request.signer.clone(),
        }
    }

    /// Completes the next message, which has its length in front.
    pub(crate) fn complete(&mut self, frame: &mut Vec<u8>) {
        put(frame, PREFIX, self.id);
        put(frame, PREFIX + 2, self.flags);
        if let Some(question) = self.question.take()
            && let Some(section) =
                frame.get_mut(PREFIX + HEADER..).and_then(|rest| rest.get_mut(..question.len()))
        {
            section.copy_from_slice(&question);
        }
        if let Some((edns, payload)) = self.edns.take() {
            opt(frame, edns, payload, Rcode::NoError);
            let at = frame.len() - 2;
            put(frame, at, u16::try_from(self.options.len()).unwrap_or(0));
            frame.append(&mut self.options);
            put(frame, PREFIX + HEADER - 2, 1);
        }
        if let Some(signer) = &mut self.signer {
            signer.sign(frame, PREFIX);
        }
        let length = u16::try_from(frame.len() - PREFIX).unwrap_or(0);
        put(frame, 0, length);
    }

    /// A completed copy of the next message.
    #[must_use]
    pub(crate) fn completed(&mut self, message: &[u8]) -> Vec<u8> {
        let mut frame = Vec::with_capacity(message.len() + room(self.signer.as_ref()) + self.options.len());
        frame.extend_from_slice(message);
        self.complete(&mut frame);
        frame
    }
}

/// The most octets that a [`Seal`] adds to a message, apart from the options of the first.
fn room(signer: Option<&ReplySigner>) -> usize {
    OPT_SIZE + signer.map_or(0, ReplySigner::room)
}

/// Packs records into length-prefixed messages.
#[derive(Debug)]
pub(crate) struct Frames {
    limit: usize,
    questions: u16,
    records: u16,
    /// None if messages are completed elsewhere.
    seal: Option<Seal>,
    /// Octets kept free for what completes a message.
    room: usize,
    /// Further octets kept free in the first message.
    options: usize,
    frame: Vec<u8>,
    names: Box<Names<NAME_SLOTS>>,
}

impl Frames {
    /// Starts a response in messages of at most `limit` octets, unless a single record is larger. The first message has
    /// the question and, if the request had one, an OPT record with `payload`.
    #[must_use]
    pub(crate) fn new(request: &TransferRequest, limit: usize, payload: u16) -> Self {
        let seal = Seal::of(request, payload);
        Self { seal: Some(seal), ..Self::incomplete(request, limit) }
    }

    /// Like [`Self::new`], but the caller completes the messages with a [`Seal`].
    #[must_use]
    pub(crate) fn incomplete(request: &TransferRequest, limit: usize) -> Self {
        let mut frames = Self::further(request, limit);
        let (name, rest) = request.question.split_at_checked(request.question.len() - 4).unwrap_or_default();
        frames.names.write(&mut frames.frame, PREFIX, name);
        frames.frame.extend_from_slice(rest);
        frames.questions = 1;
        frames.options = request.options.len();
        frames
    }

    /// Like [`Self::incomplete`], for later messages, which omit the question.
    fn further(request: &TransferRequest, limit: usize) -> Self {
        Self {
            limit: limit.clamp(512, MAX_MESSAGE),
            room: room(request.signer.as_ref()),
            options: 0,
            seal: None,
            questions: 0,
            records: 0,
            frame: blank(limit),
            names: Box::new(Names::keeping_case()),
        }
    }

    /// Adds a record and returns the previous message if it became full. Fails if the record fits no message. A
    /// signature gets its Original TTL instead of `ttl`.
    pub(crate) fn push(
        &mut self,
        owner: &[u8],
        kind: u16,
        ttl: u32,
        data: &[u8],
    ) -> Result<Option<Vec<u8>>, TooLarge> {
        let mark = self.frame.len();
        append_record(
            &mut self.frame,
            &mut self.names,
            PREFIX,
            owner,
            kind,
            rrsig::ttl(kind, ttl, data),
            data,
        );
        let size = self.frame.len() - PREFIX + self.room + self.options;
        if size <= self.limit || self.records == 0 && size <= MAX_MESSAGE {
            self.records += 1;
            return Ok(None);
        }
        if self.records == 0 {
            return Err(TooLarge { kind });
        }
        self.frame.truncate(mark);
        let full = self.close();
        let again = self.push(owner, kind, ttl, data)?;
        debug_assert!(again.is_none(), "the first record of a message never completes it");
        Ok(Some(full))
    }

    /// The last message.
    #[must_use]
    pub(crate) fn finish(mut self) -> Vec<u8> {
        self.close()
    }

    /// Completes the message and begins the next, which needs no question (RFC 5936, section 2.2.1).
    fn close(&mut self) -> Vec<u8> {
        head(&mut self.frame, PREFIX, 0, 0, [self.questions, self.records, 0, 0]);
        if let Some(seal) = &mut self.seal {
            seal.complete(&mut self.frame);
        }
        self.names.clear();
        self.questions = 0;
        self.options = 0;
        self.records = 0;
        std::mem::replace(&mut self.frame, blank(self.limit))
    }
}

/// An empty message with a zeroed header.
fn blank(limit: usize) -> Vec<u8> {
    let mut frame = Vec::with_capacity(limit + PREFIX);
    frame.extend_from_slice(&[0; PREFIX + HEADER]);
    frame
}

/// A record: its owner, type, time to live and data.
type Record<'r> = (&'r [u8], u16, u32, &'r [u8]);

/// All messages of a transfer of the version in memory, one by one, for a [`Seal`] to complete.
pub(crate) fn whole_zone(
    request: &TransferRequest,
    limit: usize,
) -> impl Iterator<Item = Result<Vec<u8>, TooLarge>> + Send {
    let zone = &request.zone;
    let records = soa(zone).chain(but_soa(zone.nodes())).chain(soa(zone));
    pack(Frames::incomplete(request, limit), records)
}

/// The messages of one part of the zone. The first part adds the opening SOA; `None` gives the closing SOA.
pub(crate) fn part_of_zone<'r>(
    request: &'r TransferRequest,
    limit: usize,
    part: Option<Part<'r>>,
    is_first: bool,
) -> impl Iterator<Item = Result<Vec<u8>, TooLarge>> + Send {
    let frames = if is_first { Frames::incomplete(request, limit) } else { Frames::further(request, limit) };
    let edge = (is_first || part.is_none()).then(|| soa(&request.zone));
    pack(frames, edge.into_iter().flatten().chain(but_soa(part.into_iter().flat_map(Part::nodes))))
}

fn soa(zone: &ZoneData) -> impl Iterator<Item = Record<'_>> + Send {
    zone.soa().records().map(|data| (zone.apex().owner(), kind::SOA, zone.soa().ttl(), data))
}

fn but_soa<'r>(nodes: impl Iterator<Item = &'r Node> + Send) -> impl Iterator<Item = Record<'r>> + Send {
    let sets = nodes.flat_map(|node| node.sets().iter().map(move |set| (node.owner(), set)));
    sets.filter(|(_, set)| set.kind() != kind::SOA)
        .flat_map(|(owner, set)| set.records().map(move |data| (owner, set.kind(), set.ttl(), data)))
}

/// Packs records into messages. Yields nothing if there is no content.
fn pack<'r>(
    frames: Frames,
    mut records: impl Iterator<Item = Record<'r>> + Send,
) -> impl Iterator<Item = Result<Vec<u8>, TooLarge>> + Send {
    let mut frames = Some(frames);
    std::iter::from_fn(move || {
        let packing = frames.as_mut()?;
        for (owner, kind, ttl, data) in records.by_ref() {
            match packing.push(owner, kind, ttl, data) {
                Ok(None) => {}
                Ok(Some(frame)) => return Some(Ok(frame)),
                Err(too_large) => {
                    frames = None;
                    return Some(Err(too_large));
                }
            }
        }
        frames.take().filter(|last| last.questions + last.records > 0).map(|last| Ok(last.finish()))
    })
}

/// The messages of an incremental transfer.
pub(crate) fn what_changed<'d>(
    request: &TransferRequest,
    difference: &'d Difference,
    origin: &'d [u8],
    limit: usize,
    payload: u16,
) -> impl Iterator<Item = Result<Vec<u8>, TooLarge>> + Send + use<'d> {
    let records = difference
        .in_order(origin)
        .flat_map(|(owner, set)| set.records().map(move |data| (owner, set.kind(), set.ttl(), data)));
    pack(Frames::new(request, limit, payload), records)
}

/// The UDP response to IXFR: the difference if it fits, or else the SOA alone, which makes the client retry over TCP
/// (RFC 1995, section 2).
#[must_use]
pub(crate) fn in_one_datagram(
    request: &TransferRequest,
    difference: Option<&Difference>,
    payload: u16,
) -> Vec<u8> {
    let limit = usize::from(request.udp_limit);
    let origin = request.zone.version().origin.to_wire();
    if let Some(difference) = difference {
        let mut messages = what_changed(request, difference, &origin, limit, payload);
        if let (Some(Ok(message)), None) = (messages.next(), messages.next())
            && message.len() <= limit + PREFIX
        {
            return message.get(PREFIX..).unwrap_or_default().to_vec();
        }
    }
    let mut frames = Frames::new(request, limit, payload);
    let zone = &request.zone;
    for data in zone.soa().records() {
        // A single SOA record always fits.
        drop(frames.push(zone.apex().owner(), kind::SOA, zone.soa().ttl(), data));
    }
    frames.finish().get(PREFIX..).unwrap_or_default().to_vec()
}
