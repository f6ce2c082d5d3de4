//! Datagrams that wait for a look at the database, by the name that they ask about. What is behind the answers gathers looks at
//! several names; this spares each of many questions about one name a task, a timer and a wait of its own.
//!
//! Invariants: a look begins after those it is for came, and who comes meanwhile waits for the next: the more ask, the more share
//! one; no name waits for another's zone; each datagram counts as one that waits.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;
use tokio_util::task::TaskTracker;

use super::datagrams::{Datagrams, Sender};
use super::responder::Responder;
use crate::dns::authority::{Carrier, Outcome, Peer};
use crate::dns::wire::QName;
use crate::sync::batcher::{Batcher, Runner};

/// Octets of the id that a message begins with.
const ID: usize = 2;

/// One datagram that waits.
#[derive(Debug)]
struct Waiting {
    request: Box<[u8]>,
    from: Sender,
    _permit: OwnedSemaphorePermit,
}

/// Those who wait for the serial of a zone, on one socket.
#[derive(Debug, Clone)]
pub(super) struct Parked {
    socket: Arc<Datagrams>,
    responder: Arc<Responder>,
    tasks: TaskTracker,
    by_name: Batcher<Vec<u8>, Waiting>,
}

impl Parked {
    pub(super) fn new(socket: Arc<Datagrams>, responder: Arc<Responder>, tasks: TaskTracker) -> Self {
        Self { socket, responder, tasks, by_name: Batcher::default() }
    }

    /// Has a question wait with the others about its name.
    pub(super) fn add(&self, name: QName, request: &[u8], from: Sender, permit: OwnedSemaphorePermit) {
        let waiting = Waiting { request: request.into(), from, _permit: permit };
        // The permits bound the queues.
        if let Ok(Some(runner)) = self.by_name.push(name.key(), waiting, usize::MAX) {
            self.tasks.spawn(self.clone().serve(name, runner));
        }
    }

    /// Refreshes the zone of `name` and answers the queued queries, until none is left.
    async fn serve(self, name: QName, mut runner: Runner<Vec<u8>, Waiting>) {
        while let Some(waiting) = runner.next_batch(usize::MAX) {
            self.responder.refresh(&name).await;
            self.answer(&waiting).await;
        }
    }

    async fn answer(&self, waiting: &[Waiting]) {
        let (mut asked, mut answer): (&[u8], _) = (&[], Vec::new());
        for Waiting { request, from, .. } in waiting {
            let (id, question) = request.split_at_checked(ID).unwrap_or_default();
            if question != asked || answer.is_empty() {
                answer.clear();
                let peer = Peer { address: from.address, carrier: Carrier::Udp };
                if !matches!(
                    self.responder.authority().answer(request, &peer, &mut answer),
                    Outcome::Answered
                ) {
                    answer.clear();
                    continue;
                }
                asked = question;
            } else if let Some(place) = answer.get_mut(..ID) {
                // The same question in everything but its id has the same answer in everything but its id.
                place.copy_from_slice(id);
            }
            self.socket.send(&answer, *from).await;
        }
    }
}
