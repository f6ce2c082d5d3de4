//! UDP requests that wait for the database. SOA queries are grouped by name, which saves a task and a timer per query.
//!
//! Invariants: a check starts after its queries arrived, and later queries wait for the next one. Names do not wait for
//! each other. Each request holds a place in the waiting room.
//! All database work runs on the runtime that bound the server.

use std::sync::Arc;

use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::runtime::Handle;
use tokio_util::task::TaskTracker;

use super::datagrams::{Datagrams, Responses, Sender};
use super::responder::{Reply, Responder};
use super::waiting_room::Place;
use crate::dns::authority::{Peer, TransportProtocol};
use crate::dns::wire::QName;

#[derive(Debug)]
pub(super) struct PendingRequest {
    pub(super) message: Box<[u8]>,
    pub(super) from: Sender,
    pub(super) place: Place,
}

impl PendingRequest {
    const fn peer(&self) -> Peer {
        Peer { address: self.from.address, carrier: TransportProtocol::Udp }
    }
}

/// The pending requests of one socket.
#[derive(Debug, Clone)]
pub(super) struct Pending {
    socket: Arc<Datagrams>,
    responder: Arc<Responder>,
    runtime: Handle,
    tasks: TaskTracker,
    by_name: Batcher<Vec<u8>, PendingRequest>,
}

impl Pending {
    /// The requests will be served on the current runtime.
    pub(super) fn new(socket: Arc<Datagrams>, responder: Arc<Responder>, tasks: TaskTracker) -> Self {
        Self { socket, responder, runtime: Handle::current(), tasks, by_name: Batcher::default() }
    }

    /// Takes over a receiver's requests in one task, so that a batch wakes another thread only once.
    pub(super) fn take_over(&self, requests: Vec<PendingRequest>) {
        let pending = self.clone();
        self.runtime.spawn_boxed(self.tasks.track_future(async move {
            for request in requests {
                pending.add(request);
            }
        }));
    }

    fn add(&self, request: PendingRequest) {
        let Some(name) = self.responder.only_outdated(&request.message, &request.peer()) else {
            return self.spawn(request);
        };
        // The places bound the queues.
        if let Ok(Some(runner)) = self.by_name.push(name.key(), request, usize::MAX) {
            self.tasks.spawn_boxed(self.clone().serve(name, runner));
        }
    }

    /// Answers a request in its own task.
    fn spawn(&self, request: PendingRequest) {
        let (socket, responder) = (Arc::clone(&self.socket), Arc::clone(&self.responder));
        self.tasks.spawn_boxed(async move {
            let (peer, claim) = (request.peer(), request.place.claim);
            if let Reply::Message(answer) =
                responder.respond_admitted(&request.message, &peer, claim, 0).await
            {
                let mut responses = Responses::default();
                responses.add(request.from, |out| out.extend(answer));
                socket.send(&mut responses);
            }
            drop(request);
        });
    }

    /// Refreshes the zone of `name` and answers the queued queries, until none is left.
    async fn serve(self, name: QName, mut runner: Runner<Vec<u8>, PendingRequest>) {
        let mut responses = Responses::default();
        while let Some(waiting) = runner.next_batch(usize::MAX) {
            self.responder.refresh(&name).await;
            for request in waiting {
                let answer =
                    |out: &mut _| self.responder.respond_inline(&request.message, &request.peer(), true, out);
                if responses.add(request.from, answer).is_none() {
                    self.spawn(request);
                }
            }
            self.socket.send(&mut responses);
        }
    }
}
