//! One connection of DNS over HTTPS (RFC 8484): POST requests over HTTP/2.
//!
//! Invariant: a connection closes once it has completed no request for the receive timeout, so a client that stops
//! sending or reading does not keep it.

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, sleep_until, timeout};

use super::{MAX_REQUEST, MAX_STREAMS, answer};
use crate::dns::authority::Peer;
use crate::dns::server::{Limits, Responder};

pub(super) const ALPN: &[u8] = b"h2";
const PATH: &str = "/dns-query";
const MEDIA_TYPE: &str = "application/dns-message";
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
    let mut response = Response::new(());
    let sent = match answered.await {
        Ok(message) => {
            response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
            response.headers_mut().insert(CONTENT_LENGTH, message.len().into());
            client.send_response(response, false).and_then(|mut body| body.send_data(message.into(), true))
        }
        Err(status) => {
            *response.status_mut() = status;
            client.send_response(response, true).map(drop)
        }
    };
    if let Err(error) = sent {
        tracing::debug!(from = %peer.address, %error, "failed to send a response over HTTPS");
    }
}

/// Returns the DNS message of a request.
async fn read(request: Request<RecvStream>) -> Result<Vec<u8>, StatusCode> {
    if request.uri().path() != PATH {
        return Err(StatusCode::NOT_FOUND);
    }
    if request.method() != Method::POST {
        return Err(StatusCode::NOT_IMPLEMENTED);
    }
    if request.headers().get(CONTENT_TYPE).is_none_or(|given| given != MEDIA_TYPE) {
        return Err(StatusCode::UNSUPPORTED_MEDIA_TYPE);
    }
    let (mut body, mut message) = (request.into_body(), Vec::new());
    while let Some(chunk) = body.data().await {
        let chunk = chunk.or(Err(StatusCode::BAD_REQUEST))?;
        if message.len() + chunk.len() > usize::from(MAX_REQUEST) {
            return Err(StatusCode::PAYLOAD_TOO_LARGE);
        }
        message.extend_from_slice(&chunk);
        body.flow_control().release_capacity(chunk.len()).or(Err(StatusCode::BAD_REQUEST))?;
    }
    Ok(message)
}
