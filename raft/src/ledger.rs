//! A process's copy of the state machine, and its local watchers.
//!
//! A process without a log has a *mirror*: it receives watch events and stores only group views.
//!
//! Invariants: commands are applied and published under one lock, in log order. No lock is held across an await.
use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use crate::command::{Command, Ending, Entry, Event, Outcome, Reply};
use crate::events::WatchEvent;
use crate::expiry::Timers;
use crate::index_waiters::IndexWaiters;
use crate::machine::{self, State};
use crate::watchers::{SessionStatus, Watchers};
use crate::{ClockRate, GroupName, Index, Read, SessionId, View};

#[derive(Debug, Default)]
struct Inner {
    state: State,
    watchers: Watchers,
    timers: Timers,
    #[cfg_attr(not(feature = "testing"), expect(dead_code, reason = "only read by tests"))]
    mirror: bool,
    /// Mirror only: the latest view of each known group.
    views: BTreeMap<GroupName, Arc<View>>,
}

impl Inner {
    fn apply(&mut self, index: Index, command: &Command, now: Instant) -> Outcome {
        let Self { state, watchers, timers, .. } = self;
        let outcome = machine::apply(state, index, command);
        for event in &outcome.events {
            timers.note(event, index, now);
            watchers.publish(state, event);
        }
        outcome
    }

    fn view(&self, group: &GroupName) -> Arc<View> {
        self.views.get(group).cloned().unwrap_or_else(|| Arc::new(self.state.view(group)))
    }

    /// Stores and publishes `view` if it is newer than the known one.
    fn publish_view(&mut self, view: View) {
        if self.views.get(&view.group).is_none_or(|known| known.epoch < view.epoch) {
            let view = Arc::new(view);
            self.watchers.publish_view(&view);
            self.views.insert(view.group.clone(), view);
        }
    }
}

/// Shared handle to the local state, to which a [`Replica`](crate::Replica) applies committed commands.
#[derive(Clone)]
pub struct Ledger {
    inner: Arc<Mutex<Inner>>,
    applied: IndexWaiters,
    deadline_moved: Arc<Notify>,
    pace: ClockRate,
}

impl Ledger {
    /// Creates a ledger that starts from `state`.
    #[must_use]
    pub fn new(state: State) -> Self {
        Self::paced(state, ClockRate::default())
    }

    /// Like [`Self::new`], with a skewed clock rate.
    #[must_use]
    pub fn paced(state: State, pace: ClockRate) -> Self {
        let timers = Timers::restarted(&state, Instant::now(), pace);
        Self::of(Inner { state, timers, ..Inner::default() }, pace)
    }

    /// Creates an empty mirror. It runs no session timers.
    pub(crate) fn mirror(pace: ClockRate) -> Self {
        Self::of(Inner { mirror: true, ..Inner::default() }, pace)
    }

    fn of(inner: Inner, pace: ClockRate) -> Self {
        let applied = IndexWaiters::default();
        applied.set(inner.state.applied());
        Self { inner: Arc::new(Mutex::new(inner)), applied, deadline_moved: Arc::default(), pace }
    }

    /// Applies the committed command at `index`.
    pub fn apply(&self, index: Index, command: &Command) -> Reply {
        let mut inner = self.lock();
        let before = inner.timers.next();
        let outcome = inner.apply(index, command, Instant::now());
        self.applied(inner, before);
        outcome.reply
    }

    /// Applies committed commands at the next indexes. Returns the first index and the outcomes.
    pub fn apply_next(&self, entries: &[Entry]) -> (Index, Vec<Outcome>) {
        let (mut inner, now) = (self.lock(), Instant::now());
        let before = inner.timers.next();
        let first = Index(inner.state.applied().0 + 1);
        let outcomes =
            (first.0..).zip(entries).map(|(at, entry)| inner.apply(Index(at), &entry.command, now));
        let outcomes = outcomes.collect();
        self.applied(inner, before);
        (first, outcomes)
    }

    /// Applies watch events to a mirror and advances it to `upto`. Stale updates are ignored.
    pub(crate) fn apply_events(&self, upto: Index, incarnation: u16, news: Vec<WatchEvent>) {
        let mut inner = self.lock();
        if upto <= inner.state.applied() {
            return;
        }
        inner.state = State::at(upto, incarnation);
        for one in news {
            match one {
                WatchEvent::Granted(session, token) => {
                    let Inner { state, watchers, .. } = &mut *inner;
                    watchers.publish(state, &Event::Granted(session, token));
                }
                WatchEvent::Expired(session) => {
                    let Inner { state, watchers, .. } = &mut *inner;
                    watchers.publish(state, &Event::Ended(session, Ending::Expired));
                }
                WatchEvent::Changed(view) => inner.publish_view(*view),
            }
        }
        self.applied(inner, None);
    }

    /// Resynchronizes a lagging mirror from the full state. An older state is ignored.
    pub(crate) fn resync(&self, all: &State) {
        let mut inner = self.lock();
        if all.applied() <= inner.state.applied() {
            return;
        }
        inner.watchers.refresh(all);
        for group in all.groups() {
            inner.publish_view(all.view(group));
        }
        inner.state = State::at(all.applied(), all.incarnation());
        self.applied(inner, None);
    }

    fn applied(&self, inner: MutexGuard<'_, Inner>, before: Option<Instant>) {
        let (next, applied) = (inner.timers.next(), inner.state.applied());
        drop(inner);
        if next.is_some_and(|next| before.is_none_or(|before| next < before)) {
            self.deadline_moved.notify_one();
        }
        self.applied.set(applied);
    }

    /// Resolves once everything up to `index` is applied.
    pub async fn reached(&self, index: Index) {
        self.applied.reached(index).await;
    }

    /// Replaces the state with a snapshot. An older snapshot is ignored.
    pub fn install(&self, state: State) {
        let mut inner = self.lock();
        if state.applied() <= inner.state.applied() {
            return;
        }
        inner.state = state;
        let Inner { state, watchers, timers, .. } = &mut *inner;
        if timers.is_enabled() {
            *timers = Timers::restarted(state, Instant::now(), self.pace);
        }
        watchers.refresh(state);
        self.deadline_moved.notify_one();
        self.applied(inner, None);
    }

    /// Restarts every session's timer with its full TTL. Called on becoming the leader.
    pub fn restart_timers(&self) {
        let mut inner = self.lock();
        inner.timers = Timers::restarted(&inner.state, Instant::now(), self.pace);
        self.deadline_moved.notify_one();
    }

    /// Stops all session timers. Called when this replica is not the leader.
    pub fn stop_timers(&self) {
        self.lock().timers = Timers::default();
    }

    /// Shifts all deadlines to simulate a clock step.
    #[cfg(feature = "testing")]
    pub(crate) fn set_clock(&self, seconds: i64) {
        self.lock().timers.set_clock(seconds);
        self.deadline_moved.notify_one();
    }

    /// The clock rate of this process.
    #[must_use]
    pub const fn pace(&self) -> ClockRate {
        self.pace
    }

    /// Runs `look` on the state. It holds the lock, so it must be quick.
    pub fn look<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        look(&self.lock().state)
    }

    /// Returns the local view of a group.
    #[must_use]
    pub fn read(&self, group: &GroupName) -> Read {
        let inner = self.lock();
        Read { index: inner.state.applied(), view: inner.view(group) }
    }

    /// Watches the local view of a group.
    #[must_use]
    pub fn watch(&self, group: &GroupName) -> watch::Receiver<Arc<View>> {
        let mut inner = self.lock();
        let Inner { state, watchers, views, .. } = &mut *inner;
        watchers.watch(group, || views.get(group).cloned().unwrap_or_else(|| Arc::new(state.view(group))))
    }

    #[cfg(feature = "testing")]
    pub(crate) fn is_mirror(&self) -> bool {
        self.lock().mirror
    }

    /// Whether this ledger matches `expected`. For a mirror, only group views are compared.
    #[cfg(feature = "testing")]
    pub(crate) fn agrees_with(&self, expected: &State) -> bool {
        let inner = self.lock();
        match inner.mirror {
            true => expected.groups().all(|group| *inner.view(group) == expected.view(group)),
            false => inner.state == *expected,
        }
    }

    pub(crate) fn follow(&self, session: SessionId) -> watch::Receiver<SessionStatus> {
        let mut inner = self.lock();
        let Inner { state, watchers, .. } = &mut *inner;
        watchers.follow(state, session)
    }

    pub(crate) fn unfollow(&self, session: SessionId) {
        self.lock().watchers.unfollow(session);
    }

    pub(crate) fn overdue(&self, now: Instant) -> Vec<Command> {
        self.lock().timers.overdue(now)
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.lock().timers.next()
    }

    /// Resolves when [`Self::next_deadline`] moves earlier.
    pub(crate) async fn deadline_set(&self) {
        self.deadline_moved.notified().await;
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ledger").field("applied", &self.look(State::applied)).finish_non_exhaustive()
    }
}
