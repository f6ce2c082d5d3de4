//! Handles requests for the listeners, from memory or after a database check.
//!
//! Invariants: the SOA record or transfer that a secondary or a worker gets is at least as new as the last publish
//! committed before the request, unless the database is unavailable. No request reads the database without a place in a
//! waiting room.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ordain_config::Network;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits};
use tokio::sync::mpsc;

use super::backing::Backing;
use super::beacon::BeaconState;
use super::cookie::Cookies;
use super::counters::Counters;
use super::edns::{ExpirySource, wants_expire};
use super::on_demand::{ZoneSource, shows_serial};
use super::rate_limit::RateLimiter;
use super::refusals::RefusalLog;
use super::shares::{Claim, PerLane};
use super::signed::Updates;
use super::waiting_room::WaitingRoom;
use crate::dns::authority::{Authority, Outcome, Peer, TransportProtocol, causes};
use crate::dns::wire::{Opcode, QName, Rcode, Request, Unreadable, kind};
use crate::dns::xfr::axfr_cache::PackedZones;
use crate::dns::xfr::{TransferRequest, in_one_datagram};

/// The capacity of the message channel in [`Responder::exchange`].
const EXCHANGE_QUEUE: usize = 16;
/// The size of the waiting room for TCP, TLS, HTTPS and QUIC.
pub(super) const STREAM_PLACES: usize = 1000;

#[derive(Debug)]
pub enum Reply {
    /// No response is sent.
    Silent,
    /// One message.
    Message(Vec<u8>),
    /// A zone transfer; see [`Responder::transfer`].
    Transfer(Box<TransferRequest>),
}

pub struct Responder {
    authority: Authority,
    pub(super) backing: Arc<dyn Backing>,
    /// Receives dynamic updates. If it is `None`, they get NOTIMP.
    pub(super) updates: Option<Arc<dyn Updates>>,
    /// Load the zones that are not in memory. If this is `None`, all zones must be in memory.
    pub(super) sources: Option<PerLane<Box<dyn ZoneSource>>>,
    /// Reads when a secondary zone expires. If it is `None`, all zones count as primary.
    pub(super) expiries: Option<Arc<dyn ExpirySource>>,
    pub(super) cookies: Option<Cookies>,
    pub(super) nsid: Option<Box<[u8]>>,
    pub(super) limiter: Option<RateLimiter>,
    /// The networks of workers and secondaries.
    pub(super) listed: Vec<Network>,
    /// The waiting room for the requests of [`Self::respond`]. The UDP listeners have their own.
    room: Arc<WaitingRoom>,
    pub(super) turns: FairLimit,
    /// The half of the transfers that tenants may use.
    pub(super) tenant_transfers: FairLimit,
    pub(super) max_transfers: usize,
    pub(super) message_size: u16,
    pub(super) clock: Clock,
    pub(super) packed: PackedZones,
    pub(crate) counters: Counters,
    pub(super) refusals: RefusalLog,
    pub(crate) beacon: Arc<BeaconState>,
    suspended: AtomicBool,
}

impl std::fmt::Debug for Responder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Responder").field("authority", &self.authority).finish_non_exhaustive()
    }
}

impl Responder {
    /// Runs at most `transfers` transfers concurrently, in messages of about `message_size` octets.
    pub fn new(authority: Authority, backing: Arc<dyn Backing>, transfers: usize, message_size: u16) -> Self {
        Self {
            authority,
            backing,
            updates: None,
            sources: None,
            expiries: None,
            cookies: None,
            nsid: None,
            limiter: None,
            listed: Vec::new(),
            room: WaitingRoom::new(STREAM_PLACES),
            turns: FairLimit::new(Limits::NONE),
            tenant_transfers: FairLimit::with_reserve(Limits {
                running: transfers.div_ceil(2),
                ..Limits::NONE
            }),
            max_transfers: transfers,
            message_size,
            clock: Clock::system(),
            packed: PackedZones::default(),
            counters: Counters::default(),
            refusals: RefusalLog::default(),
            beacon: Arc::default(),
            suspended: AtomicBool::new(false),
        }
    }

    /// Sets the clock for TSIG.
    #[must_use]
    pub const fn with_clock(mut self, clock: Clock) -> Self {
        self.clock = clock;
        self
    }

    /// Sets the destination of dynamic updates.
    pub(crate) fn with_updates(self, updates: Option<Arc<dyn Updates>>) -> Self {
        Self { updates, ..self }
    }

    /// Sets the source of the zones that are not in memory. Each lane gets one of its own, so that lanes share no queue.
    pub(crate) fn with_sources<S: ZoneSource>(self, make: impl Fn() -> S) -> Self {
        Self { sources: Some(PerLane::new(|| Box::new(make()) as Box<dyn ZoneSource>)), ..self }
    }

    /// While suspended, every request but the beacon's gets SERVFAIL, so that its sender asks another server.
    pub(crate) fn suspend(&self, suspended: bool) {
        self.suspended.store(suspended, Ordering::Relaxed);
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.suspended.load(Ordering::Relaxed)
    }

    /// The part that answers from memory.
    #[must_use]
    pub const fn authority(&self) -> &Authority {
        &self.authority
    }

    /// Answers from memory, appending to `out`. `None` if the request needs [`Self::respond`].
    pub fn respond_now(&self, message: &[u8], peer: &Peer, out: &mut Vec<u8>) -> Option<Outcome> {
        self.respond_inline(message, peer, false, out)
    }

    /// Like [`Self::respond_now`]. `is_fresh` says that [`Self::refresh`] has run since the request arrived.
    pub(super) fn respond_inline(
        &self,
        message: &[u8],
        peer: &Peer,
        is_fresh: bool,
        out: &mut Vec<u8>,
    ) -> Option<Outcome> {
        let start = out.len();
        let outcome = self.answer_from_memory(message, peer, is_fresh, out);
        if matches!(outcome, Some(Outcome::Answered)) {
            self.counters.response(peer.carrier, out.get(start..).unwrap_or_default());
        }
        outcome
    }

    /// Like [`Self::respond_inline`], but the caller counts the response.
    pub(super) fn answer_from_memory(
        &self,
        message: &[u8],
        peer: &Peer,
        is_fresh: bool,
        out: &mut Vec<u8>,
    ) -> Option<Outcome> {
        let (start, mut options) = (out.len(), &[][..]);
        let mut read = Request::read_with_options(message, &mut options);
        let request = match &mut read {
            Ok(request) if request.signed || request.opcode == Opcode::Notify => return None,
            Ok(request) => request,
            Err(Unreadable::Silent) => return Some(Outcome::Silent),
            Err(Unreadable::Refuse(_)) if self.updates.is_some() && Request::is_update(message) => {
                return None;
            }
            Err(Unreadable::Refuse(refusal)) => {
                self.refuse(message, refusal, peer, out);
                return Some(Outcome::Answered);
            }
        };
        if self.beacon.answer(request, out) {
            return Some(Outcome::Answered);
        }
        if self.is_suspended() {
            return None;
        }
        if shows_serial(request)
            && !is_fresh
            && self.needs_refresh(request, peer, wants_expire(request, options), &[]).unwrap_or(true)
        {
            return None;
        }
        let Some(client) = self.read_options(request, options, peer, out) else {
            return Some(Outcome::Answered);
        };
        let (outcome, subject) = self.authority.try_answer(request, peer, &[], out).ok()?;
        self.report_refusal(request, peer, out.get(start..).unwrap_or_default());
        let is_dropped = matches!(outcome, Outcome::Answered)
            && !self.release(request, (peer, &client), subject, out, start);
        Some(if is_dropped { Outcome::Silent } else { outcome })
    }

    /// The name of an unsigned SOA query that [`Self::respond_inline`] can answer after a [`Self::refresh`],
    /// because its zone is in memory.
    pub(super) fn only_outdated(&self, message: &[u8], peer: &Peer) -> Option<QName> {
        let mut options = &[][..];
        let request = Request::read_with_options(message, &mut options).ok()?;
        let is_soa_query =
            !request.signed && request.opcode == Opcode::Query && request.question.kind == kind::SOA;
        let is_outdated = is_soa_query
            && !wants_expire(&request, options)
            && self.needs_refresh(&request, peer, false, &[]).unwrap_or(false);
        is_outdated.then_some(request.question.name)
    }

    /// See [`Backing::refresh`].
    pub(super) async fn refresh(&self, name: &QName) {
        self.backing.refresh(name).await;
    }

    /// Answers a request, checking the database first if needed. The response starts after `prefix` unused octets.
    pub async fn respond(&self, message: &[u8], peer: &Peer, prefix: usize) -> Reply {
        let mut out = vec![0; prefix];
        if matches!(self.respond_now(message, peer, &mut out), None | Some(Outcome::Transfer(_)))
            && let Some(place) = self.admit(&self.room, message, peer, &mut out)
        {
            return self.respond_admitted(message, peer, place.claim, prefix).await;
        }
        if out.len() > prefix { Reply::Message(out) } else { Reply::Silent }
    }

    /// Like [`Self::respond`], for a request that has a place in a waiting room.
    pub(super) async fn respond_admitted(
        &self,
        message: &[u8],
        peer: &Peer,
        claim: Claim,
        prefix: usize,
    ) -> Reply {
        let reply = self.reply(message, peer, claim, prefix).await;
        if let Reply::Message(response) = &reply {
            self.counters.response(peer.carrier, response.get(prefix..).unwrap_or_default());
        }
        reply
    }

    async fn reply(&self, message: &[u8], peer: &Peer, claim: Claim, prefix: usize) -> Reply {
        if let Some(updates) = self.updates.as_deref().filter(|_| Request::is_update(message)) {
            return self.update(updates, message, peer, claim, prefix).await;
        }
        let (mut out, mut options) = (vec![0; prefix], &[][..]);
        let mut request = match Request::read_with_options(message, &mut options) {
            Ok(request) => request,
            Err(Unreadable::Silent) => return Reply::Silent,
            Err(Unreadable::Refuse(refusal)) => {
                self.refuse(message, &refusal, peer, &mut out);
                return Reply::Message(out);
            }
        };
        if self.is_suspended() {
            self.fail(&request, peer, Rcode::ServFail.number(), Some(*causes::NOT_READY), &mut out);
            return Reply::Message(out);
        }
        let (mut signer, mut update_key) = (None, None);
        if request.signed {
            let Some((verified, key)) = self.authenticate(message, &request, peer, claim, &mut out).await
            else {
                return Reply::Message(out);
            };
            request.scope = Some(verified.scope);
            request.reserve = verified.signer.room();
            (signer, update_key) = (Some(verified.signer), key);
        }
        let key_zone = update_key.as_ref().map(|key| &key.zone);
        let outcome = match self.read_options(&mut request, options, peer, &mut out) {
            Some(mut client) => {
                let (outcome, subject) =
                    self.answer(&request, key_zone, (peer, &client), claim, &mut out).await;
                self.read_expire(&mut client, subject).await;
                match outcome {
                    Outcome::Answered
                        if !self.release(&request, (peer, &client), subject, &mut out, prefix) =>
                    {
                        Outcome::Silent
                    }
                    Outcome::Transfer(mut transfer) => {
                        transfer.set_options(self.transfer_options(&client, peer));
                        if let Some(key) = &update_key {
                            transfer.set_project(key.project.clone());
                        }
                        Outcome::Transfer(transfer)
                    }
                    outcome => outcome,
                }
            }
            None => Outcome::Answered,
        };
        match outcome {
            Outcome::Silent => Reply::Silent,
            Outcome::Answered => {
                if let Some(signer) = &mut signer {
                    signer.sign(&mut out, prefix);
                }
                Reply::Message(out)
            }
            Outcome::Transfer(transfer) => {
                let transfer = Box::new(transfer.signed_by(signer));
                if transfer.protocol() == TransportProtocol::Tcp {
                    return Reply::Transfer(transfer);
                }
                let difference = self.difference(&transfer, claim).await;
                out.extend(in_one_datagram(&transfer, difference.as_ref(), self.authority.payload()));
                Reply::Message(out)
            }
        }
    }

    /// Answers a request without sockets: no message, one, or those of a transfer.
    pub async fn exchange(&self, message: &[u8], peer: &Peer) -> Vec<Vec<u8>> {
        match self.respond(message, peer, 0).await {
            Reply::Silent => Vec::new(),
            Reply::Message(answer) => vec![answer],
            Reply::Transfer(request) => {
                let (sink, mut frames) = mpsc::channel::<Vec<u8>>(EXCHANGE_QUEUE);
                let collecting = async {
                    let mut messages = Vec::new();
                    while let Some(frame) = frames.recv().await {
                        messages.push(frame.get(2..).unwrap_or_default().to_vec());
                    }
                    messages
                };
                let sending = async {
                    self.transfer(&request, &sink).await;
                    drop(sink);
                };
                tokio::join!(sending, collecting).1
            }
        }
    }
}
