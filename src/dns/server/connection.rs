//! One DNS connection (RFC 7766): pipelined, length-prefixed messages, answered in any order.
//!
//! It works on any byte stream, so it can run over TLS.
//!
//! Invariants: reading pauses while too many requests are in flight or responses are unsent. Idling, receiving and
//! sending have timeouts. Closing the connection cancels its requests.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use futures::stream::{FuturesUnordered, StreamExt};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use super::Limits;
use super::responder::{Reply, Responder};
use crate::dns::authority::{Outcome, Peer, causes};
use crate::dns::wire::{Rcode, Request, kind};

/// The most concurrent transfers and database-backed requests of one connection.
const MAX_IN_FLIGHT: usize = 32;
/// Answers waiting to be sent.
const QUEUE: usize = 16;
/// Small responses are coalesced up to this size.
const SEGMENT: usize = 16 * 1024;
const PREFIX: usize = 2;

/// Serves a connection until the client closes it or idles too long, or until `stop` is cancelled and all received
/// requests are answered.
pub(crate) async fn serve_connection<S>(
    stream: S,
    peer: Peer,
    responder: Arc<Responder>,
    limits: Limits,
    stop: CancellationToken,
) where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    serve(stream, peer, responder, limits, stop, true).await;
}

/// Like [`serve_connection`]. Unless `may_transfer`, transfers are refused.
pub(super) async fn serve<S>(
    stream: S,
    peer: Peer,
    responder: Arc<Responder>,
    limits: Limits,
    stop: CancellationToken,
    may_transfer: bool,
) where
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (input, output) = tokio::io::split(stream);
    let (answers, queue) = mpsc::channel(QUEUE);
    let mut sending = std::pin::pin!(send_answers(output, queue, limits.send));
    let connection = Connection { peer, responder: &responder, answers, limits, may_transfer };
    tokio::select! {
        ended = &mut sending => log_end(&peer, ended),
        () = connection.answer_all(input, &stop) => log_end(&peer, sending.await),
    }
}

fn log_end(peer: &Peer, ended: io::Result<()>) {
    if let Err(error) = ended {
        tracing::debug!(from = %peer.address, %error, "connection lost");
    }
}

struct Connection<'r> {
    peer: Peer,
    responder: &'r Responder,
    answers: mpsc::Sender<Vec<u8>>,
    limits: Limits,
    may_transfer: bool,
}

impl Connection<'_> {
    async fn answer_all<R: AsyncRead + Unpin>(self, mut input: R, stop: &CancellationToken) {
        let mut received = BytesMut::new();
        let mut in_flight = FuturesUnordered::new();
        let mut deadline = Instant::now() + self.limits.receive;
        loop {
            while in_flight.len() < MAX_IN_FLIGHT
                && let Some(request) = take_message(&mut received)
            {
                deadline = Instant::now() + self.limits.receive;
                let mut answer = vec![0; PREFIX];
                match self.responder.respond_now(&request, &self.peer, &mut answer) {
                    Some(Outcome::Answered) => {
                        prefix(&mut answer);
                        let mut sending = std::pin::pin!(self.answers.send(answer));
                        let sent = loop {
                            tokio::select! {
                                biased;
                                sent = &mut sending => break sent,
                                // Keep polling in-flight requests: they may be ahead in the same send queue.
                                Some(()) = in_flight.next() => {}
                            }
                        };
                        if sent.is_err() {
                            return;
                        }
                    }
                    Some(Outcome::Silent) => {}
                    Some(Outcome::Transfer(_)) | None => in_flight.push(self.answer_later(request)),
                }
            }
            let may_read = in_flight.len() < MAX_IN_FLIGHT;
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(()) = in_flight.next() => deadline = deadline.max(Instant::now() + self.limits.receive),
                read = timeout_at(deadline, input.read_buf(&mut received)), if may_read => match read {
                    Ok(Ok(1..)) => {}
                    Ok(Ok(0)) => break,
                    Ok(Err(_)) => return,
                    // A client that waits for a response is not idle.
                    Err(_) if received.is_empty() && !in_flight.is_empty() => {
                        deadline = Instant::now() + self.limits.receive;
                    }
                    Err(_) => break,
                },
            }
        }
        while in_flight.next().await.is_some() {}
    }

    async fn answer_later(&self, request: BytesMut) {
        let reply = match self.transfer_refusal(&request) {
            Some(refusal) => Reply::Message(refusal),
            None => self.responder.respond(&request, &self.peer, PREFIX).await,
        };
        match reply {
            Reply::Silent => {}
            Reply::Message(mut answer) => {
                prefix(&mut answer);
                // An error means that the connection is ending.
                drop(self.answers.send(answer).await);
            }
            Reply::Transfer(transfer) => self.responder.transfer(&transfer, &self.answers).await,
        }
    }

    /// The response to a transfer request that this connection may not carry.
    fn transfer_refusal(&self, message: &[u8]) -> Option<Vec<u8>> {
        if self.may_transfer {
            return None;
        }
        let request = Request::read(message).ok()?;
        matches!(request.question.kind, kind::AXFR | kind::IXFR).then(|| {
            let mut refusal = vec![0; PREFIX];
            self.responder.fail(
                &request,
                &self.peer,
                Rcode::Refused.number(),
                Some(*causes::PROHIBITED),
                &mut refusal,
            );
            refusal
        })
    }
}

/// The next complete message, if any.
fn take_message(received: &mut BytesMut) -> Option<BytesMut> {
    let length = usize::from(u16::from_be_bytes(*received.first_chunk()?));
    if received.len() < PREFIX + length {
        return None;
    }
    received.advance(PREFIX);
    Some(received.split_to(length))
}

fn prefix(answer: &mut [u8]) {
    let length = u16::try_from(answer.len().saturating_sub(PREFIX)).unwrap_or(0);
    if let Some(front) = answer.first_chunk_mut() {
        *front = length.to_be_bytes();
    }
}

/// Writes queued responses until all senders are dropped.
async fn send_answers<W: AsyncWrite + Unpin>(
    mut output: W,
    mut queue: mpsc::Receiver<Vec<u8>>,
    limit: Duration,
) -> io::Result<()> {
    let mut waiting = Vec::with_capacity(QUEUE);
    while queue.recv_many(&mut waiting, QUEUE).await > 0 {
        let mut rest = &*waiting;
        while let Some((first, others)) = rest.split_first() {
            // Coalesce small responses. The timeout applies to each write.
            let mut size = first.len();
            let more = others.iter().take_while(|answer| {
                size += answer.len();
                size <= SEGMENT
            });
            let (batch, later) = rest.split_at(1 + more.count());
            match batch {
                [only] => timeout(limit, output.write_all(only)).await??,
                several => timeout(limit, output.write_all(&several.concat())).await??,
            }
            rest = later;
        }
        // TLS buffers what the socket did not take at once.
        timeout(limit, output.flush()).await??;
        waiting.clear();
    }
    timeout(limit, output.shutdown()).await?
}
