//! Feed of recent watch events, for clients that follow the cluster without a log.
//!
//! Invariants:
//! - The buffer is contiguous and ends with the last applied command.
//! - A response that covers an index includes every event up to that index.
use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::timeout;

use super::{
    commands::Commands,
    node::Node,
    peer::{Refusal, Response},
};
use crate::command::Outcome;
use crate::events::{self, BufferedEvent};
use crate::index_waiters::IndexWaiters;
use crate::machine::{Snapshot, State};
use crate::{Index, WatchEvent};

const MAX_EVENTS: usize = 4096;
/// Maximum duration of a long poll.
const MAX_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
struct Recent {
    /// All events after this index are buffered.
    since: u64,
    /// Index of the last applied command.
    upto: u64,
    /// Each event with the index of its command.
    news: VecDeque<(u64, BufferedEvent)>,
}

/// Shared handle to the feed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Feed {
    pub(crate) commands: Commands,
    recent: Arc<Mutex<Recent>>,
    /// Index of the last command that produced an event.
    last_event: IndexWaiters,
    /// Index of the last applied command.
    covered: IndexWaiters,
}

/// The events after a client's index, complete up to `upto`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Delta {
    upto: Index,
    news: Vec<BufferedEvent>,
}

impl Feed {
    /// Restarts the feed at `applied`. Earlier events are only available as part of the full state.
    pub(crate) fn begin(&self, applied: Index) {
        let mut recent = self.lock();
        recent.news.clear();
        (recent.since, recent.upto) = (applied.0, applied.0);
        drop(recent);
        self.covered.set(applied);
        // Wake clients that are further behind, so they get the full state.
        self.last_event.set(applied);
    }

    /// Appends the events of the commands starting at index `first`.
    pub(crate) fn add(&self, first: Index, outcomes: &[Outcome]) {
        let mut recent = self.lock();
        if recent.upto + 1 != first.0 {
            recent.news.clear();
            recent.since = first.0.saturating_sub(1);
        }
        for (at, outcome) in (first.0..).zip(outcomes) {
            recent.upto = at;
            recent.news.extend(events::of(outcome).map(|one| (at, one)));
        }
        while recent.news.len() > MAX_EVENTS {
            // Advance `since` past the whole command: its events are delivered together or not at all.
            recent.since = recent.news.pop_front().map_or(recent.since, |(at, _)| at);
        }
        let (upto, last) = (recent.upto, recent.news.back().map(|(at, _)| *at));
        drop(recent);
        self.covered.set(Index(upto));
        if let Some(last) = last {
            self.last_event.set(Index(last));
        }
    }

    /// Returns the events after `index`, or `None` if some have been evicted.
    pub(crate) fn after(&self, index: Index) -> Option<Delta> {
        let recent = self.lock();
        if index.0 < recent.since {
            return None;
        }
        let from = recent.news.partition_point(|(at, _)| *at <= index.0);
        let (mut news, mut groups) = (Vec::new(), BTreeSet::new());
        for (_, one) in recent.news.iter().skip(from) {
            // Report each group once, since the response carries its current view.
            if !matches!(one, BufferedEvent::Changed(group) if !groups.insert(group.clone())) {
                news.push(one.clone());
            }
        }
        Some(Delta { upto: Index(recent.upto.max(index.0)), news })
    }

    /// Resolves once there is an event after `index`.
    async fn wait_for_event(&self, index: Index) {
        self.last_event.reached(Index(index.0.saturating_add(1))).await;
    }

    /// Resolves once the feed is complete up to `index`.
    async fn covers(&self, index: Index) {
        self.covered.reached(index).await;
    }

    fn lock(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Node {
    /// Long-polls for the commands after an index.
    pub(super) async fn follow(&self, after: Index, wait: Duration) -> Response {
        let first = Index(after.0.saturating_add(1));
        if timeout(wait.min(MAX_WAIT), self.ledger.reached(first)).await.is_err() {
            return Response::Commands { first, commands: Vec::new() };
        }
        match self.feed.commands.after(after) {
            // Clients that send `Follow` only read schema 1.
            Some(commands) if commands.iter().all(|entry| entry.schema == 1) => {
                Response::Commands { first, commands }
            }
            _ => self.full_state(),
        }
    }

    /// Long-polls for the events after an index.
    pub(super) async fn poll_events(&self, after: Index, wait: Duration) -> Response {
        // On timeout, the empty response still advances the client's index.
        let _ = timeout(wait.min(MAX_WAIT), self.feed.wait_for_event(after)).await;
        self.news(after)
    }

    /// Linearizable read of the events after an index. Leader only.
    pub(super) async fn read(&self, after: Index) -> Response {
        let index = match self.read_index().await {
            Ok(index) => index,
            Err(refusal) => return Response::Refused(refusal),
        };
        // The feed is updated just after the ledger, but lacks whatever arrived in a snapshot.
        if timeout(self.timing.limit, self.feed.covers(index)).await.is_err() {
            return self.full_state();
        }
        self.news(after)
    }

    /// Linearizable read of a lock. Leader only.
    pub(super) async fn inspected(&self, lock: &crate::LockName) -> Result<crate::LockStatus, Refusal> {
        self.read_index().await?;
        Ok(self.ledger.look(|state| state.lock(lock)))
    }

    fn news(&self, after: Index) -> Response {
        let Some(Delta { upto, news }) = self.feed.after(after) else { return self.full_state() };
        self.ledger.look(|state| {
            let news = news.into_iter().map(|one| match one {
                BufferedEvent::Granted(session, token) => WatchEvent::Granted(session, token),
                BufferedEvent::Expired(session) => WatchEvent::Expired(session),
                BufferedEvent::Changed(group) => WatchEvent::Changed(Box::new(state.view(&group))),
            });
            Response::News { upto, incarnation: state.incarnation(), news: news.collect() }
        })
    }

    fn full_state(&self) -> Response {
        Response::State(Box::new(Snapshot::for_anybody(self.ledger.look(State::clone))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        SessionId, Token,
        command::{Ending, Event, Reply},
    };

    fn nothing() -> Outcome {
        Outcome { reply: Reply::Done, events: Vec::new() }
    }

    fn session(number: u128) -> SessionId {
        SessionId(uuid::Uuid::from_u128(number))
    }

    fn expired(number: u128) -> Outcome {
        Outcome { events: vec![Event::Ended(session(number), Ending::Expired)], ..nothing() }
    }

    fn changed() -> Outcome {
        Outcome { events: vec![Event::GroupChanged(crate::GroupName::literal("group"))], ..nothing() }
    }

    fn granted(number: u128, reply: Reply) -> Outcome {
        Outcome { reply, events: vec![Event::Granted(session(number), Token::ZERO)] }
    }

    fn delta(upto: u64, news: &[BufferedEvent]) -> Option<Delta> {
        Some(Delta { upto: Index(upto), news: news.to_vec() })
    }

    #[test]
    fn feed_is_contiguous() {
        let (feed, group) = (Feed::default(), BufferedEvent::Changed(crate::GroupName::literal("group")));
        assert_eq!(feed.after(Index(0)), delta(0, &[]));
        feed.add(Index(1), &[nothing(), expired(1)]);
        feed.add(Index(3), &[changed(), changed()]);
        assert_eq!(feed.after(Index(0)), delta(4, &[BufferedEvent::Expired(session(1)), group.clone()]));
        assert_eq!(feed.after(Index(2)), delta(4, &[group]));
        assert_eq!(feed.after(Index(4)), delta(4, &[]));
        assert_eq!(feed.after(Index(9)), delta(9, &[]), "this node lags behind the client");
        feed.add(Index(10), &[expired(2)]);
        assert_eq!(feed.after(Index(4)), None, "a snapshot came in between");
        assert_eq!(feed.after(Index(9)), delta(10, &[BufferedEvent::Expired(session(2))]));
        for at in 11..11 + MAX_EVENTS as u64 {
            feed.add(Index(at), &[expired(3)]);
        }
        assert_eq!(feed.after(Index(9)), None);
        assert_eq!(feed.after(Index(10)).map(|delta| delta.news.len()), Some(MAX_EVENTS));
    }

    #[test]
    fn immediate_grant_produces_no_event() {
        let feed = Feed::default();
        feed.add(Index(1), &[granted(1, Reply::Granted(Token::ZERO)), granted(2, Reply::Done)]);
        assert_eq!(feed.after(Index(0)), delta(2, &[BufferedEvent::Granted(session(2), Token::ZERO)]));
        let quiet: Vec<Outcome> = (0..10_000).map(|_| nothing()).collect();
        feed.add(Index(3), &quiet);
        assert_eq!(feed.after(Index(2)), delta(10_002, &[]), "commands without events evict nothing");
    }
}
