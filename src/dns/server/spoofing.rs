//! Applies cookies and rate limiting to a request and its response.
//!
//! Invariants: only UDP requests whose source address is unproven are limited. A slipped response has no option but
//! the cookie.

use std::hash::Hash;

use ordain_config::MdnsConfig;

use super::cookie::Cookies;
use super::edns::Client;
use super::rate_limit::{RateLimiter, Verdict};
use super::responder::Responder;
use super::shares::{Topic, Work};
use crate::dns::authority::{Peer, Subject, TransportProtocol};
use crate::dns::wire::options::{COOKIE, Options};
use crate::dns::wire::{Opcode, Refusal, Request, flag, head, opt_with_number};

/// The response code for a cookie query with a wrong server cookie.
const BADCOOKIE: u16 = 23;

impl Responder {
    /// Enables cookies, NSID and rate limiting as configured.
    pub(crate) fn configured(mut self, config: &MdnsConfig) -> Self {
        self.cookies = config.cookies.then(|| Cookies::new(&config.cookie_secrets));
        self.nsid = config.nsid.as_ref().map(|nsid| nsid.as_bytes().into());
        self.limiter = RateLimiter::new(&config.rate_limit);
        self
    }

    /// Completes the response that begins at `start`. Returns false, and removes it, if it must be dropped.
    pub(super) fn release(
        &self,
        request: &Request<'_>,
        (peer, client): (&Peer, &Client),
        subject: Subject,
        out: &mut Vec<u8>,
        start: usize,
    ) -> bool {
        if request.opcode == Opcode::Query {
            let class = (request.question.name.last(subject.labels), subject.kind);
            let verdict = self.verdict(request, (peer, client), class);
            if verdict != Verdict::Send {
                out.truncate(start);
                return self.limit(request, client, verdict == Verdict::Slip, out);
            }
        }
        self.add_options(request, (peer, client), subject.cause.copied(), out, start);
        true
    }

    /// Applies the rate limit to a request that needs the database, whose response is not known yet. If it returns
    /// false, a truncated response may have been appended.
    pub(super) fn may_read(
        &self,
        request: &mut Request<'_>,
        options: &[u8],
        peer: &Peer,
        topic: Topic,
        out: &mut Vec<u8>,
    ) -> bool {
        if self.limiter.is_none() {
            return true;
        }
        let client = self.read_options(request, options, peer, &mut Vec::new()).unwrap_or_default();
        // Until the directory is complete, the last two labels stand in for the zone.
        let name = &request.question.name;
        let labels = if self.authority().zone_table().is_listed() { 0 } else { 2 };
        let verdict = self.verdict(request, (peer, &client), (topic, name.last(labels)));
        if verdict != Verdict::Send {
            // Only a plain query is retried over TCP after an unsigned, truncated response.
            let is_query = matches!(topic.work, Work::Serial | Work::Records | Work::Transfer);
            self.limit(request, &client, verdict == Verdict::Slip && is_query, out);
        }
        verdict == Verdict::Send
    }

    fn verdict(&self, request: &Request<'_>, (peer, client): (&Peer, &Client), class: impl Hash) -> Verdict {
        let is_proven =
            peer.carrier == TransportProtocol::Tcp || client.is_verified || request.scope.is_some();
        match self.limiter.as_ref().filter(|_| !is_proven) {
            Some(limiter) => limiter.count(peer.address.ip(), class, self.second()),
            None => Verdict::Send,
        }
    }

    /// Appends a truncated response if the request `slips`, and counts it as dropped otherwise. Returns `slips`.
    fn limit(&self, request: &Request<'_>, client: &Client, slips: bool, out: &mut Vec<u8>) -> bool {
        if slips {
            self.authority().truncated(request, out);
            if let Some(cookie) = &client.cookie {
                append_cookie(cookie, out);
            }
        } else {
            self.counters.rate_limited();
        }
        slips
    }

    /// Answers a malformed request, or one that asks only for a server cookie (RFC 7873, section 5.4).
    pub(super) fn refuse(&self, message: &[u8], refusal: &Refusal<'_>, peer: &Peer, out: &mut Vec<u8>) {
        let answered = self.cookies.as_ref().and_then(|cookies| {
            let (edns, options) = Request::without_question(message)?;
            let option = Request::option(options, COOKIE)?;
            let (cookie, is_valid) = cookies.answer(option, peer.address.ip(), self.second())?;
            Some((edns, cookie, if is_valid || option.len() == 8 { 0 } else { BADCOOKIE }))
        });
        let Some((edns, cookie, rcode)) = answered else {
            return refusal.write_for(message, self.authority().payload(), out);
        };
        let start = out.len();
        out.extend([0; 12]);
        head(
            out,
            start,
            refusal.id,
            flag::QR | (refusal.flags & (flag::RD | flag::CD)) | (rcode & 0xf),
            [0, 0, 0, 1],
        );
        opt_with_number(out, edns, self.authority().payload(), rcode);
        append_cookie(&cookie, out);
    }

    /// The Unix time modulo 2^32.
    pub(super) fn second(&self) -> u32 {
        self.clock.now().seconds() as u32
    }
}

/// Completes a response without records, which always has room.
fn append_cookie(cookie: &[u8], out: &mut Vec<u8>) {
    Options { cookie: Some(cookie), ..Options::default() }.fill(out, usize::from(u16::MAX));
}
