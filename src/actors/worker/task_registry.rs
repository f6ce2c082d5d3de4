//! Registry of per-zone tasks, with a queue for zones that exceed the task limit.
//!
//! Invariants:
//! - A zone has at most one task.
//! - A wake-up is never lost: it starts a task, reaches the running task before that can finish, leaves the zone
//!   queued, or is rejected.
//! - Dropping a task's guard frees the zone, even on a panic or cancellation.
//! - The queue has the same limit as the tasks.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use ordain_domain::ids::ZoneId;
use ordain_runtime::telemetry::traces::Span;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::propagate::observer::MAX_TRACES;

#[derive(Debug)]
pub(super) struct TaskRegistry {
    zones: Mutex<Zones>,
    limit: usize,
}

#[derive(Debug, Default)]
struct Zones {
    active: HashMap<ZoneId, WakeState>,
    queue: VecDeque<ZoneId>,
    /// The zones in `queue`, with the spans of their wake-ups.
    queued: HashMap<ZoneId, Vec<Span>>,
}

#[derive(Debug)]
struct WakeState {
    woken: bool,
    notify: Arc<Notify>,
    /// The spans of traced wake-ups, in order.
    spans: Vec<Span>,
    /// How many of them came before the flag was last cleared.
    covered: usize,
}

#[derive(Debug)]
pub(super) enum WakeResult {
    /// The zone had no task; the caller must run one with this guard.
    Started(TaskGuard),
    /// The running task was woken.
    Notified,
    /// The task limit is reached, so the zone is queued.
    Queued,
    /// The queue is full too.
    Full,
}

/// Exclusive ownership of a zone's task. Starts with the wake-up flag set.
#[derive(Debug)]
pub(super) struct TaskGuard {
    registry: Arc<TaskRegistry>,
    zone: ZoneId,
    notify: Arc<Notify>,
    ended: bool,
}

impl TaskRegistry {
    /// Creates a registry for `limit` tasks and as many queued zones.
    pub(super) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { zones: Mutex::default(), limit })
    }

    pub(super) fn wake(self: &Arc<Self>, zone: ZoneId) -> WakeResult {
        self.wake_traced(zone, None)
    }

    /// Like [`Self::wake`], and keeps `span` open for the zone's task.
    pub(super) fn wake_traced(self: &Arc<Self>, zone: ZoneId, span: Option<Span>) -> WakeResult {
        let add_span = |spans: &mut Vec<Span>| spans.extend(span.filter(|_| spans.len() < MAX_TRACES));
        let mut zones = self.zones.lock();
        if let Some(state) = zones.active.get_mut(&zone) {
            state.woken = true;
            add_span(&mut state.spans);
            state.notify.notify_one();
            return WakeResult::Notified;
        }
        if let Some(spans) = zones.queued.get_mut(&zone) {
            add_span(spans);
            return WakeResult::Queued;
        }
        let mut spans = Vec::new();
        add_span(&mut spans);
        if zones.active.len() < self.limit {
            return WakeResult::Started(self.register(&mut zones, zone, spans));
        }
        if zones.queue.len() < self.limit {
            zones.queue.push_back(zone);
            zones.queued.insert(zone, spans);
            return WakeResult::Queued;
        }
        WakeResult::Full
    }

    /// Dequeues the next zone, if the task limit allows.
    pub(super) fn next(self: &Arc<Self>) -> Option<TaskGuard> {
        let mut zones = self.zones.lock();
        if zones.active.len() >= self.limit {
            return None;
        }
        let zone = zones.queue.pop_front()?;
        let spans = zones.queued.remove(&zone).unwrap_or_default();
        Some(self.register(&mut zones, zone, spans))
    }

    fn register(self: &Arc<Self>, zones: &mut Zones, zone: ZoneId, spans: Vec<Span>) -> TaskGuard {
        let notify = Arc::new(Notify::new());
        zones.active.insert(zone, WakeState { woken: true, notify: Arc::clone(&notify), spans, covered: 0 });
        TaskGuard { registry: Arc::clone(self), zone, notify, ended: false }
    }

    /// Clears the zone's wake-up flag. The caller must read the zone afterwards.
    pub(super) fn clear_wakeup(&self, zone: ZoneId) {
        if let Some(state) = self.zones.lock().active.get_mut(&zone) {
            (state.woken, state.covered) = (false, state.spans.len());
        }
    }

    /// Returns true if the zone has a task or is queued.
    pub(super) fn contains(&self, zone: ZoneId) -> bool {
        let zones = self.zones.lock();
        zones.active.contains_key(&zone) || zones.queued.contains_key(&zone)
    }

    /// Returns the number of tasks and of queued zones.
    pub(super) fn load(&self) -> (usize, usize) {
        let zones = self.zones.lock();
        (zones.active.len(), zones.queue.len())
    }
}

impl TaskGuard {
    pub(super) const fn zone(&self) -> ZoneId {
        self.zone
    }

    /// Waits until the wake-up flag is set. Cancel-safe.
    pub(super) async fn woken(&self) {
        loop {
            let notified = self.notify.notified();
            if self.registry.zones.lock().active.get(&self.zone).is_none_or(|state| state.woken) {
                return;
            }
            notified.await;
        }
    }

    pub(super) fn clear_wakeup(&self) {
        self.registry.clear_wakeup(self.zone);
    }

    /// Takes the spans of the wake-ups that came before the zone was last read.
    pub(super) fn take_spans(&self) -> Vec<Span> {
        let mut zones = self.registry.zones.lock();
        let Some(state) = zones.active.get_mut(&self.zone) else { return Vec::new() };
        state.spans.drain(..std::mem::take(&mut state.covered)).collect()
    }

    /// Releases the zone, or returns the guard if the wake-up flag is set.
    pub(super) fn end(mut self) -> Option<Self> {
        let woken = {
            let mut zones = self.registry.zones.lock();
            let woken = zones.active.get(&self.zone).is_some_and(|state| state.woken);
            if !woken {
                zones.active.remove(&self.zone);
            }
            woken
        };
        if woken {
            return Some(self);
        }
        self.ended = true;
        None
    }
}

impl Drop for TaskGuard {
    fn drop(&mut self) {
        // After `end`, the entry may already belong to a new task.
        if !self.ended {
            self.registry.zones.lock().active.remove(&self.zone);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn begin(registry: &Arc<TaskRegistry>, zone: ZoneId) -> TaskGuard {
        match registry.wake(zone) {
            WakeResult::Started(guard) => guard,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn one_task_per_zone_and_no_lost_wakeups() {
        let registry = TaskRegistry::new(10);
        let zone = ZoneId::random();
        let guard = begin(&registry, zone);
        assert!(guard.woken().now_or_never().is_some());
        guard.clear_wakeup();
        assert!(guard.woken().now_or_never().is_none());

        assert!(matches!(registry.wake(zone), WakeResult::Notified));
        assert!(guard.woken().now_or_never().is_some());
        let guard = guard.end().unwrap();
        guard.clear_wakeup();
        assert!(guard.end().is_none());
        assert!(!registry.contains(zone));
    }

    #[tokio::test]
    async fn wake_resumes_a_waiting_task() {
        let registry = TaskRegistry::new(10);
        let zone = ZoneId::random();
        let guard = begin(&registry, zone);
        guard.clear_wakeup();
        let waker = async {
            tokio::task::yield_now().await;
            registry.wake(zone)
        };
        let ((), woken) = tokio::join!(guard.woken(), waker);
        assert!(matches!(woken, WakeResult::Notified));
    }

    #[test]
    fn dropped_guard_frees_its_slot_for_the_queue() {
        let registry = TaskRegistry::new(1);
        let zone = ZoneId::random();
        let guard = begin(&registry, zone);
        let waiting = ZoneId::random();
        assert!(matches!(registry.wake(waiting), WakeResult::Queued));
        assert!(matches!(registry.wake(waiting), WakeResult::Queued), "a zone is queued only once");
        assert!(matches!(registry.wake(ZoneId::random()), WakeResult::Full));
        assert!(registry.next().is_none() && registry.contains(waiting));
        drop(guard);
        let guard = registry.next().unwrap();
        assert_eq!(guard.zone(), waiting);
        assert!(
            guard.woken().now_or_never().is_some() && matches!(registry.wake(waiting), WakeResult::Notified)
        );
        assert!(registry.next().is_none());
        drop(guard);
        assert!(registry.next().is_none() && !registry.contains(waiting));
        begin(&registry, ZoneId::random());
    }

    #[test]
    fn a_read_takes_only_the_spans_of_earlier_wakeups() {
        use ordain_runtime::telemetry::traces::{SpanKind, Tracer};
        let (tracer, _queue) = Tracer::enabled(100, ordain_runtime::clock::Clock::system());
        let (registry, zone) = (TaskRegistry::new(10), ZoneId::random());
        let wake = || drop(registry.wake_traced(zone, tracer.root(SpanKind::Internal)));
        let guard = begin(&registry, zone);
        wake();
        guard.clear_wakeup();
        (0..100).for_each(|_| wake());
        assert_eq!((guard.take_spans().len(), guard.take_spans().len()), (1, 0));
        guard.clear_wakeup();
        assert_eq!(guard.take_spans().len(), MAX_TRACES - 1);
    }

    #[test]
    fn ended_guard_does_not_remove_its_successor() {
        let registry = TaskRegistry::new(10);
        let zone = ZoneId::random();
        let guard = begin(&registry, zone);
        guard.clear_wakeup();
        assert!(guard.end().is_none());
        let _next = begin(&registry, zone);
        assert!(registry.contains(zone));
    }
}
