//! Logs and counts the zone transfers that the name server refuses, and limits the log lines about bad signatures.
//!
//! Invariants:
//! - Every refusal is counted, but the log lines are limited in rate.
//! - Clients that may transfer have a limit of their own, so a scan cannot suppress the lines about name servers.
//!
//! In 10 seconds, at most 10 lines are written about clients that may transfer, and 10 about other clients. The
//! next line gives the number of `suppressed` lines.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::responder::Responder;
use super::shares::{Lane, PerLane};
use crate::dns::authority::Peer;
use crate::dns::wire::{Opcode, Rcode, Request, kind};

const WINDOW: Duration = Duration::from_secs(10);
const LINES_PER_WINDOW: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct RefusalLog {
    allowed_clients: Mutex<LineLimit>,
    other_clients: Mutex<LineLimit>,
    signatures: PerLane<Mutex<LineLimit>>,
}

#[derive(Debug, Default)]
struct LineLimit {
    window_start: Option<Instant>,
    lines: u32,
    suppressed: u64,
}

impl LineLimit {
    /// `None` if the line must be suppressed, or else the number of lines suppressed since the last one.
    fn admit(&mut self) -> Option<u64> {
        if self.window_start.is_none_or(|start| start.elapsed() >= WINDOW) {
            (self.window_start, self.lines) = (Some(Instant::now()), 0);
        }
        if self.lines >= LINES_PER_WINDOW {
            self.suppressed += 1;
            return None;
        }
        self.lines += 1;
        Some(std::mem::take(&mut self.suppressed))
    }
}

impl Responder {
    /// Reports a response that refuses a transfer. Some name servers ask for the SOA first and stop if that fails,
    /// so it also reports their SOA queries for the zones of a hidden pool.
    pub(super) fn report_refusal(&self, request: &Request<'_>, peer: &Peer, response: &[u8]) {
        let question = &request.question;
        if request.opcode != Opcode::Query || !matches!(question.kind, kind::AXFR | kind::IXFR | kind::SOA) {
            return;
        }
        let (authority, is_transfer) = (self.authority(), question.kind != kind::SOA);
        let has_code =
            |code: Rcode| response.get(3).is_some_and(|flags| u16::from(flags & 0x0f) == code.number());
        let is_refused = has_code(Rcode::Refused) || has_code(Rcode::NotAuth);
        // Below a visible parent, the SOA query gets a negative answer or a referral.
        let has_no_answer = response.get(6..8) == Some(&[0, 0]);
        let is_allowed = authority.may_transfer(request, peer);
        if !(if is_transfer { is_refused } else { is_allowed && has_no_answer }) {
            return;
        }
        let needs_signature = authority.requires_signature() && !request.signed;
        let is_filtered = !request.signed && !needs_signature;
        let hidden = is_filtered.then(|| authority.zone_table().hidden_pool(&question.name)).flatten();
        let Some(pool) = hidden else {
            let reason = if needs_signature {
                "it is not signed, and [mdns] query_enforce_tsig is set"
            } else if request.signed {
                "its TSIG key opens no served zone of this name"
            } else if is_allowed {
                "no zone of this name is served"
            } else {
                "it is not signed, and the client is not in [mdns] allow_transfer, or in designate.conf \
                 [service:mdns] allow_transfer"
            };
            return self.transfer_refused(request, peer, reason);
        };
        if is_transfer {
            self.counters.transfers(question.kind == kind::IXFR).refused();
        }
        let Some(suppressed) = self.admit_line(request, peer) else { return };
        let visibility = authority.zone_table().filter().visibility();
        let known = visibility.pools().iter().find(|known| known.id == pool);
        let pool = known.map_or_else(|| pool.to_string(), |known| known.name.clone());
        let what = if is_transfer { "transfer" } else { "SOA query" };
        tracing::warn!(
            zone = %question.name, from = %peer.address, pool, suppressed,
            "{what} refused: the zone's pool is hidden from unsigned requests; sign with the pool's TSIG key, or \
             add the pool to [mdns] pools"
        );
    }

    /// Counts and logs a refused request, if it is for a transfer.
    pub(super) fn transfer_refused(&self, request: &Request<'_>, peer: &Peer, reason: &str) {
        let question = &request.question;
        if request.opcode != Opcode::Query || !matches!(question.kind, kind::AXFR | kind::IXFR) {
            return;
        }
        self.counters.transfers(question.kind == kind::IXFR).refused();
        if let Some(suppressed) = self.admit_line(request, peer) {
            tracing::info!(zone = %question.name, from = %peer.address, suppressed, "transfer refused: {reason}");
        }
    }

    /// `None` if a line about a signature must be suppressed, or else the number suppressed since the last one.
    pub(super) fn admit_signature_line(&self, lane: Lane) -> Option<u64> {
        self.refusals.signatures.of(lane).lock().admit()
    }

    fn admit_line(&self, request: &Request<'_>, peer: &Peer) -> Option<u64> {
        let RefusalLog { allowed_clients, other_clients, .. } = &self.refusals;
        let limit =
            if self.authority().may_transfer(request, peer) { allowed_clients } else { other_clients };
        limit.lock().admit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn suppressed_lines_are_counted_in_the_next_one() {
        let mut limit = LineLimit::default();
        assert_eq!((0..25).filter_map(|_| limit.admit()).collect::<Vec<_>>(), [0; 10]);
        tokio::time::advance(WINDOW).await;
        assert_eq!((limit.admit(), limit.admit()), (Some(15), Some(0)));
    }
}
