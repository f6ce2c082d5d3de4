//! DNS over QUIC (RFC 9250): one length-prefixed query on each stream.
//!
//! Invariants:
//! - A connection is counted only after the client has proved its address with a Retry packet. Otherwise forged packets
//!   could use up the connections of any address.
//! - Receiving, sending and idling have timeouts.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::stream::{FuturesUnordered, StreamExt as _};
use ordain_runtime::sync::listen::allow_missing_address;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use quinn::crypto::rustls::QuicServerConfig;
use quinn::{
    Endpoint, EndpointConfig, Incoming, ReadError, ReadToEndError, RecvStream, SendStream, ServerConfig,
    TokioRuntime, TransportConfig, VarInt,
};
use socket2::{Domain, Socket, Type};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::{MAX_REQUEST, MAX_STREAMS, answer};
use crate::dns::authority::{Peer, TransportProtocol};
use crate::dns::server::tcp::Admissions;
use crate::dns::server::{Limits, Responder};

pub(super) const ALPN: &[u8] = b"doq";
/// RFC 9250, section 4.3.
const DOQ_PROTOCOL_ERROR: VarInt = VarInt::from_u32(2);
/// The octets that a connection may buffer in each direction.
const WINDOW: u32 = 128 * 1024;
/// Connection attempts that may wait to be accepted, and the octets that they may buffer together.
const MAX_ATTEMPTS: usize = 1024;
const MAX_ATTEMPT_OCTETS: u64 = 4 << 20;

/// Returns the endpoint with its actual address.
pub(super) fn bind(
    address: SocketAddr,
    only_v6: bool,
    tls: Arc<rustls::ServerConfig>,
) -> io::Result<(SocketAddr, Endpoint)> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, None)?;
    if only_v6 {
        socket.set_only_v6(true)?;
    }
    allow_missing_address(&socket);
    socket.bind(&address.into())?;
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(MAX_STREAMS.into())
        .max_concurrent_uni_streams(0_u32.into())
        .datagram_receive_buffer_size(None)
        .receive_window(WINDOW.into())
        .send_window(WINDOW.into());
    let crypto = QuicServerConfig::try_from(tls).map_err(io::Error::other)?;
    let mut config = ServerConfig::with_crypto(Arc::new(crypto));
    config
        .transport_config(Arc::new(transport))
        .max_incoming(MAX_ATTEMPTS)
        .incoming_buffer_size_total(MAX_ATTEMPT_OCTETS);
    let endpoint =
        Endpoint::new(EndpointConfig::default(), Some(config), socket.into(), Arc::new(TokioRuntime))?;
    Ok((endpoint.local_addr()?, endpoint))
}

/// The task that accepts on one address.
pub(super) struct Acceptor {
    pub(super) endpoint: Endpoint,
    pub(super) responder: Arc<Responder>,
    pub(super) admissions: Admissions,
    pub(super) limits: Limits,
    pub(super) tasks: TaskTracker,
}

impl Acceptor {
    /// Serves until `stop`, which also closes the connections.
    pub(super) async fn run(self, stop: CancellationToken) {
        while let Some(Some(incoming)) = stop.run_until_cancelled(self.endpoint.accept()).await {
            if !incoming.remote_address_validated() {
                // Only a validated address cannot be asked to retry.
                drop(incoming.retry());
            } else if let Some(admitted) = self.admissions.admit(&self.responder, incoming.remote_address()) {
                let (responder, limits, stop) = (Arc::clone(&self.responder), self.limits, stop.clone());
                self.tasks.spawn_boxed(async move {
                    stop.run_until_cancelled(serve(incoming, &responder, limits)).await;
                    drop(admitted);
                });
            } else {
                incoming.refuse();
            }
        }
    }
}

/// Serves until the client closes the connection, stalls or breaks the protocol.
async fn serve(incoming: Incoming, responder: &Responder, limits: Limits) {
    let peer = Peer { address: incoming.remote_address(), carrier: TransportProtocol::Tcp };
    let Ok(Ok(connection)) = timeout(limits.receive, incoming).await else { return };
    let mut in_flight = FuturesUnordered::new();
    let mut deadline = Instant::now() + limits.receive;
    loop {
        tokio::select! {
            biased;
            Some(ended) = in_flight.next() => match ended {
                Ok(()) => deadline = Instant::now() + limits.receive,
                Err(error) => {
                    tracing::debug!(from = %peer.address, %error, "closing a QUIC connection");
                    return connection.close(DOQ_PROTOCOL_ERROR, b"");
                }
            },
            accepted = connection.accept_bi(), if in_flight.len() < MAX_STREAMS as usize => {
                let Ok((output, input)) = accepted else { return };
                in_flight.push(exchange(input, output, &peer, responder, limits));
            }
            () = sleep_until(deadline), if in_flight.is_empty() => return,
        }
    }
}

/// Answers the query of one stream. An error ends the connection; a stream that the client has cancelled is none.
async fn exchange(
    mut input: RecvStream,
    mut output: SendStream,
    peer: &Peer,
    responder: &Responder,
    limits: Limits,
) -> io::Result<()> {
    let request = match timeout(limits.receive, input.read_to_end(2 + usize::from(MAX_REQUEST))).await? {
        Err(ReadToEndError::Read(ReadError::Reset(_))) => return Ok(()),
        read => read.map_err(io::Error::other)?,
    };
    let message = match request.split_first_chunk() {
        Some((length, message)) if usize::from(u16::from_be_bytes(*length)) == message.len() => message,
        _ => return Err(io::ErrorKind::InvalidData.into()),
    };
    let mut response = answer(responder, message, peer).await.ok_or(io::ErrorKind::InvalidData)?;
    let length = u16::try_from(response.len()).map_err(io::Error::other)?;
    response.splice(..0, length.to_be_bytes());
    if let Err(error) = timeout(limits.send, output.write_all(&response)).await? {
        tracing::debug!(from = %peer.address, %error, "failed to send a response over QUIC");
    }
    // Dropping `output` finishes the stream.
    Ok(())
}
