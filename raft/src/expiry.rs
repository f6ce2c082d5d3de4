//! Session expiry timers on the leader.
//!
//! Invariants:
//! - A session's timer restarts when this replica applies its renewal, and when this replica becomes the leader.
//! - A timer only *proposes* [`Command::Expire`]. A renewal that commits first wins.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Weak,
    time::Duration,
};

use futures::future::join_all;
use tokio::time::Instant;

use crate::{
    ClockRate, Index, Replica, SessionId,
    command::{Command, Event},
    machine::State,
};

/// Delay after a failed proposal.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Maximum concurrent `Expire` proposals.
const MAX_EXPIRE_BATCH: usize = 256;

/// Session deadlines. They are not replicated, and only the leader maintains them.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    order: BTreeSet<(Instant, SessionId)>,
    entries: BTreeMap<SessionId, (Instant, Index)>,
    pace: ClockRate,
    enabled: bool,
}

impl Timers {
    pub(crate) fn restarted(state: &State, now: Instant, pace: ClockRate) -> Self {
        let mut timers = Self { pace, enabled: true, ..Self::default() };
        for (session, ttl, renewed) in state.sessions() {
            timers.set(session, now + pace.lasts(ttl), renewed);
        }
        timers
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.enabled
    }

    pub(crate) fn note(&mut self, event: &Event, index: Index, now: Instant) {
        if !self.enabled {
            return;
        }
        match event {
            Event::Renewed(session, ttl) => self.set(*session, now + self.pace.lasts(*ttl), index),
            Event::Ended(session, _) => self.clear(*session),
            Event::Granted(..) | Event::GroupChanged(_) => {}
        }
    }

    /// The earliest deadline.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.order.first().map(|(at, _)| *at)
    }

    /// Returns an `Expire` command for each overdue session.
    pub(crate) fn overdue(&self, now: Instant) -> Vec<Command> {
        let overdue = self.order.iter().take_while(|(at, _)| *at <= now);
        overdue
            .filter_map(|(_, session)| self.entries.get_key_value(session))
            .map(|(&session, &(_, seen_renewal))| Command::Expire { session, seen_renewal })
            .collect()
    }

    /// Shifts all deadlines to simulate a clock step.
    #[cfg(feature = "testing")]
    pub(crate) fn set_clock(&mut self, seconds: i64) {
        let by = Duration::from_secs(seconds.unsigned_abs());
        for (session, (at, renewed)) in self.entries.clone() {
            let at = if seconds < 0 { at.checked_add(by) } else { at.checked_sub(by) };
            self.set(session, at.unwrap_or_else(Instant::now), renewed);
        }
    }

    fn set(&mut self, session: SessionId, at: Instant, renewed: Index) {
        self.clear(session);
        self.order.insert((at, session));
        self.entries.insert(session, (at, renewed));
    }

    fn clear(&mut self, session: SessionId) {
        if let Some((at, _)) = self.entries.remove(&session) {
            self.order.remove(&(at, session));
        }
    }
}

/// Expires overdue sessions on the leader, until the replica or this future is dropped.
pub(crate) async fn run<R: Replica>(replica: Weak<R>) {
    loop {
        let Some(strong) = replica.upgrade() else { return };
        let ledger = strong.ledger().clone();
        // Submit concurrently, so that the replica can batch them.
        let overdue = ledger.overdue(Instant::now()).into_iter().take(MAX_EXPIRE_BATCH);
        let results = join_all(overdue.map(|command| strong.submit(command))).await;
        let failure = results.into_iter().find_map(Result::err);
        if let Some(error) = &failure {
            tracing::warn!(%error, "failed to expire sessions");
        }
        drop(strong);
        if failure.is_some() {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        }
        match ledger.next_deadline() {
            Some(at) => tokio::select! {
                biased;
                () = tokio::time::sleep_until(at) => {}
                () = ledger.deadline_set() => {}
            },
            None => ledger.deadline_set().await,
        }
    }
}
