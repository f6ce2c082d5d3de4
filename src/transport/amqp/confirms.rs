//! Tracks published messages until the broker confirms them.
//!
//! A cast waits for its confirm. A call only needs its reply, so its confirm is checked when the reply arrives, and
//! polled periodically before that to detect returns and nacks.
//!
//! Invariants:
//! - Messages are written one at a time, in order. lapin numbers and enqueues a message in two steps, so concurrent
//!   writes could swap their confirms.
//! - Every message on the channel is tracked until its confirm has been seen.
//! - A returned message is matched to its sender by number, because lapin attaches it to the first confirm of a
//!   multiple-ack. That confirm resolves no later than the sender's own, so a cast is only reported as accepted after
//!   all other confirms have been polled.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use lapin::Confirmation;
use parking_lot::Mutex;
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::Instant;

use super::replies::PendingRequests;
use super::{error, properties};
use crate::transport::payload::Want;

/// Interval between polls of the calls' confirms.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Consecutive empty polls before the background task sleeps until notified.
const IDLE_POLLS: u32 = 10;

/// A message awaiting its confirm.
pub(super) struct Sent {
    /// Publishes on its first poll and resolves to the confirm.
    pub(super) way: BoxFuture<'static, lapin::Result<Confirmation>>,
    pub(super) want: Want,
    pub(super) mandatory: bool,
    pub(super) _room: OwnedSemaphorePermit,
}

/// The unconfirmed messages of one channel.
#[derive(Debug)]
pub(super) struct Confirms {
    waiting: Arc<PendingRequests>,
    state: Mutex<State>,
    /// Held by the task that is draining the outbox on behalf of all senders.
    write_lock: Mutex<()>,
    due: Notify,
}

struct State {
    /// Messages not yet written.
    outbox: VecDeque<(u64, Sent)>,
    /// The numbers of the messages in the outbox and of the one being written.
    unwritten: BTreeSet<u64>,
    calls: HashMap<u64, Sent>,
    casts: HashMap<u64, Sent>,
    /// Confirmed casts, each with the highest number in `unwritten` at that time.
    arrived: Vec<(u64, u64)>,
    /// [`Confirms::run`] is asleep and must be notified.
    idle: bool,
}

impl std::fmt::Debug for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("State").field("calls", &self.calls.len()).field("casts", &self.casts.len()).finish()
    }
}

/// A message that was accepted, unless another confirm carries its return.
struct Arrived(u64);

impl Confirms {
    pub(super) fn new(waiting: Arc<PendingRequests>) -> Self {
        let state = State {
            outbox: VecDeque::new(),
            unwritten: BTreeSet::new(),
            calls: HashMap::new(),
            casts: HashMap::new(),
            arrived: Vec::new(),
            idle: true,
        };
        Self { waiting, state: Mutex::new(state), write_lock: Mutex::new(()), due: Notify::new() }
    }

    /// Publishes a message.
    pub(super) fn begin(&self, number: u64, sent: Sent) {
        {
            let mut state = self.state.lock();
            state.unwritten.insert(number);
            state.outbox.push_back((number, sent));
        }
        let mut notify = false;
        // The lock holder checks the outbox again after unlocking, so no message is left behind.
        while let Some(write_lock) = self.write_lock.try_lock() {
            let mut next = self.state.lock().outbox.pop_front();
            while let Some((number, mut sent)) = next {
                // Poll outside the state lock, because this wakes the I/O thread.
                let confirm = (&mut sent.way).now_or_never();
                let mut state = self.state.lock();
                state.unwritten.remove(&number);
                notify |= std::mem::take(&mut state.idle) || sent.want == Want::Acceptance;
                match confirm {
                    // This thread was preempted for long enough that the confirm has already arrived.
                    Some(confirm) => {
                        let last = state.unwritten.last().copied().unwrap_or_default();
                        let arrived = self.on_confirm(number, &sent, confirm);
                        state.arrived.extend(arrived.map(|Arrived(number)| (number, last)));
                    }
                    None if sent.want == Want::Acceptance => drop(state.casts.insert(number, sent)),
                    None => drop(state.calls.insert(number, sent)),
                }
                next = state.outbox.pop_front();
            }
            drop(write_lock);
            if self.state.lock().outbox.is_empty() {
                break;
            }
        }
        if notify {
            self.due.notify_one();
        }
    }

    /// Checks a call's confirm after its reply has arrived, when it is most likely ready.
    pub(super) fn answered(&self, number: u64) {
        let mut state = self.state.lock();
        if let Some(mut sent) = state.calls.remove(&number) {
            match (&mut sent.way).now_or_never() {
                Some(confirm) => drop(self.on_confirm(number, &sent, confirm)),
                None => drop(state.calls.insert(number, sent)),
            }
        }
    }

    /// Background task that reports confirms to senders. Never returns.
    pub(super) async fn run(&self) {
        loop {
            self.due.notified().await;
            let (mut empty_polls, mut next) = (0, Instant::now() + POLL_INTERVAL);
            while empty_polls < IDLE_POLLS {
                let mut casts = pin!(poll_fn(|cx| {
                    self.poll_casts(cx);
                    Poll::<()>::Pending
                }));
                tokio::select! {
                    biased;
                    () = tokio::time::sleep_until(next) => {}
                    () = self.due.notified() => continue,
                    () = &mut casts => {}
                }
                next = Instant::now() + POLL_INTERVAL;
                let mut state = self.state.lock();
                self.poll_confirms(&mut state.calls, &mut Context::from_waker(Waker::noop()));
                let is_idle = state.calls.is_empty() && state.casts.is_empty() && state.arrived.is_empty();
                empty_polls = if is_idle { empty_polls + 1 } else { 0 };
                state.idle = empty_polls == IDLE_POLLS;
            }
        }
    }

    /// Polls the casts' confirms and reports the results.
    fn poll_casts(&self, cx: &mut Context<'_>) {
        let mut guard = self.state.lock();
        let State { calls, casts, unwritten, arrived, .. } = &mut *guard;
        let last = unwritten.last().copied().unwrap_or_default();
        arrived.extend(self.poll_confirms(casts, cx).into_iter().map(|Arrived(number)| (number, last)));
        // A misattributed return is on a message that was started earlier, so wait until those are written.
        let first = unwritten.first().copied().unwrap_or(u64::MAX);
        let certain: Vec<u64> =
            arrived.extract_if(.., |(_, last)| *last < first).map(|(number, _)| number).collect();
        if certain.is_empty() {
            return;
        }
        self.poll_confirms(calls, &mut Context::from_waker(Waker::noop()));
        let more = self.poll_confirms(casts, cx);
        arrived.extend(more.into_iter().map(|Arrived(number)| (number, last)));
        if !arrived.is_empty() {
            cx.waker().wake_by_ref();
        }
        for number in certain {
            self.waiting.confirmed(number);
        }
    }

    fn poll_confirms(&self, sent: &mut HashMap<u64, Sent>, cx: &mut Context<'_>) -> Vec<Arrived> {
        let mut arrived = Vec::new();
        sent.retain(|number, sent| match sent.way.poll_unpin(cx) {
            Poll::Ready(confirm) => {
                arrived.extend(self.on_confirm(*number, sent, confirm));
                false
            }
            Poll::Pending => true,
        });
        arrived
    }

    /// Handles a confirm. Reports failures and returns, and leaves acceptance to the caller.
    fn on_confirm(&self, number: u64, sent: &Sent, confirm: lapin::Result<Confirmation>) -> Option<Arrived> {
        let (acked, returned) = match confirm {
            Ok(Confirmation::Ack(returned)) => (true, returned),
            Ok(Confirmation::Nack(returned)) => (false, returned),
            Ok(Confirmation::NotRequested) => (true, None),
            Err(_) => {
                self.waiting.settle(number, error::lost());
                return None;
            }
        };
        if let Some(message) = returned
            && let Some(sender) = properties::number(&message.delivery.properties)
        {
            self.waiting.returned(sender);
        }
        if acked || !sent.mandatory {
            return Some(Arrived(number));
        }
        self.waiting.refused(number);
        None
    }
}
