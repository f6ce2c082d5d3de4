//! Lanes are per-key FIFO queues. Messages with equal keys run one at a time, except that consecutive batchable ones
//! overlap.
//!
//! Invariants:
//! - A lane uses one permit regardless of its length, so a busy zone cannot starve the others.
//! - Queued messages are bounded per lane, in total and in waiting time.
//! - A lane exists only while one of its messages is running.

use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::task::Poll;

use futures::FutureExt as _;
use futures::future::{BoxFuture, poll_fn};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::admit::QueueLimits;
use crate::transport::fault::Fault;
use crate::transport::inbox::Delivery;
use crate::transport::message::LaneKey;

/// Total capacity of all lanes, as a multiple of one lane's capacity.
const TOTAL_CAPACITY_FACTOR: usize = 64;

tokio::task_local! {
    static HAS_LEFT: Cell<bool>;
}

/// Lets the next messages of the running handler's lane start, because the handler is about to wait for an outside
/// system. It also gives up its permit, so the caller must bound the number of handlers that do this.
pub(crate) fn leave() {
    let _outside_a_lane = HAS_LEFT.try_with(|has_left| has_left.set(true));
}

/// Runs a handler. Returns the rest of it if it has called [`leave`].
pub(in crate::transport) async fn until_left(
    mut work: BoxFuture<'static, ()>,
) -> Option<BoxFuture<'static, ()>> {
    let has_left = poll_fn(|task| {
        HAS_LEFT.sync_scope(Cell::new(false), || match work.poll_unpin(task) {
            Poll::Pending if HAS_LEFT.with(Cell::get) => Poll::Ready(true),
            poll => poll.map(|()| false),
        })
    });
    has_left.await.then_some(work)
}

/// The lanes of one instance.
#[derive(Debug)]
pub(in crate::transport) struct Lanes {
    service: &'static str,
    limits: QueueLimits,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    lanes: HashMap<LaneKey, Lane>,
    waiting: usize,
}

/// The messages queued behind the running one.
#[derive(Debug, Default)]
struct Lane {
    waiting: VecDeque<Delivery>,
    /// Notified when a message is queued.
    enqueued: Arc<Notify>,
}

impl Lanes {
    pub(in crate::transport) fn new(service: &'static str, limits: QueueLimits) -> Self {
        Self { service, limits, state: Mutex::default() }
    }

    /// Returns the delivery if its lane is idle. Otherwise queues it, or rejects it with `Overloaded`.
    pub(in crate::transport) fn queue(&self, key: LaneKey, delivery: Delivery) -> Option<Delivery> {
        let mut stale = Vec::new();
        let mut refused = None;
        {
            let mut guard = self.state.lock();
            let State { lanes, waiting } = &mut *guard;
            let Some(Lane { waiting: lane, enqueued }) = lanes.get_mut(&key) else { return Some(delivery) };
            if lane.len() >= self.limits.capacity {
                while lane.front().is_some_and(|first| self.is_stale(first)) {
                    stale.extend(lane.pop_front());
                }
                *waiting -= stale.len();
            }
            let has_room = lane.len() < self.limits.capacity
                && *waiting < self.limits.capacity.saturating_mul(TOTAL_CAPACITY_FACTOR);
            if has_room {
                lane.push_back(delivery);
                *waiting += 1;
                enqueued.notify_one();
            } else {
                refused = Some(delivery);
            }
        }
        for delivery in stale {
            self.refuse(delivery);
        }
        if let Some(delivery) = refused {
            delivery.reply.answer(Err(Fault::overloaded(self.service)));
        }
        None
    }

    /// Opens the idle lane `key` for a message that is about to run.
    pub(in crate::transport) fn open(self: &Arc<Self>, key: LaneKey) -> LaneGuard {
        let enqueued = Arc::clone(&self.state.lock().lanes.entry(key).or_default().enqueued);
        LaneGuard { lanes: Arc::clone(self), key, enqueued, closed: false }
    }

    fn is_stale(&self, delivery: &Delivery) -> bool {
        delivery.parcel.cx.is_expired() || Instant::now() >= delivery.accepted + self.limits.patience
    }

    fn refuse(&self, delivery: Delivery) {
        let fault =
            if delivery.parcel.cx.is_expired() { Fault::expired() } else { Fault::overloaded(self.service) };
        delivery.reply.answer(Err(fault));
    }
}

/// Exclusive use of a lane. Dropping it closes the lane.
#[derive(Debug)]
pub(in crate::transport) struct LaneGuard {
    lanes: Arc<Lanes>,
    key: LaneKey,
    enqueued: Arc<Notify>,
    closed: bool,
}

impl LaneGuard {
    /// Takes the next message. Closes the lane and returns `None` if there is none.
    pub(in crate::transport) fn next(&mut self) -> Option<Delivery> {
        while !self.closed {
            let next = {
                let mut guard = self.lanes.state.lock();
                let State { lanes, waiting } = &mut *guard;
                let next = lanes.get_mut(&self.key).and_then(|lane| lane.waiting.pop_front());
                if next.is_some() {
                    *waiting -= 1;
                } else {
                    lanes.remove(&self.key);
                    self.closed = true;
                }
                next
            };
            match next {
                Some(delivery) if self.lanes.is_stale(&delivery) => self.lanes.refuse(delivery),
                next => return next,
            }
        }
        None
    }

    /// Resolves when a message has been queued since the last call.
    pub(in crate::transport) async fn more(&self) {
        self.enqueued.notified().await;
    }

    /// Takes up to `max` leading messages that satisfy `predicate`. The lane stays open.
    pub(in crate::transport) fn next_while(
        &mut self,
        max: usize,
        predicate: impl Fn(&Delivery) -> bool,
    ) -> Vec<Delivery> {
        let found: Vec<_> = {
            let mut guard = self.lanes.state.lock();
            let State { lanes, waiting } = &mut *guard;
            let Some(Lane { waiting: lane, .. }) = lanes.get_mut(&self.key) else { return Vec::new() };
            let count = lane.iter().take(max).take_while(|delivery| predicate(delivery)).count();
            *waiting -= count;
            lane.drain(..count).collect()
        };
        let (stale, found): (Vec<_>, Vec<_>) = found.into_iter().partition(|d| self.lanes.is_stale(d));
        for delivery in stale {
            self.lanes.refuse(delivery);
        }
        found
    }
}

impl Drop for LaneGuard {
    /// The lane is still open only if its task was cancelled. Queued messages then fail as lost.
    fn drop(&mut self) {
        if !self.closed {
            let mut guard = self.lanes.state.lock();
            let lost = guard.lanes.remove(&self.key).unwrap_or_default().waiting;
            guard.waiting -= lost.len();
            drop(guard);
            drop(lost);
        }
    }
}
