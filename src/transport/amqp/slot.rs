//! Delivers the outcome of a request to its sender.
//!
//! Invariants: only the first outcome counts. Before it, the sender may get one request to hedge the call.

use std::future::poll_fn;
use std::task::{Poll, Waker};

use lapin::types::ShortString;
use parking_lot::Mutex;

use crate::transport::fault::Fault;
use crate::transport::payload::Payload;

#[derive(Debug)]
pub(super) enum SlotEvent {
    /// The final outcome of the request.
    Outcome(Result<Payload, Fault>),
    /// The call is stuck and should be hedged to this instance.
    Hedge(ShortString),
}

/// A single-value mailbox for one sender.
#[derive(Debug, Default)]
pub(super) struct Slot(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    event: Option<SlotEvent>,
    is_settled: bool,
    waker: Option<Waker>,
}

impl Slot {
    /// Sets the outcome, unless one has already been set.
    pub(super) fn settle(&self, outcome: Result<Payload, Fault>) {
        self.put(SlotEvent::Outcome(outcome));
    }

    /// Asks the sender to hedge the call to `instance`.
    pub(super) fn request_hedge(&self, instance: ShortString) {
        self.put(SlotEvent::Hedge(instance));
    }

    fn put(&self, event: SlotEvent) {
        let waker = {
            let mut state = self.0.lock();
            if state.is_settled {
                return;
            }
            state.is_settled = matches!(event, SlotEvent::Outcome(_));
            state.event = Some(event);
            state.waker.take()
        };
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Waits for the next event.
    pub(super) async fn next(&self) -> SlotEvent {
        poll_fn(|cx| {
            let mut state = self.0.lock();
            if let Some(event) = state.event.take() {
                return Poll::Ready(event);
            }
            state.waker = Some(cx.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// The final outcome of the request.
    pub(super) async fn outcome(&self) -> Result<Payload, Fault> {
        loop {
            if let SlotEvent::Outcome(outcome) = self.next().await {
                return outcome;
            }
        }
    }
}
