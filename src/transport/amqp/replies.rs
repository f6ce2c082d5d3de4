//! Tracks in-flight requests until they are answered or, for casts, confirmed.
//!
//! Invariants:
//! - The number of pending requests is bounded.
//! - Each one gets exactly one outcome, at the latest when the connection ends.
//! - Nothing can be registered after the connection has ended.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use lapin::Consumer;
use lapin::types::ShortString;
use ordain_domain::ids::InstanceId;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::liveness::{Liveness, RecentReplies};
use super::parts::ReplyParts;
use super::slot::Slot;
use super::{error, properties, reply_batch};
use crate::transport::address::{Address, Endpoint};
use crate::transport::fault::{Fault, FaultCode};
use crate::transport::frame;
use crate::transport::payload::{Parcel, Payload, Want};

/// Maximum pending requests per connection.
const CAPACITY: usize = 16_384;
/// Maximum concurrent hedged requests.
const MAX_HEDGES: usize = 64;

/// The pending requests of one connection.
#[derive(Debug)]
pub(super) struct PendingRequests {
    state: Mutex<State>,
    /// Wakes the liveness task.
    pub(super) due: Notify,
}

#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) waiters: HashMap<u64, Waiter>,
    pub(super) availability: Liveness,
    /// The liveness task is asleep until [`PendingRequests::due`] is notified.
    pub(super) idle: bool,
    hedges: usize,
    last: u64,
    ended: bool,
}

#[derive(Debug)]
pub(super) struct Waiter {
    pub(super) info: RequestInfo,
    pub(super) since: Instant,
    pub(super) slot: Arc<Slot>,
    /// The call has been hedged, so two copies may be in flight.
    pub(super) hedged: bool,
    /// This is the second copy of a hedged call.
    hedge: bool,
    parts: Option<Box<ReplyParts>>,
}

/// The properties of a request that matter while waiting for it.
#[derive(Debug, Clone, Copy)]
pub(super) struct RequestInfo {
    pub(super) service: &'static str,
    pub(super) want: Want,
    /// Any instance may handle it.
    pub(super) anywhere: bool,
    /// The instance that it is addressed to.
    pub(super) instance: Option<InstanceId>,
    /// It is safe to run twice.
    pub(super) again: bool,
}

impl RequestInfo {
    pub(super) fn of(to: Address, parcel: &Parcel) -> Self {
        let instance = match to {
            Address::One(_, instance) => Some(instance),
            Address::Any(_) | Address::All(_) => None,
        };
        let anywhere = matches!(to, Address::Any(_));
        Self { service: to.service(), want: parcel.want, anywhere, instance, again: parcel.repeatable }
    }

    pub(super) fn is_call_to_any(&self) -> bool {
        self.anywhere && self.want == Want::Reply
    }

    /// The target of a call that is addressed to one instance.
    pub(super) fn addressee(&self) -> Option<Endpoint> {
        let instance = self.instance.filter(|_| self.want == Want::Reply)?;
        Some(Endpoint { service: self.service, instance })
    }
}

impl Default for PendingRequests {
    fn default() -> Self {
        Self { state: Mutex::new(State { idle: true, ..State::default() }), due: Notify::new() }
    }
}

impl PendingRequests {
    pub(super) fn register(self: &Arc<Self>, info: RequestInfo) -> Result<Registration, Fault> {
        let mut state = self.state.lock();
        if info.is_call_to_any() && state.availability.has_no_instances(info.service) {
            return Err(Fault::unreachable(info.service));
        }
        self.enter(&mut state, info, Arc::default(), false)
    }

    /// Registers the second copy of a hedged call. Returns `None` if a limit is reached or the connection has ended.
    pub(super) fn register_hedge(
        self: &Arc<Self>,
        info: RequestInfo,
        slot: &Arc<Slot>,
    ) -> Option<Registration> {
        let mut state = self.state.lock();
        if state.hedges >= MAX_HEDGES {
            return None;
        }
        let registration = self.enter(&mut state, info, Arc::clone(slot), true).ok()?;
        state.hedges += 1;
        Some(registration)
    }

    fn enter(
        self: &Arc<Self>,
        state: &mut State,
        info: RequestInfo,
        slot: Arc<Slot>,
        hedge: bool,
    ) -> Result<Registration, Fault> {
        if state.ended {
            return Err(error::away());
        }
        if state.waiters.len() >= CAPACITY {
            return Err(Fault::overloaded(info.service));
        }
        state.last += 1;
        let number = state.last;
        let waiter = Waiter {
            info,
            since: Instant::now(),
            slot: Arc::clone(&slot),
            hedged: hedge,
            hedge,
            parts: None,
        };
        state.waiters.insert(number, waiter);
        if state.idle {
            state.idle = false;
            self.due.notify_one();
        }
        Ok(Registration { waiting: Arc::clone(self), number, slot })
    }

    /// Runs `f` with the state locked.
    pub(super) fn with<T>(&self, f: impl FnOnce(&mut State) -> T) -> T {
        f(&mut self.state.lock())
    }

    /// Fails a request if it is still pending.
    pub(super) fn settle(&self, number: u64, fault: Fault) {
        let waiter = self.state.lock().take(number);
        if let Some(Waiter { slot, hedge: false, .. }) = waiter {
            slot.settle(Err(fault));
        }
    }

    /// Delivers a reply from instance `by`.
    fn answer(&self, number: u64, by: Option<&ShortString>, outcome: Result<Payload, Fault>) {
        let waiter = {
            let mut state = self.state.lock();
            let Some(waiter) = state.take(number) else { return };
            if let (Some(instance), true) = (by, waiter.info.is_call_to_any()) {
                state.availability.answered(waiter.info.service, number, instance);
            }
            waiter
        };
        if waiter.hedge && outcome.as_ref().is_err_and(was_not_started) {
            return;
        }
        // Even if this copy was not started, the other one may have been.
        let outcome = if waiter.hedged { outcome.map_err(Fault::and_maybe_done) } else { outcome };
        waiter.slot.settle(outcome);
    }

    /// Handles a publisher confirm, which completes a cast.
    pub(super) fn confirmed(&self, number: u64) {
        let waiter = {
            let mut state = self.state.lock();
            let is_cast = |waiter: &Waiter| waiter.info.want == Want::Acceptance;
            if !state.waiters.get(&number).is_some_and(is_cast) {
                return;
            }
            state.take(number)
        };
        if let Some(waiter) = waiter {
            waiter.slot.settle(Ok(Payload::Accepted));
        }
    }

    /// Fails a request that the broker could not route.
    pub(super) fn returned(&self, number: u64) {
        self.fail_with(number, Fault::unreachable);
    }

    /// Fails a request whose queue is full.
    pub(super) fn refused(&self, number: u64) {
        self.fail_with(number, Fault::overloaded);
    }

    fn fail_with(&self, number: u64, fault: impl FnOnce(&str) -> Fault) {
        let waiter = self.state.lock().take(number);
        if let Some(Waiter { info, slot, hedge: false, .. }) = waiter {
            slot.settle(Err(fault(info.service)));
        }
    }

    /// Fails all pending requests because the connection has ended.
    pub(super) fn end(&self) {
        let waiters = {
            let mut state = self.state.lock();
            state.ended = true;
            std::mem::take(&mut state.waiters)
        };
        for waiter in waiters.into_values() {
            waiter.slot.settle(Err(error::lost()));
        }
    }

    pub(super) fn len(&self) -> usize {
        self.state.lock().waiters.len()
    }
}

impl State {
    pub(super) fn take(&mut self, number: u64) -> Option<Waiter> {
        let waiter = self.waiters.remove(&number)?;
        if waiter.hedge {
            self.hedges = self.hedges.saturating_sub(1);
        }
        Some(waiter)
    }

    /// Asks the senders of these calls to hedge them to the instance that is answering.
    pub(super) fn request_hedges(&mut self, numbers: &[u64], served: &RecentReplies) {
        for number in numbers {
            if let Some(waiter) = self.waiters.get_mut(number) {
                waiter.hedged = true;
                waiter.slot.request_hedge(served.by().clone());
            }
        }
    }
}

/// True if the instance rejected the request without starting it.
fn was_not_started(fault: &Fault) -> bool {
    !fault.maybe_done
        && matches!(fault.code, FaultCode::Overloaded | FaultCode::Unavailable | FaultCode::Unreachable)
}

/// A pending request's entry. Dropping it deregisters the request.
#[derive(Debug)]
pub(super) struct Registration {
    waiting: Arc<PendingRequests>,
    pub(super) number: u64,
    pub(super) slot: Arc<Slot>,
}

impl Drop for Registration {
    fn drop(&mut self) {
        drop(self.waiting.state.lock().take(self.number));
    }
}

/// Dispatches replies to their callers until the consumer ends.
pub(super) async fn dispatch(mut answers: Consumer, waiting: Arc<PendingRequests>) {
    while let Some(Ok(answer)) = answers.next().await {
        let (by, body) = (answer.properties.app_id().as_ref(), Bytes::from(answer.data));
        if properties::is_batch(&answer.properties) {
            for (number, frame) in reply_batch::read(body) {
                waiting.answer(number, by, frame::read_reply(&frame));
            }
        } else if let Some(number) = properties::number(&answer.properties) {
            let whole = match properties::part(&answer.properties) {
                None => Some(body),
                Some(position) => waiting.with(|state| {
                    state.waiters.get_mut(&number)?.parts.get_or_insert_default().add(by, position, &body)
                }),
            };
            if let Some(whole) = whole {
                waiting.answer(number, by, frame::read_reply(&whole));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(want: Want) -> RequestInfo {
        RequestInfo { service: "probe", want, anywhere: true, instance: None, again: true }
    }

    #[tokio::test]
    async fn connection_end_fails_all_pending_requests() {
        let waiting = Arc::new(PendingRequests::default());
        let call = waiting.register(info(Want::Reply)).unwrap();
        let cast = waiting.register(info(Want::Acceptance)).unwrap();
        waiting.confirmed(call.number);
        waiting.confirmed(cast.number);
        waiting.end();
        assert!(call.slot.outcome().await.unwrap_err().maybe_done);
        assert!(cast.slot.outcome().await.is_ok());
        assert!(!waiting.register(info(Want::Reply)).unwrap_err().maybe_done);
    }

    #[tokio::test]
    async fn dropped_registration_frees_its_slot() {
        let waiting = Arc::new(PendingRequests::default());
        drop(waiting.register(info(Want::Reply)).unwrap());
        assert_eq!(waiting.len(), 0);
        let registrations: Vec<_> =
            (0..CAPACITY).map(|_| waiting.register(info(Want::Reply)).unwrap()).collect();
        assert_eq!(waiting.register(info(Want::Reply)).unwrap_err(), Fault::overloaded("probe"));
        drop(registrations);
        assert!(waiting.register(info(Want::Reply)).is_ok());
    }

    #[tokio::test]
    async fn rejected_hedge_leaves_original_pending() {
        let waiting = Arc::new(PendingRequests::default());
        let first = waiting.register(info(Want::Reply)).unwrap();
        let hedge = || waiting.register_hedge(info(Want::Reply), &first.slot).unwrap();
        let (returned, full, served) = (hedge(), hedge(), hedge());
        waiting.returned(returned.number);
        waiting.answer(full.number, None, Err(Fault::overloaded("probe")));
        waiting.answer(served.number, None, Ok(Payload::Accepted));
        waiting.answer(first.number, None, Err(Fault::timeout()));
        assert!(first.slot.outcome().await.is_ok());
        assert_eq!(waiting.with(|state| state.hedges), 0);
    }
}
