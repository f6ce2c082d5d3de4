//! Receiving and answering datagrams.
//!
//! Invariants: what memory can answer is answered at once, in the receiving task; only so many wait for anything else, and
//! what comes beyond that is dropped, as UDP may.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::datagrams::{Datagrams, Sender};
use super::pending_soa::Parked;
use super::responder::{Reply, Responder};
use crate::dns::authority::{Carrier, Outcome, Peer};

/// Octets of a request that are looked at. There is no good reason for longer ones.
const LONGEST_REQUEST: usize = 4096;
/// Datagrams answered before other tasks get their turn.
const BATCH: usize = 64;
/// Pause after an error of the socket itself.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// One of the tasks that receive from a socket.
pub(super) struct Receiver {
    pub(super) socket: Arc<Datagrams>,
    pub(super) responder: Arc<Responder>,
    pub(super) parked: Parked,
    pub(super) waiting: Arc<Semaphore>,
    pub(super) tasks: TaskTracker,
}

impl Receiver {
    pub(super) async fn run(self, stop: CancellationToken) {
        let mut request = vec![0; LONGEST_REQUEST];
        let mut answer = Vec::with_capacity(LONGEST_REQUEST);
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
                    // Such as an ICMP message about an earlier answer: of no concern to the next request.
                    Err(error) => {
                        tracing::debug!(%error, "cannot receive");
                        break;
                    }
                }
            }
            tokio::task::yield_now().await;
        }
    }

    async fn answer(&self, request: &[u8], from: Sender, answer: &mut Vec<u8>) {
        // Nobody can be reached at port 0.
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
                    tracing::debug!("too many queries waiting: dropped");
                    return;
                };
                if let Some(name) = self.responder.only_outdated(request) {
                    return self.parked.add(name, request, from, permit);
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
