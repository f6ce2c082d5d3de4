//! Receives and answers UDP queries.
//!
//! Invariants: queries that memory can answer are answered inline. A bounded number wait for the database; further ones
//! are dropped. A panic loses one batch of queries, and does not end the receiver.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use tokio_util::sync::CancellationToken;

use super::datagrams::{Datagrams, Requests, Responses};
use super::pending::{Pending, PendingRequest};
use super::responder::Responder;
use super::waiting_room::WaitingRoom;
use crate::dns::authority::{Outcome, Peer, TransportProtocol};

/// Pause after an error of the socket itself.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// The task that receives from a socket.
pub(super) struct Receiver {
    pub(super) socket: Arc<Datagrams>,
    pub(super) responder: Arc<Responder>,
    pub(super) pending: Pending,
    pub(super) room: Arc<WaitingRoom>,
    /// The number of its thread, which selects its counters.
    pub(super) thread: usize,
}

impl Receiver {
    pub(super) async fn run(self, stop: CancellationToken) {
        let serve_always = async {
            while AssertUnwindSafe(self.serve()).catch_unwind().await.is_err() {
                tracing::error!("UDP receiver panicked; restarting it");
                tokio::task::yield_now().await;
            }
        };
        stop.run_until_cancelled(serve_always).await;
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

    async fn serve(&self) {
        let (mut requests, mut responses) = (Requests::new(), Responses::default());
        loop {
            if let Err(error) = self.socket.receive(&mut requests).await {
                tracing::debug!(%error, "failed to receive UDP queries");
                tokio::time::sleep(ERROR_PAUSE).await;
            }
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
            self.socket.send(&mut responses);
            if !waiting.is_empty() {
                self.pending.take_over(waiting);
            }
            if requests.is_full() {
                tokio::task::yield_now().await;
            } else {
                tokio::task::coop::consume_budget().await;
            }
        }
    }
}
