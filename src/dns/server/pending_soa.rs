//! UDP SOA queries that wait for a database check, grouped by name. Grouping saves a task and a timer per query.
//!
//! Invariants: a check starts after its queries arrived, and later queries wait for the next one. Names do not wait for
//! each other. Each query holds a permit.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;
use tokio_util::task::TaskTracker;

use super::datagrams::{Datagrams, Sender};
use super::responder::Responder;
use crate::dns::authority::{Carrier, Outcome, Peer};
use crate::dns::wire::QName;
use crate::sync::batcher::{Batcher, Runner};

/// The size of the message id.
const ID: usize = 2;

#[derive(Debug)]
struct PendingQuery {
    request: Box<[u8]>,
    from: Sender,
    _permit: OwnedSemaphorePermit,
}

/// The pending SOA queries of one socket.
#[derive(Debug, Clone)]
pub(super) struct PendingSoa {
    socket: Arc<Datagrams>,
    responder: Arc<Responder>,
    tasks: TaskTracker,
    by_name: Batcher<Vec<u8>, PendingQuery>,
}

impl PendingSoa {
    pub(super) fn new(socket: Arc<Datagrams>, responder: Arc<Responder>, tasks: TaskTracker) -> Self {
        Self { socket, responder, tasks, by_name: Batcher::default() }
    }

    /// Queues a query with the others for its name.
    pub(super) fn add(&self, name: QName, request: &[u8], from: Sender, permit: OwnedSemaphorePermit) {
        let waiting = PendingQuery { request: request.into(), from, _permit: permit };
        // The permits bound the queues.
        if let Ok(Some(runner)) = self.by_name.push(name.key(), waiting, usize::MAX) {
            self.tasks.spawn(self.clone().serve(name, runner));
        }
    }

    /// Refreshes the zone of `name` and answers the queued queries, until none is left.
    async fn serve(self, name: QName, mut runner: Runner<Vec<u8>, PendingQuery>) {
        while let Some(waiting) = runner.next_batch(usize::MAX) {
            self.responder.refresh(&name).await;
            self.answer(&waiting).await;
        }
    }

    async fn answer(&self, waiting: &[PendingQuery]) {
        let (mut previous, mut answer): (&[u8], _) = (&[], Vec::new());
        for PendingQuery { request, from, .. } in waiting {
            let (id, question) = request.split_at_checked(ID).unwrap_or_default();
            if question != previous || answer.is_empty() {
                answer.clear();
                let peer = Peer { address: from.address, carrier: Carrier::Udp };
                if !matches!(
                    self.responder.authority().answer(request, &peer, &mut answer),
                    Outcome::Answered
                ) {
                    answer.clear();
                    continue;
                }
                previous = question;
            } else if let Some(id_bytes) = answer.get_mut(..ID) {
                // Queries that differ only in their id get the same response with another id.
                id_bytes.copy_from_slice(id);
            }
            self.responder.counters.response(Carrier::Udp, &answer);
            self.socket.send(&answer, *from).await;
        }
    }
}
