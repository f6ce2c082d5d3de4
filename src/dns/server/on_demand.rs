//! Answers the requests that need the database first: for a zone that is not in memory, or for its current serial.
//!
//! Invariants: a zone that a request has loaded stays in memory until that request is answered. A request makes a
//! bounded number of reads, and gets SERVFAIL if one fails.

use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use tokio::time::timeout;

use super::edns::Client;
use super::responder::Responder;
use super::shares::Claim;
use crate::dns::authority::zone_table::Pinned;
use crate::dns::authority::{Need, Outcome, Peer, Subject, causes};
use crate::dns::wire::{Opcode, QName, Rcode, Request, kind};

/// Enough for the longest alias chain, the parent zone and zones of the same name in many pools.
const MAX_READS: usize = 64;
/// For one read and the wait for its turn. Resolvers have tried another server by then.
const FETCH_TIMEOUT: Duration = Duration::from_secs(4);

/// The source of zones that are not in memory.
#[async_trait]
pub(crate) trait ZoneSource: Send + Sync + 'static {
    /// Updates the zone table. Returns false on a failure. It may be cancelled.
    async fn fetch(&self, need: &Need) -> bool;
}

impl Responder {
    /// Answers a request whose signature, if any, is verified. `key_zone` is the zone of the update key that signed it:
    /// its holder may read back what it wrote through another server.
    pub(super) async fn answer(
        &self,
        request: &Request<'_>,
        key_zone: Option<&Name>,
        (peer, client): (&Peer, &Client),
        claim: Claim,
        out: &mut Vec<u8>,
    ) -> (Outcome, Subject) {
        let (authority, name) = (self.authority(), &request.question.name);
        if request.opcode == Opcode::Notify {
            let rcode = match authority.notify_flaw(request) {
                Some(flaw) => flaw,
                None => self.backing.notified(name, request.known_serial, peer).await,
            };
            authority.acknowledge(request, rcode, out);
            return (Outcome::Answered, Subject::default());
        }
        let not_ready = |out: &mut Vec<u8>| {
            authority.fail(request, Rcode::ServFail, out);
            (Outcome::Answered, Subject::failed(causes::NOT_READY))
        };
        let mut fetched = Fetched::new(self, claim);
        if let Some(zone) = key_zone.and_then(|zone| QName::read(&zone.to_wire())) {
            self.backing.refresh(&zone).await;
        } else if shows_serial(request) {
            match fetched.retry(|listed| self.needs_refresh(request, peer, client.wants_expire, listed)).await
            {
                Some(true) => self.backing.refresh(name).await,
                Some(false) => {}
                // A load that ends just now may have begun before the last publish.
                None => return not_ready(out),
            }
        }
        let start = out.len();
        let attempt = |listed: &[QName]| {
            if key_zone.is_some() && authority.name_enclosing_zone(request, peer, listed, out) {
                return Ok((Outcome::Answered, Subject::default()));
            }
            authority.try_answer(request, peer, listed, out)
        };
        let outcome = fetched.retry(attempt).await.unwrap_or_else(|| not_ready(out));
        self.report_refusal(request, peer, out.get(start..).unwrap_or_default());
        outcome
    }

    /// Whether a request that [shows a serial](shows_serial) is checked against the database.
    ///
    /// A secondary's or worker's request is, because it may arrive before the wake-up message of a new version or zone.
    /// Such a client signs, may transfer, or is listed. The public gets the serial in memory, as it gets all other
    /// records, unless it asks for a zone's EXPIRE option, which only the database knows.
    pub(super) fn needs_refresh(
        &self,
        request: &Request<'_>,
        peer: &Peer,
        wants_expire: bool,
        listed: &[QName],
    ) -> Result<bool, Need> {
        if self.sources.is_none() {
            return Ok(true);
        }
        let authority = self.authority();
        let is_known = authority.may_transfer(request, peer) || self.is_listed(peer.address.ip());
        if !is_known && !wants_expire {
            return Ok(false);
        }
        // A known client's zone is looked up too, so that it is loaded before the check.
        let is_at_apex = authority.is_at_apex(request, listed)?;
        Ok(is_known || is_at_apex && request.question.kind == kind::SOA)
    }
}

/// True if the response reveals the zone's current serial.
pub(super) const fn shows_serial(request: &Request<'_>) -> bool {
    matches!(request.opcode, Opcode::Query)
        && matches!(request.question.kind, kind::SOA | kind::AXFR | kind::IXFR)
}

/// What one request has read so far.
struct Fetched<'r> {
    responder: &'r Responder,
    claim: Claim,
    listed: Vec<QName>,
    pins: Vec<Pinned<'r>>,
}

impl<'r> Fetched<'r> {
    const fn new(responder: &'r Responder, claim: Claim) -> Self {
        Self { responder, claim, listed: Vec::new(), pins: Vec::new() }
    }

    /// Repeats `attempt` until it needs nothing more. `None` if a need cannot be met.
    async fn retry<T>(&mut self, mut attempt: impl FnMut(&[QName]) -> Result<T, Need> + Send) -> Option<T> {
        for _ in 0..MAX_READS {
            let need = match attempt(&self.listed) {
                Ok(done) => return Some(done),
                Err(need) => need,
            };
            if timeout(FETCH_TIMEOUT, self.fetch(&need)).await != Ok(true) {
                return None;
            }
            if let Need::Listing(name) = need {
                self.listed.push(*name);
            }
        }
        None
    }

    async fn fetch(&mut self, need: &Need) -> bool {
        let responder = self.responder;
        let Some(sources) = &responder.sources else { return false };
        let _turn = match need {
            Need::Zone(id) => {
                let turn = responder.load_turn(self.claim, *id).await;
                self.pins.push(responder.authority().zone_table().pin(vec![*id]));
                Some(turn)
            }
            Need::Listing(_) => None,
        };
        sources.of(self.claim.lane).fetch(need).await
    }
}
