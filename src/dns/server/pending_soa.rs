//! Datagrams that wait for a look at the database, by the name that they ask about. What is behind the answers gathers looks at
//! several names; this spares each of many questions about one name a task, a timer and a wait of its own.
//!
//! Invariants: a look begins after those it is for came, and who comes meanwhile waits for the next: the more ask, the more share
//! one; no name waits for another's zone; each datagram counts as one that waits.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::task::TaskTracker;

use super::datagrams::{Datagrams, Sender};
use super::responder::Responder;
use crate::dns::authority::{Carrier, Outcome, Peer};
use crate::dns::wire::QName;

/// Octets of the id that a message begins with.
const ID: usize = 2;

/// One datagram that waits.
#[derive(Debug)]
struct Waiting {
    request: Box<[u8]>,
    from: Sender,
    _permit: OwnedSemaphorePermit,
}

/// The names that somebody looks after, and who came since the last look began.
type Groups = HashMap<Box<[u8]>, Vec<Waiting>>;

/// Those who wait for the serial of a zone, on one socket.
#[derive(Debug, Clone)]
pub(super) struct Parked {
    socket: Arc<Datagrams>,
    responder: Arc<Responder>,
    tasks: TaskTracker,
    groups: Arc<Mutex<Groups>>,
}

impl Parked {
    pub(super) fn new(socket: Arc<Datagrams>, responder: Arc<Responder>, tasks: TaskTracker) -> Self {
        Self { socket, responder, tasks, groups: Arc::default() }
    }

    /// Has a question wait with the others about its name.
    pub(super) fn add(&self, name: QName, request: &[u8], from: Sender, permit: OwnedSemaphorePermit) {
        let waiting = Waiting { request: request.into(), from, _permit: permit };
        let mut groups = self.groups.lock();
        if let Some(others) = groups.get_mut(name.key()) {
            return others.push(waiting);
        }
        groups.insert(name.key().into(), vec![waiting]);
        drop(groups);
        self.tasks.spawn(self.clone().look_after(name));
    }

    /// Has the zone of a name brought up to date and answers who waits for that, until nobody does.
    async fn look_after(self, name: QName) {
        let _looking = Looking { groups: &self.groups, name: &name };
        while let Some(waiting) = self.take(&name) {
            self.responder.refresh(&name).await;
            self.answer(&waiting).await;
        }
    }

    /// Who waits; if nobody does, the name is looked after no longer.
    fn take(&self, name: &QName) -> Option<Vec<Waiting>> {
        let mut groups = self.groups.lock();
        let waiting = std::mem::take(groups.get_mut(name.key())?);
        if waiting.is_empty() {
            groups.remove(name.key());
            return None;
        }
        Some(waiting)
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

/// Whoever looks after a name.
struct Looking<'p> {
    groups: &'p Mutex<Groups>,
    name: &'p QName,
}

impl Drop for Looking<'_> {
    fn drop(&mut self) {
        // Otherwise nobody would ever look after the name again.
        if std::thread::panicking() {
            self.groups.lock().remove(self.name.key());
        }
    }
}
