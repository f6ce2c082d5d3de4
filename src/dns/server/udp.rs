//! Receives and answers UDP queries.
//!
//! Invariants: queries that memory can answer are answered inline. A bounded number wait for the database; further ones
//! are dropped.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::datagrams::{Datagrams, Sender};
use super::pending_soa::PendingSoa;
use super::responder::{Reply, Responder};
use crate::dns::authority::{Carrier, Outcome, Peer};

/// Longer requests are truncated; no valid query needs more.
const MAX_REQUEST_SIZE: usize = 4096;
/// Datagrams answered before yielding to other tasks.
const BATCH: usize = 64;
/// Pause after an error of the socket itself.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// One of the tasks that receive from a socket.
pub(super) struct Receiver {
    pub(super) socket: Arc<Datagrams>,
    pub(super) responder: Arc<Responder>,
    pub(super) pending: PendingSoa,
    pub(super) waiting: Arc<Semaphore>,
    pub(super) tasks: TaskTracker,
}

impl Receiver {
    pub(super) async fn run(self, stop: CancellationToken) {
        let mut request = vec![0; MAX_REQUEST_SIZE];
        let mut answer = Vec::with_capacity(MAX_REQUEST_SIZE);
        loop {
            let readable = tokio::select! {
                biased;
                () = stop.cancelled() => return,
                readable = self.socket.readable() => readable,
            };
            if readable.is_err() {
                tokio::time::sleep(ERROR_PAUSE).await;
            }
            for _ in 0..BATCH {
                match self.socket.try_receive(&mut request) {
                    Ok((length, from)) => {
                        let request = request.get(..length).unwrap_or_default();
                        self.answer(request, from, &mut answer).await;
                    }
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                    // For example an ICMP error for an earlier response. The next request is unaffected.
                    Err(error) => {
                        tracing::debug!(%error, "failed to receive a UDP query");
                        break;
                    }
                }
            }
            tokio::task::yield_now().await;
        }
    }

    async fn answer(&self, request: &[u8], from: Sender, answer: &mut Vec<u8>) {
        // Port 0 cannot be replied to.
        if from.address.port() == 0 {
            return;
        }
        let peer = Peer { address: from.address, carrier: Carrier::Udp };
        answer.clear();
        match self.responder.respond_now(request, &peer, answer) {
            Some(Outcome::Answered) => self.socket.send(answer, from).await,
            Some(Outcome::Silent | Outcome::Transfer(_)) => {}
            None => {
                let Ok(permit) = Arc::clone(&self.waiting).try_acquire_owned() else {
                    tracing::debug!("UDP query dropped: too many are waiting for the database");
                    return;
                };
                if let Some(name) = self.responder.only_outdated(request) {
                    return self.pending.add(name, request, from, permit);
                }
                let (socket, responder) = (Arc::clone(&self.socket), Arc::clone(&self.responder));
                let request = request.to_vec();
                self.tasks.spawn(async move {
                    if let Reply::Message(answer) = responder.respond(&request, &peer, 0).await {
                        socket.send(&answer, from).await;
                    }
                    drop(permit);
                });
            }
        }
    }
}
