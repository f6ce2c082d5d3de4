//! Receives and answers UDP queries.
//!
//! Invariants: queries that memory can answer are answered inline. A bounded number wait for the database; further ones
//! are dropped. A panic loses one batch of queries, and does not end the receiver.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio_util::sync::CancellationToken;

use super::datagrams::{Datagrams, IfEmpty, Requests, Responses};
use super::pending::{Pending, PendingRequest};
use super::responder::Responder;
use super::waiting_room::WaitingRoom;
use crate::dns::authority::{Outcome, Peer, TransportProtocol};

/// Pause after an error of the socket itself.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// The thread or task that receives from a socket.
pub(super) struct Receiver {
    pub(super) socket: Arc<Datagrams>,
    pub(super) responder: Arc<Responder>,
    pub(super) pending: Pending,
    pub(super) room: Arc<WaitingRoom>,
    /// The number of its thread, which selects its counters.
    pub(super) thread: usize,
}

impl Receiver {
    /// Serves on the calling thread until [`Datagrams::stop_receiving`].
    pub(super) fn run_blocking(&self) {
        let mut requests = Requests::new();
        let mut responses = Responses::default();
        while !self.socket.is_stopped() {
            match self.socket.receive(&mut requests, IfEmpty::Wait) {
                Ok(()) => self.serve_despite_panics(&requests, &mut responses),
                Err(error) => {
                    tracing::debug!(%error, "failed to receive UDP queries");
                    std::thread::sleep(ERROR_PAUSE);
                }
            }
        }
    }

    /// A task for the current runtime, which serves until `stop`.
    pub(super) fn into_task(self, stop: CancellationToken) -> io::Result<impl Future<Output = ()> + Send> {
        #[allow(
            deprecated,
            reason = "sound here, because `Datagrams` owns its descriptor; the successor is unsafe"
        )]
        let readiness = AsyncFd::with_interest(Arc::clone(&self.socket), Interest::READABLE)?;
        Ok(async move {
            stop.run_until_cancelled(self.run_when_ready(&readiness)).await;
        })
    }

    /// Ends only if the runtime shuts down.
    async fn run_when_ready(&self, readiness: &AsyncFd<Arc<Datagrams>>) {
        let mut requests = Requests::new();
        let mut responses = Responses::default();
        while let Ok(mut ready) = readiness.readable().await {
            match self.socket.receive(&mut requests, IfEmpty::Fail) {
                Ok(()) if requests.is_full() => {}
                // A short batch has emptied the socket, which saves the call that would report it.
                Ok(()) | Err(Errno::EAGAIN) => ready.clear_ready(),
                Err(error) => {
                    tracing::debug!(%error, "failed to receive UDP queries");
                    tokio::time::sleep(ERROR_PAUSE).await;
                }
            }
            self.serve_despite_panics(&requests, &mut responses);
            if requests.is_full() {
                tokio::task::yield_now().await;
            } else {
                tokio::task::coop::consume_budget().await;
            }
        }
    }

    fn serve_despite_panics(&self, requests: &Requests, responses: &mut Responses) {
        if catch_unwind(AssertUnwindSafe(|| self.serve(requests, responses))).is_err() {
            tracing::error!("UDP receiver panicked; dropping its batch of queries");
            *responses = Responses::default();
        }
    }

    /// Like [`Responder::respond_now`], with this thread's counters.
    fn respond_now(&self, request: &[u8], peer: &Peer, out: &mut Vec<u8>) -> Option<Outcome> {
        let start = out.len();
        let outcome = self.responder.answer_from_memory(request, peer, false, out);
        if matches!(outcome, Some(Outcome::Answered)) {
            self.responder.counters.of_thread(self.thread).count(out.get(start..).unwrap_or_default());
        }
        outcome
    }

    fn serve(&self, requests: &Requests, responses: &mut Responses) {
        let mut waiting = Vec::new();
        for (request, from) in requests.iter() {
            let peer = Peer { address: from.address, carrier: TransportProtocol::Udp };
            if responses.add(from, |out| self.respond_now(request, &peer, out)).is_none()
                && let Some(place) =
                    responses.add(from, |out| self.responder.admit(&self.room, request, &peer, out))
            {
                waiting.push(PendingRequest { message: request.into(), from, place });
            }
        }
        self.socket.send(responses);
        if !waiting.is_empty() {
            self.pending.take_over(waiting);
        }
    }
}
