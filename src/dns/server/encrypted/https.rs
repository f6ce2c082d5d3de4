//! One connection of DNS over HTTPS (RFC 8484): POST requests over HTTP/2.
//!
//! hickory-server checks and reads each request, and makes the response's head. Its own listener is not used, because it
//! has no limit on connections.
//!
//! Invariant: a connection closes once it has completed no request for the receive timeout, so a client that stops
//! sending or reading does not keep it.

use bytes::{Bytes, BytesMut};
use futures::stream::{self, FuturesUnordered, StreamExt as _};
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream};
use hickory_server::net::NetError;
use hickory_server::net::http::{self, Version};
use hyper::{Request, Response, StatusCode};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, sleep_until, timeout};

use super::{MAX_REQUEST, MAX_STREAMS, answer};
use crate::dns::authority::Peer;
use crate::dns::server::{Limits, Responder};

pub(super) const ALPN: &[u8] = b"h2";
const PATH: &str = "/dns-query";
const MAX_HEADER_BYTES: u32 = 8192;

/// Serves until the client closes the connection or stalls.
pub(in crate::dns::server) async fn serve<S>(stream: S, peer: &Peer, responder: &Responder, limits: Limits)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let handshake = Builder::new()
        .max_concurrent_streams(MAX_STREAMS)
        .max_header_list_size(MAX_HEADER_BYTES)
        .handshake::<_, Bytes>(stream);
    let Ok(Ok(mut connection)) = timeout(limits.receive, handshake).await else { return };
    let mut in_flight = FuturesUnordered::new();
    let mut deadline = Instant::now() + limits.receive;
    loop {
        tokio::select! {
            biased;
            Some(()) = in_flight.next() => deadline = Instant::now() + limits.receive,
            // This also writes the responses.
            accepted = connection.accept() => {
                let Some(Ok((request, mut client))) = accepted else { return };
                // HTTP/2 does not count a stream that the client has reset, but its request may still wait.
                if in_flight.len() < MAX_STREAMS as usize {
                    in_flight.push(exchange(request, client, peer, responder, limits));
                } else {
                    client.send_reset(Reason::REFUSED_STREAM);
                }
            }
            () = sleep_until(deadline), if in_flight.is_empty() => return,
        }
    }
}

async fn exchange(
    request: Request<RecvStream>,
    mut client: SendResponse<Bytes>,
    peer: &Peer,
    responder: &Responder,
    limits: Limits,
) {
    let answered = async {
        let message = timeout(limits.receive, read(request)).await.or(Err(StatusCode::REQUEST_TIMEOUT))??;
        answer(responder, &message, peer).await.ok_or(StatusCode::BAD_REQUEST)
    };
    let sent = match answered.await {
        Ok(message) => http::response(Version::Http2, message.len()).and_then(|head| {
            let mut body = client.send_response(head, false)?;
            Ok(body.send_data(message.into(), true)?)
        }),
        Err(status) => {
            let mut head = Response::new(());
            *head.status_mut() = status;
            client.send_response(head, true).map(drop).map_err(NetError::from)
        }
    };
    if let Err(error) = sent {
        tracing::debug!(from = %peer.address, %error, "failed to send a response over HTTPS");
    }
}

/// Returns the DNS message of a request.
async fn read(request: Request<RecvStream>) -> Result<BytesMut, StatusCode> {
    http::verify(Version::Http2, None, PATH, &request).or(Err(StatusCode::BAD_REQUEST))?;
    let mut body = request.into_body();
    let mut window = body.flow_control().clone();
    let mut received = 0;
    // hickory-server would buffer 64 KiB for each of a connection's streams.
    let chunks = stream::poll_fn(|cx| body.poll_data(cx)).map(|chunk| {
        let chunk = chunk?;
        received += chunk.len();
        window.release_capacity(chunk.len())?;
        if received > usize::from(MAX_REQUEST) { Err(NetError::RequestTooLarge) } else { Ok(chunk) }
    });
    http::fetch_body(chunks, None).await.map_err(|error| match error {
        NetError::RequestTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        _ => StatusCode::BAD_REQUEST,
    })
}
