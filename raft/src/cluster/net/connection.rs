//! A multiplexed connection to a peer.
//!
//! Invariants:
//! - Every request is answered, rejected or timed out. When the connection ends, pending requests fail immediately.
//! - The connection closes after [`Timeouts::idle`] without input, or when its last handle is dropped.
use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _},
    sync::{oneshot, watch},
    time::{Instant, sleep, timeout},
};

use super::{
    counters::{Counters, Refused, increment},
    envelope::{self, Envelope, Fault, Lane},
    frame::{FrameReader, Seal},
    handshake::{Party, Secured},
    outbox::{Bound, Outbox, PutError},
};
use crate::cluster::Incompatible;
use crate::spawn::spawn_boxed;

/// Keepalive and I/O timeouts of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Timeouts {
    /// Interval at which the client pings an idle connection.
    pub(crate) ping_interval: Duration,
    /// Time without input after which the peer is considered dead.
    pub(crate) idle: Duration,
    /// Timeout for one write.
    pub(crate) write: Duration,
}

/// Why a request got no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// The request was not sent.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// The request was not sent: nothing is listening at the address.
    #[error("connection refused")]
    Gone,
    /// The connection ended before the response arrived.
    #[error("connection closed")]
    Lost,
    #[error("no response within {0:?}")]
    TimedOut(Duration),
    #[error("request of {bytes} bytes exceeds the limit of {limit}")]
    TooLarge { bytes: usize, limit: usize },
    #[error("send queue is full")]
    Full,
    /// The request was not sent: the two sides have no format version in common.
    #[error("{0}")]
    Incompatible(Incompatible),
    /// The peer rejected the request.
    #[error("{0}")]
    Fault(#[from] Fault),
}

/// How a connection ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// Closed by the peer or its kernel.
    Remote,
    /// Idle timeout, write failure or protocol violation.
    Broken,
    /// Closed by this side.
    Local,
}

type Waiters = HashMap<u64, oneshot::Sender<Result<Bytes, Fault>>>;

struct Shared {
    outbox: Arc<Outbox>,
    waiters: Mutex<Option<Waiters>>,
    next: AtomicU64,
    over: watch::Sender<Option<End>>,
    peer: Party,
    /// Negotiated frame version.
    frames: u16,
    limit: usize,
}

impl Shared {
    fn waiters(&self) -> MutexGuard<'_, Option<Waiters>> {
        self.waiters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end(&self, how: End) {
        self.outbox.close();
        self.waiters().take();
        self.over.send_replace(Some(how));
    }

    fn complete(&self, id: u64, outcome: Result<Bytes, Fault>) {
        let waiter = self.waiters().as_mut().and_then(|waiters| waiters.remove(&id));
        if let Some(waiter) = waiter {
            // The caller may have cancelled.
            let _ = waiter.send(outcome);
        }
    }
}

/// Closes the connection when the last handle is dropped.
struct Handles(Arc<Shared>);

impl Drop for Handles {
    fn drop(&mut self) {
        self.0.outbox.close();
    }
}

/// Shared handle to a connection.
#[derive(Clone)]
pub(crate) struct Connection {
    handles: Arc<Handles>,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connection").field("peer", &self.handles.0.peer).finish_non_exhaustive()
    }
}

/// Guard that unregisters a request when its caller stops waiting.
struct PendingRequest<'a>(&'a Shared, u64);

impl Drop for PendingRequest<'_> {
    fn drop(&mut self) {
        if let Some(waiters) = self.0.waiters().as_mut() {
            waiters.remove(&self.1);
        }
    }
}

impl Connection {
    /// Spawns the connection's I/O task. Requires a tokio runtime.
    pub(crate) fn start<S: AsyncRead + AsyncWrite + Send + 'static>(
        secured: Secured<S>,
        bound: Bound,
        limit: usize,
        timeouts: Timeouts,
        counters: Arc<Counters>,
    ) -> Self {
        let Secured { peer, frames, reader, writer, seal, .. } = secured;
        let shared = Arc::new(Shared {
            outbox: Arc::new(Outbox::new(bound)),
            waiters: Mutex::new(Some(HashMap::new())),
            next: AtomicU64::new(1),
            over: watch::Sender::new(None),
            peer,
            frames,
            limit,
        });
        let running = Arc::clone(&shared);
        spawn_boxed(async move {
            let outbox = Arc::clone(&running.outbox);
            let receive = |payload| match envelope::read(payload) {
                Some(Envelope::Answer(id, body)) => {
                    running.complete(id, Ok(body));
                    true
                }
                Some(Envelope::Fault(id, fault)) => {
                    running.complete(id, Err(fault));
                    true
                }
                Some(Envelope::Pong) => true,
                Some(Envelope::Request(_) | Envelope::Ping) | None => false,
            };
            let end =
                traffic(reader, writer, seal, &outbox, timeouts, true, &counters, &running.peer, receive)
                    .await;
            running.end(end);
        });
        Self { handles: Arc::new(Handles(shared)) }
    }

    pub(crate) fn peer(&self) -> &Party {
        &self.handles.0.peer
    }

    pub(crate) fn is_over(&self) -> bool {
        self.handles.0.over.borrow().is_some()
    }

    /// Watches for the end of the connection without keeping it open.
    pub(crate) fn over(&self) -> watch::Receiver<Option<End>> {
        self.handles.0.over.subscribe()
    }

    /// Sends a request and waits for the response.
    pub(crate) async fn call(&self, lane: Lane, body: &[u8], limit: Duration) -> Result<Bytes, CallError> {
        let shared = &*self.handles.0;
        let bytes = body.len() + envelope::OVERHEAD;
        if bytes > shared.limit {
            return Err(CallError::TooLarge { bytes, limit: shared.limit });
        }
        let id = shared.next.fetch_add(1, Ordering::Relaxed);
        let (sender, response) = oneshot::channel();
        match shared.waiters().as_mut() {
            Some(waiters) => waiters.insert(id, sender),
            None => return Err(CallError::Unreachable("connection closed".to_owned())),
        };
        let _pending = PendingRequest(shared, id);
        match shared.outbox.put(envelope::request(id, lane, shared.frames, limit, body)) {
            Ok(()) => {}
            Err(PutError::Full) => return Err(CallError::Full),
            Err(PutError::Closed) => {
                return Err(CallError::Unreachable("connection closed".to_owned()));
            }
        }
        match timeout(limit, response).await {
            Ok(Ok(outcome)) => Ok(outcome?),
            Ok(Err(_)) => Err(CallError::Lost),
            Err(_) => Err(CallError::TimedOut(limit)),
        }
    }
}

/// Runs the I/O loop until the connection fails, times out or is closed by either side. `receive` returns `false` for a
/// payload that violates the protocol.
#[expect(clippy::too_many_arguments, reason = "client and server share this loop but no type")]
pub(super) async fn traffic<R, W>(
    mut reader: FrameReader<R>,
    mut writer: W,
    mut seal: Seal,
    outbox: &Outbox,
    timeouts: Timeouts,
    sends_pings: bool,
    counters: &Counters,
    peer: &Party,
    mut receive: impl FnMut(Bytes) -> bool,
) -> End
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let last_input = Mutex::new(Instant::now());
    let reading = async {
        loop {
            match reader.next().await {
                Ok(payload) => {
                    *last_input.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
                    increment(&counters.frames_in);
                    counters.bytes_in.fetch_add(payload.len() as u64, Ordering::Relaxed);
                    if !receive(payload) {
                        counters.refused(Refused::Malformed, &peer.name);
                        return End::Broken;
                    }
                }
                Err(error) => {
                    tracing::debug!(peer = peer.name, %error, "peer connection closed");
                    if error.is_protocol_violation() {
                        counters.refused(Refused::Malformed, &peer.name);
                        return End::Broken;
                    }
                    return End::Remote;
                }
            }
        }
    };
    let writing = async {
        while let Some(payloads) = outbox.take().await {
            let mut out = BytesMut::new();
            for payload in &payloads {
                seal.write(payload, &mut out);
            }
            counters.frames_out.fetch_add(payloads.len() as u64, Ordering::Relaxed);
            counters.bytes_out.fetch_add(out.len() as u64, Ordering::Relaxed);
            drop(payloads);
            let written = timeout(timeouts.write, async {
                writer.write_all(&out).await?;
                writer.flush().await
            });
            if !matches!(written.await, Ok(Ok(()))) {
                return End::Broken;
            }
        }
        End::Local
    };
    let watchdog = async {
        loop {
            sleep(timeouts.ping_interval).await;
            let idle_for = last_input.lock().unwrap_or_else(PoisonError::into_inner).elapsed();
            if idle_for >= timeouts.idle {
                increment(&counters.silent);
                tracing::info!(peer = peer.name, "peer stopped responding; closing connection");
                return End::Broken;
            }
            if sends_pings && idle_for >= timeouts.ping_interval / 2 {
                // If the queue is full, the queued requests will prompt a response instead.
                let _ = outbox.put(envelope::ping());
            }
        }
    };
    tokio::select! {
        end = reading => end,
        end = writing => end,
        end = watchdog => end,
    }
}
