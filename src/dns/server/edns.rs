//! Decides which EDNS options a response gets: cookie, NSID, EXPIRE and Extended DNS Error.
//!
//! Invariants:
//! - Only a client whose signature is verified gets the text of an error.
//! - The options never take a response over its size limit, its signature included.
//! - They go into the response's last record, the OPT record, before a signature is added.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::ids::ZoneId;

use super::cookie::Cookie;
use super::on_demand::shows_serial;
use super::responder::Responder;
use crate::dns::authority::{Peer, Subject, TransportProtocol};
use crate::dns::wire::options::{COOKIE, EXPIRE, ExtendedError, NSID, OPTION_HEADER, Options};
use crate::dns::wire::{Rcode, Request};

/// How long a zone stays valid without its masters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Expiry {
    Primary,
    Secondary(Duration),
}

/// Knows when secondary zones expire.
#[async_trait]
pub(crate) trait ExpirySource: Send + Sync + 'static {
    /// `None` on a failure or a timeout.
    async fn expiry(&self, zone: ZoneId) -> Option<Expiry>;
}

/// What a request's options ask for, and what they say about its client.
#[derive(Debug, Default)]
pub(super) struct Client {
    /// For the response.
    pub(super) cookie: Option<Cookie>,
    /// Its server cookie is valid.
    pub(super) is_verified: bool,
    wants_nsid: bool,
    pub(super) wants_expire: bool,
    /// Set by [`Responder::read_expire`].
    expire: Option<u32>,
    /// The octets of `Request::reserve` that are for options.
    reserved: usize,
}

/// True if the response may need an EXPIRE option.
pub(super) fn wants_expire(request: &Request<'_>, options: &[u8]) -> bool {
    shows_serial(request) && Request::option(options, EXPIRE).is_some()
}

/// Only version 0 defines options.
fn has_options(request: &Request<'_>) -> bool {
    request.edns.is_some_and(|edns| edns.version == 0)
}

impl Responder {
    /// Sets the source of the secondary zones' remaining time.
    pub(crate) fn with_expiries(mut self, expiries: Arc<dyn ExpirySource>) -> Self {
        self.expiries = Some(expiries);
        self
    }

    /// Reads a request's options, and reserves room for ours. If its cookie is malformed, FORMERR is appended and the
    /// result is `None`.
    pub(super) fn read_options(
        &self,
        request: &mut Request<'_>,
        options: &[u8],
        peer: &Peer,
        out: &mut Vec<u8>,
    ) -> Option<Client> {
        let mut client = Client::default();
        if options.is_empty() || !has_options(request) {
            return Some(client);
        }
        if let Some(cookies) = &self.cookies
            && let Some(option) = Request::option(options, COOKIE)
        {
            let Some((cookie, is_verified)) = cookies.answer(option, peer.address.ip(), self.second()) else {
                self.authority().fail(request, Rcode::FormErr, out);
                return None;
            };
            client.reserved += OPTION_HEADER + cookie.len();
            (client.cookie, client.is_verified) = (Some(cookie), is_verified);
        }
        if let Some(nsid) = &self.nsid
            && Request::option(options, NSID).is_some()
        {
            client.reserved += OPTION_HEADER + nsid.len();
            client.wants_nsid = true;
        }
        if wants_expire(request, options) {
            client.reserved += OPTION_HEADER + size_of::<u32>();
            client.wants_expire = true;
        }
        request.reserve += client.reserved;
        Some(client)
    }

    /// Finds the value of EXPIRE, if the client asked for it and the response has a zone's SOA record (RFC 7314,
    /// section 3). It is read for each request, because a refresh that changes nothing publishes nothing.
    pub(super) async fn read_expire(&self, client: &mut Client, subject: Subject) {
        let Some((zone, of_soa)) = subject.expire.filter(|_| client.wants_expire) else { return };
        let expiry = match &self.expiries {
            Some(source) => source.expiry(zone).await,
            None => Some(Expiry::Primary),
        };
        client.expire = expiry.map(|expiry| match expiry {
            Expiry::Primary => of_soa,
            Expiry::Secondary(left) => u32::try_from(left.as_secs()).unwrap_or(u32::MAX),
        });
    }

    /// The options of a transfer's first message. An IXFR over UDP cannot be truncated to make room for NSID.
    pub(super) fn transfer_options(&self, client: &Client, peer: &Peer) -> Options<'_> {
        let nsid =
            self.nsid.as_deref().filter(|_| client.wants_nsid && peer.carrier == TransportProtocol::Tcp);
        Options { expire: client.expire, nsid, ..Options::default() }
    }

    /// Adds the options to the response that begins at `start`.
    pub(super) fn add_options(
        &self,
        request: &Request<'_>,
        (peer, client): (&Peer, &Client),
        error: Option<ExtendedError<'_>>,
        out: &mut Vec<u8>,
        start: usize,
    ) {
        if client.reserved == 0 && error.is_none() || !has_options(request) {
            return;
        }
        let options = Options {
            cookie: client.cookie.as_ref().map(Cookie::as_slice),
            expire: client.expire,
            nsid: self.nsid.as_deref().filter(|_| client.wants_nsid),
            error: error.and_then(|error| error.for_client(request.scope.is_some())),
        };
        let used = out.len() - start + request.reserve - client.reserved;
        options.fill(out, self.authority().limit(request, peer).saturating_sub(used));
    }

    /// Appends an error response to a request whose options were not read.
    pub(super) fn fail(
        &self,
        request: &Request<'_>,
        peer: &Peer,
        rcode: u16,
        error: Option<ExtendedError<'_>>,
        out: &mut Vec<u8>,
    ) {
        let start = out.len();
        self.authority().fail_with_number(request, rcode, out);
        self.add_options(request, (peer, &Client::default()), error, out, start);
    }
}
