//! The listeners for DNS over TLS (RFC 7858, RFC 9103), HTTPS (RFC 8484) and QUIC (RFC 9250).
//!
//! Invariants:
//! - The three protocols share one limit on connections, and each connection has a bounded number of requests in flight.
//! - TLS serves everything that TCP does. HTTPS and QUIC give a query the same response, and refuse transfers, NOTIFY,
//!   updates and signed requests.

pub(super) mod https;
mod quic;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use ordain_runtime::sync::spawn::spawn_boxed;
use rustls::server::ResolvesServerCert;
use tokio_util::task::AbortOnDropHandle;

use super::tcp::{Acceptor, Admissions, Protocol};
use super::{BindError, Limits, Reply, Responder, Server, bind_each, listen_tcp};
use crate::dns::authority::{Peer, causes};
use crate::dns::client::ALPN_DOT;
use crate::dns::wire::{Opcode, Rcode, Request, kind};

/// The largest request over HTTPS and QUIC, in octets. Even a padded query is much smaller.
const MAX_REQUEST: u16 = 4096;
/// Concurrent requests of one connection, as over TLS. Each can hold a response of 64 KiB that the client does not read.
const MAX_STREAMS: u32 = 32;

/// The addresses of the encrypted listeners.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EncryptedAddresses<'a> {
    pub(crate) tls: &'a [SocketAddr],
    pub(crate) https: &'a [SocketAddr],
    pub(crate) quic: &'a [SocketAddr],
}

impl Server {
    /// Listens on all addresses, also on those that the host lacks.
    pub(crate) fn bind_encrypted(
        listen: EncryptedAddresses<'_>,
        certificate: &Arc<dyn ResolvesServerCert>,
        responder: &Arc<Responder>,
        limits: Limits,
    ) -> Result<Self, BindError> {
        let mut server = Self::new();
        let admissions = Admissions::new(limits.connections);
        let config = |alpn: &[u8]| ordain_net::tls::server(Arc::clone(certificate), &[alpn]);
        let acceptor = |address, only_v6, protocol| {
            let listener = listen_tcp(address, only_v6)?;
            let (responder, admissions) = (Arc::clone(responder), admissions.clone());
            let (address, tasks) = (listener.local_addr()?, server.tasks.clone());
            io::Result::Ok((address, Acceptor { listener, protocol, responder, admissions, limits, tasks }))
        };
        let over_tls = bind_each(listen.tls, |address, only_v6| {
            let bound =
                config(ALPN_DOT).and_then(|tls| acceptor(address, only_v6, Protocol::Tls(tls.into())));
            bound.map_err(|source| BindError { address, protocol: "TLS", source })
        })?;
        let over_https = bind_each(listen.https, |address, only_v6| {
            let bound =
                config(https::ALPN).and_then(|tls| acceptor(address, only_v6, Protocol::Https(tls.into())));
            bound.map_err(|source| BindError { address, protocol: "HTTPS", source })
        })?;
        let over_quic = bind_each(listen.quic, |address, only_v6| {
            let bound = config(quic::ALPN).and_then(|tls| quic::bind(address, only_v6, tls));
            bound.map_err(|source| BindError { address, protocol: "QUIC", source })
        })?;
        for (address, acceptor) in over_tls.into_iter().chain(over_https) {
            server.addresses.push(address);
            server.acceptors.push(AbortOnDropHandle::new(spawn_boxed(acceptor.run(server.stop.clone()))));
        }
        for (address, endpoint) in over_quic {
            let (responder, admissions) = (Arc::clone(responder), admissions.clone());
            let acceptor =
                quic::Acceptor { endpoint, responder, admissions, limits, tasks: server.tasks.clone() };
            server.addresses.push(address);
            server.acceptors.push(AbortOnDropHandle::new(spawn_boxed(acceptor.run(server.stop.clone()))));
        }
        tracing::info!(tls = ?listen.tls, https = ?listen.https, quic = ?listen.quic, "answering encrypted DNS");
        Ok(server)
    }
}

/// The response to a request over HTTPS or QUIC. `None` if the message gets none.
async fn answer(responder: &Responder, message: &[u8], peer: &Peer) -> Option<Vec<u8>> {
    let is_not_carried = |request: &Request<'_>| {
        request.opcode != Opcode::Query
            || request.signed
            || matches!(request.question.kind, kind::AXFR | kind::IXFR)
    };
    let refused = match Request::is_update(message) {
        true => Some(Request::read_update(message).ok()?),
        false => Request::read(message).ok().filter(is_not_carried),
    };
    if let Some(request) = refused {
        responder.transfer_refused(&request, peer, "HTTPS and QUIC carry only queries");
        let mut refusal = Vec::new();
        responder.fail(&request, peer, Rcode::Refused.number(), Some(*causes::PROHIBITED), &mut refusal);
        return Some(refusal);
    }
    match responder.respond(message, peer, 0).await {
        Reply::Message(response) => Some(response),
        Reply::Silent | Reply::Transfer(_) => None,
    }
}
