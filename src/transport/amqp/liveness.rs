//! Detects stuck calls, and fails or hedges them.
//!
//! A sender can detect three causes:
//! - The service has no instances, so its presence queue has no consumers.
//! - The instance that has the call is stalled while another one answers later calls. The broker only redelivers after
//!   losing the stalled instance, which may be after the deadline.
//! - The call was addressed to one instance, whose queue has been deleted.
//!
//! Invariants:
//! - Only calls that have waited for [`SLOW_CALL`] are checked.
//! - They fail as maybe done once the service has had no instances for [`ABSENCE_GRACE`]. Further sends to any instance
//!   then fail immediately, until one appears.
//! - Only a call that is safe to rerun is hedged, at most once, and only after [`LATER_REPLIES`] later calls were
//!   answered.
//! - No call is hedged while every instance keeps answering. The service is then busy, not stalled, and second copies
//!   would add the work that keeps it overloaded.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use lapin::Channel;
use lapin::types::ShortString;
use tokio::time::Instant;

use super::connection::Session;
use super::error;
use super::replies::{PendingRequests, State, Waiter};
use super::topology::{self, Topology};
use crate::transport::address::Endpoint;
use crate::transport::fault::Fault;

const SLOW_CALL: Duration = Duration::from_secs(1);
/// How long a service must have no consumers. An instance that only lost its channel is back sooner.
const ABSENCE_GRACE: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The number of replies to later calls that shows a call to be stuck.
const LATER_REPLIES: usize = 3;
/// Timeout for querying the broker about a queue.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// Consecutive empty checks before the task sleeps until notified.
const IDLE_CHECKS: u32 = 8;

/// Observed liveness of services and instances.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    served: BTreeMap<&'static str, RecentReplies>,
    /// Services without consumers at the last check, and since when.
    empty: BTreeMap<&'static str, Instant>,
    no_instances: BTreeSet<&'static str>,
    /// Instances whose queue was missing at the last check.
    missing: HashSet<Endpoint>,
}

/// The services and instances that slow calls are waiting for.
#[derive(Debug, Default, PartialEq, Eq)]
struct Awaited {
    services: BTreeSet<&'static str>,
    instances: HashSet<Endpoint>,
}

/// The most recent replies of a service.
#[derive(Debug)]
pub(super) struct RecentReplies {
    by: ShortString,
    /// The highest call numbers that were answered.
    latest: [u64; LATER_REPLIES],
    /// When each instance last answered. Silent instances are removed when a new one answers.
    answered_at: Vec<(ShortString, Instant)>,
}

impl RecentReplies {
    /// The instance that answered the latest call.
    pub(super) fn by(&self) -> &ShortString {
        &self.by
    }

    /// True if enough calls that started after `number` have been answered.
    fn is_past(&self, number: u64) -> bool {
        self.latest.iter().all(|later| *later > number)
    }

    /// True if at least `instances` different instances have answered within [`SLOW_CALL`].
    fn all_answer(&self, instances: u32, now: Instant) -> bool {
        let answering = self.answered_at.iter().filter(|(_, at)| now < *at + SLOW_CALL).count();
        usize::try_from(instances).is_ok_and(|instances| answering >= instances)
    }

    fn add(&mut self, number: u64, by: &ShortString) {
        let now = Instant::now();
        match self.answered_at.iter_mut().find(|(instance, _)| instance == by) {
            Some((_, at)) => *at = now,
            None => {
                self.answered_at.retain(|(_, at)| now < *at + SLOW_CALL);
                self.answered_at.push((by.clone(), now));
            }
        }
        if self.latest.iter().all(|before| *before < number) && self.by != *by {
            self.by = by.clone();
        }
        if let Some(least) = self.latest.iter_mut().min()
            && *least < number
        {
            *least = number;
        }
    }
}

impl Liveness {
    /// True if the service is known to have no instances.
    pub(super) fn has_no_instances(&self, service: &str) -> bool {
        !self.no_instances.is_empty() && self.no_instances.contains(service)
    }

    /// Records a reply from an instance.
    pub(super) fn answered(&mut self, service: &'static str, number: u64, by: &ShortString) {
        match self.served.get_mut(service) {
            Some(served) => served.add(number, by),
            None => {
                let mut served =
                    RecentReplies { by: by.clone(), latest: [0; LATER_REPLIES], answered_at: Vec::new() };
                served.add(number, by);
                self.served.insert(service, served);
            }
        }
    }

    /// Records a consumer count. Returns true once it has been zero for [`ABSENCE_GRACE`].
    fn seen(&mut self, service: &'static str, count: u32, now: Instant) -> bool {
        if count > 0 {
            self.empty.remove(service);
            self.no_instances.remove(service);
            return false;
        }
        let is_gone = now >= *self.empty.entry(service).or_insert(now) + ABSENCE_GRACE;
        if is_gone {
            self.no_instances.insert(service);
        }
        is_gone
    }
}

/// Monitors slow calls for the lifetime of the connection. Never returns.
pub(super) async fn watch(session: Arc<Session>, waiting: Arc<PendingRequests>, topology: Topology) {
    let mut cached_channel = None;
    loop {
        waiting.due.notified().await;
        let mut empty_checks = 0;
        while empty_checks < IDLE_CHECKS {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let Awaited { services, instances } = waiting.with(scan);
            for service in services {
                let count = count(&session, &mut cached_channel, &topology, service).await;
                waiting.with(|state| {
                    hedge_stuck_calls(state, service, count);
                    // A presence queue that cannot be queried says nothing about the instances.
                    fail_if_no_instances(state, service, count.unwrap_or(1));
                });
            }
            let mut missing = HashSet::new();
            for at in instances {
                if is_missing(&session, &mut cached_channel, &topology, at).await {
                    missing.insert(at);
                }
            }
            waiting.with(|state| fail_if_queue_missing(state, missing));
            waiting.with(|state| {
                let is_idle = state.waiters.is_empty() && state.availability.empty.is_empty();
                empty_checks = if is_idle { empty_checks + 1 } else { 0 };
                state.idle = empty_checks == IDLE_CHECKS;
            });
        }
    }
}

/// Returns the services and instances to check.
fn scan(state: &mut State) -> Awaited {
    let now = Instant::now();
    let mut services: BTreeSet<_> = state.availability.empty.keys().copied().collect();
    let mut instances = HashSet::new();
    for waiter in state.waiters.values().filter(|waiter| now >= waiter.since + SLOW_CALL) {
        instances.extend(waiter.info.addressee());
        if waiter.info.is_call_to_any() {
            services.insert(waiter.info.service);
        }
    }
    Awaited { services, instances }
}

/// Requests hedges for the stuck calls to a service, unless all its instances answer. `instances` is their number, if
/// the broker told it.
fn hedge_stuck_calls(state: &mut State, service: &'static str, instances: Option<u32>) {
    let now = Instant::now();
    let Some(served) = state.availability.served.remove(service) else { return };
    if !instances.is_some_and(|instances| served.all_answer(instances, now)) {
        let is_stuck = |number: u64, waiter: &Waiter| {
            let may_hedge = waiter.info.is_call_to_any() && waiter.info.again && !waiter.hedged;
            let is_slow = now >= waiter.since + SLOW_CALL;
            waiter.info.service == service && may_hedge && is_slow && served.is_past(number)
        };
        let stuck = state.waiters.iter().filter(|(number, waiter)| is_stuck(**number, waiter));
        let numbers: Vec<u64> = stuck.map(|(number, _)| *number).collect();
        state.request_hedges(&numbers, &served);
    }
    state.availability.served.insert(service, served);
}

/// Fails the slow calls to a service that has no instances.
fn fail_if_no_instances(state: &mut State, service: &'static str, count: u32) {
    let now = Instant::now();
    if !state.availability.seen(service, count, now) {
        return;
    }
    fail(state, &error::no_instances(), |waiter| {
        waiter.info.is_call_to_any() && waiter.info.service == service && now >= waiter.since + SLOW_CALL
    });
}

/// Fails the slow calls to instances whose queue was missing in two consecutive checks.
fn fail_if_queue_missing(state: &mut State, missing: HashSet<Endpoint>) {
    let now = Instant::now();
    let gone: HashSet<Endpoint> = missing.intersection(&state.availability.missing).copied().collect();
    state.availability.missing = missing;
    if !gone.is_empty() {
        fail(state, &error::interrupted(), |waiter| {
            now >= waiter.since + SLOW_CALL && waiter.info.addressee().is_some_and(|at| gone.contains(&at))
        });
    }
}

fn fail(state: &mut State, fault: &Fault, is_affected: impl Fn(&Waiter) -> bool) {
    let numbers: Vec<u64> =
        state.waiters.iter().filter(|(_, waiter)| is_affected(waiter)).map(|(number, _)| *number).collect();
    for number in numbers {
        if let Some(waiter) = state.take(number) {
            waiter.slot.settle(Err(fault.clone()));
        }
    }
}

/// Counts a service's instances. Returns `None` if the query fails or times out.
async fn count(
    session: &Session,
    cached_channel: &mut Option<Channel>,
    topology: &Topology,
    service: &str,
) -> Option<u32> {
    let counting = async {
        let channel = match cached_channel.take() {
            Some(channel) => channel,
            None => session.channel().await?,
        };
        let count = topology.declare_presence(&channel, service).await?;
        *cached_channel = Some(channel);
        lapin::Result::Ok(count)
    };
    tokio::time::timeout(QUERY_TIMEOUT, counting).await.ok()?.ok()
}

/// True if the broker reports that the instance's exchange, which is deleted with its queue, does not exist.
async fn is_missing(
    session: &Session,
    cached_channel: &mut Option<Channel>,
    topology: &Topology,
    at: Endpoint,
) -> bool {
    let checking = async {
        let channel = match cached_channel.take() {
            Some(channel) => channel,
            None => session.channel().await?,
        };
        // The broker closes the channel if the exchange is missing.
        topology.check_own_exchange(&channel, at).await?;
        *cached_channel = Some(channel);
        lapin::Result::Ok(())
    };
    match tokio::time::timeout(QUERY_TIMEOUT, checking).await {
        Ok(Err(error)) => topology::is_not_found(&error),
        Ok(Ok(())) | Err(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use ordain_domain::ids::InstanceId;

    use super::*;
    use crate::transport::Want;
    use crate::transport::amqp::replies::RequestInfo;
    use crate::transport::amqp::slot::SlotEvent;

    fn info(again: bool) -> RequestInfo {
        RequestInfo { service: "probe", want: Want::Reply, anywhere: true, instance: None, again }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_fail_while_service_has_no_instances() {
        let waiting = Arc::new(PendingRequests::default());
        let old = waiting.register(info(false)).unwrap();
        tokio::time::advance(SLOW_CALL).await;
        for _ in 0..ABSENCE_GRACE.as_millis() / CHECK_INTERVAL.as_millis() {
            assert!(futures::FutureExt::now_or_never(old.slot.outcome()).is_none());
            assert_eq!(waiting.with(scan).services, BTreeSet::from(["probe"]));
            waiting.with(|state| fail_if_no_instances(state, "probe", 0));
            tokio::time::advance(CHECK_INTERVAL).await;
        }
        let young = waiting.register(info(false)).unwrap();
        waiting.with(|state| fail_if_no_instances(state, "probe", 0));
        assert!(old.slot.outcome().await.unwrap_err().maybe_done);
        assert!(!waiting.register(info(true)).unwrap_err().maybe_done);
        waiting.with(|state| fail_if_no_instances(state, "probe", 1));
        assert!(waiting.register(info(true)).is_ok());
        waiting.settle(young.number, error::lost());
        assert_eq!(young.slot.outcome().await.unwrap_err(), error::lost());
    }

    #[tokio::test(start_paused = true)]
    async fn only_rerunnable_stuck_calls_are_hedged() {
        let waiting = Arc::new(PendingRequests::default());
        let hangs = waiting.register(info(true)).unwrap();
        let once = waiting.register(info(false)).unwrap();
        tokio::time::advance(SLOW_CALL).await;
        for number in 3..6 {
            waiting.with(hedge_among_two);
            assert!(futures::FutureExt::now_or_never(hangs.slot.next()).is_none());
            waiting.with(|state| state.availability.answered("probe", number, &"second".into()));
        }
        waiting.with(hedge_among_two);
        let SlotEvent::Hedge(instance) = hangs.slot.next().await else { panic!("expected a hedge request") };
        assert_eq!(instance.as_str(), "second");
        assert!(futures::FutureExt::now_or_never(once.slot.next()).is_none());
        waiting.with(hedge_among_two);
        assert!(futures::FutureExt::now_or_never(hangs.slot.next()).is_none(), "a call is hedged only once");
    }

    fn hedge_among_two(state: &mut State) {
        hedge_stuck_calls(state, "probe", Some(2));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_calls_are_hedged_only_once_an_instance_is_silent() {
        let waiting = Arc::new(PendingRequests::default());
        let slow = waiting.register(info(true)).unwrap();
        let answer = |number, by: &str| {
            waiting.with(|state| state.availability.answered("probe", number, &by.into()));
        };
        for number in (2..20).step_by(2) {
            tokio::time::advance(SLOW_CALL).await;
            answer(number, "first");
            answer(number + 1, "second");
            waiting.with(hedge_among_two);
            assert!(futures::FutureExt::now_or_never(slow.slot.next()).is_none(), "both are only busy");
        }
        tokio::time::advance(SLOW_CALL).await;
        answer(20, "first");
        waiting.with(hedge_among_two);
        let SlotEvent::Hedge(instance) = slow.slot.next().await else { panic!("expected a hedge request") };
        assert_eq!(instance.as_str(), "first");
    }

    #[tokio::test(start_paused = true)]
    async fn direct_calls_fail_when_queue_is_missing_twice() {
        let waiting = Arc::new(PendingRequests::default());
        let [gone, there] = [(); 2].map(|()| Endpoint { service: "probe", instance: InstanceId::random() });
        let to = |at: Endpoint| RequestInfo { anywhere: false, instance: Some(at.instance), ..info(false) };
        let (lost, unaffected) = (waiting.register(to(gone)).unwrap(), waiting.register(to(there)).unwrap());
        let cast = waiting.register(RequestInfo { want: Want::Acceptance, ..to(gone) }).unwrap();
        assert_eq!(waiting.with(scan), Awaited::default());
        tokio::time::advance(SLOW_CALL).await;
        assert_eq!(waiting.with(scan).instances, HashSet::from([gone, there]));
        for missing in [gone, there] {
            waiting.with(|state| fail_if_queue_missing(state, HashSet::from([missing])));
        }
        waiting.with(|state| fail_if_queue_missing(state, HashSet::from([gone])));
        assert!(
            futures::FutureExt::now_or_never(lost.slot.next()).is_none(),
            "not yet missing twice in a row"
        );
        waiting.with(|state| fail_if_queue_missing(state, HashSet::from([gone])));
        assert_eq!(lost.slot.outcome().await.unwrap_err(), error::interrupted());
        for other in [unaffected, cast] {
            assert!(futures::FutureExt::now_or_never(other.slot.next()).is_none());
        }
    }
}
