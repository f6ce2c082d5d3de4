//! DNS over HTTPS (RFC 8484) and QUIC (RFC 9250), served by hickory-server in front of a [`Responder`].
//!
//! Invariants:
//! - A query gets the same records as over TCP.
//! - Transfers, NOTIFY and signed requests are refused: hickory-server cannot stream a transfer, and it encodes each
//!   answer again, which would break a signature.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hickory_proto::op::{Edns, Header, HeaderCounts, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::NULL;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecodable as _, BinDecoder};
use hickory_server::net::runtime::Time;
use hickory_server::server::{Request, RequestHandler, ResponseHandler, ResponseInfo};
use hickory_server::zone_handler::MessageResponseBuilder;
use rustls::server::ResolvesServerCert;
use tokio::net::UdpSocket;

use super::{BindError, Reply, Responder, listen_tcp, only_v6};
use crate::dns::authority::{Peer, TransportProtocol};

const HTTPS_PATH: &str = "/dns-query";

/// The addresses of the encrypted listeners.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EncryptedAddresses<'a> {
    pub(crate) https: &'a [SocketAddr],
    pub(crate) quic: &'a [SocketAddr],
}

/// Running listeners. Dropping the value closes them.
pub(crate) struct EncryptedServer(hickory_server::Server<Handler>);

impl EncryptedServer {
    /// Listens on all addresses. `idle` limits handshakes and the time between requests.
    pub(crate) fn bind(
        listen: EncryptedAddresses<'_>,
        certificate: &Arc<dyn ResolvesServerCert>,
        responder: Arc<Responder>,
        idle: Duration,
    ) -> Result<Self, BindError> {
        let mut server = hickory_server::Server::new(Handler(responder));
        let failed = |address, protocol| move |source: io::Error| BindError { address, protocol, source };
        for &address in listen.https {
            let (certificate, path) = (Arc::clone(certificate), HTTPS_PATH.to_owned());
            listen_tcp(address, only_v6(address, listen.https))
                .and_then(|socket| server.register_https_listener(socket, idle, certificate, None, path))
                .map_err(failed(address, "HTTPS"))?;
        }
        for &address in listen.quic {
            bind_udp(address, only_v6(address, listen.quic))
                .and_then(|socket| server.register_quic_listener(socket, idle, Arc::clone(certificate)))
                .map_err(failed(address, "QUIC"))?;
        }
        tracing::info!(https = ?listen.https, quic = ?listen.quic, "answering encrypted DNS");
        Ok(Self(server))
    }

    /// Closes the listeners and their connections.
    pub(crate) async fn close(mut self) {
        if let Err(error) = self.0.shutdown_gracefully().await {
            tracing::warn!(%error, "an encrypted DNS listener had failed");
        }
    }
}

fn bind_udp(address: SocketAddr, only_v6: bool) -> io::Result<UdpSocket> {
    let socket = socket2::Socket::new(socket2::Domain::for_address(address), socket2::Type::DGRAM, None)?;
    if only_v6 {
        socket.set_only_v6(true)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    UdpSocket::from_std(socket.into())
}

struct Handler(Arc<Responder>);

impl Handler {
    async fn answer(&self, request: &Request) -> Result<Answer, ResponseCode> {
        let is_transfer = |kind| matches!(kind, RecordType::AXFR | RecordType::IXFR);
        let peer = Peer { address: request.src(), carrier: TransportProtocol::Tcp };
        if request.metadata.op_code != OpCode::Query
            || request.signature.is_some()
            || request.queries.queries().iter().any(|query| is_transfer(query.query_type()))
        {
            if let Ok(refused) = crate::dns::wire::Request::read(request.as_slice()) {
                self.0.transfer_refused(&refused, &peer, "HTTPS and QUIC carry only queries");
            }
            return Err(ResponseCode::Refused);
        }
        match self.0.respond(request.as_slice(), &peer, 0).await {
            Reply::Message(message) => Answer::read(&message).ok_or(ResponseCode::ServFail),
            Reply::Silent | Reply::Transfer(_) => Err(ResponseCode::Refused),
        }
    }
}

#[async_trait::async_trait]
impl RequestHandler for Handler {
    async fn handle_request<R: ResponseHandler, T: Time>(
        &self,
        request: &Request,
        mut client: R,
    ) -> ResponseInfo {
        let answer = self.answer(request).await.unwrap_or_else(|code| {
            let mut metadata = Metadata::response_from_request(&request.metadata);
            metadata.response_code = code;
            Answer {
                metadata,
                sections: Default::default(),
                edns: request.edns.as_ref().map(|_| Edns::new()),
            }
        });
        let Answer { metadata, sections: [answers, authorities, additionals], edns } = &answer;
        let response = MessageResponseBuilder::new(&request.queries, edns.as_ref());
        let sent =
            client.send_response(response.build(*metadata, answers, authorities, [], additionals)).await;
        sent.unwrap_or_else(|error| {
            tracing::debug!(%error, client = %request.src(), "failed to send an encrypted answer");
            Header { metadata: *metadata, counts: HeaderCounts::default() }.into()
        })
    }
}

/// A response of the [`Responder`], as records.
struct Answer {
    metadata: Metadata,
    sections: [Vec<Record>; 3],
    edns: Option<Edns>,
}

impl Answer {
    fn read(message: &[u8]) -> Option<Self> {
        let mut decoder = BinDecoder::new(message);
        let Header { mut metadata, counts } = Header::read(&mut decoder).ok()?;
        for _ in 0..counts.queries {
            Query::read(&mut decoder).ok()?;
        }
        let mut section = |count| (0..count).map(|_| read_record(&mut decoder)).collect::<Option<Vec<_>>>();
        let (answers, authorities) = (section(counts.answers)?, section(counts.authorities)?);
        let (options, additionals): (Vec<_>, _) = section(counts.additionals)?
            .into_iter()
            .partition(|record| record.record_type() == RecordType::OPT);
        let edns = options.first().map(Edns::from);
        if let Some(edns) = &edns {
            metadata.merge_response_code(edns.rcode_high());
        }
        Some(Self { metadata, sections: [answers, authorities, additionals], edns })
    }
}

/// Parses only record data that may contain compressed names (RFC 3597, section 4). All other data is passed on as it
/// is, because hickory rejects or normalises some valid records.
fn read_record(decoder: &mut BinDecoder<'_>) -> Option<Record> {
    use RecordType::{CNAME, MX, NS, OPT, PTR, SOA};
    let mut whole = decoder.clone(u16::try_from(decoder.index()).ok()?);
    let name = Name::read(decoder).ok()?;
    let code = RecordType::from(decoder.read_u16().ok()?.unverified());
    let (_class, ttl) = (decoder.read_u16().ok()?, decoder.read_u32().ok()?.unverified());
    let length = decoder.read_u16().ok()?.unverified();
    let data = decoder.read_vec(usize::from(length)).ok()?.unverified();
    if matches!(code, NS | CNAME | SOA | PTR | MX | OPT) {
        return Record::read(&mut whole).ok();
    }
    let rdata = if data.is_empty() { NULL::new() } else { NULL::with(data) };
    Some(Record::from_rdata(name, ttl, RData::Unknown { code, rdata }))
}
