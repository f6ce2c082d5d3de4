//! State machine logic for sessions: opening on first use, renewing and ending.
//!
//! Invariant: a session lists each lock it holds or waits for and each group it belongs to, and they list the session.
use std::{collections::BTreeSet, time::Duration};

use serde::{Deserialize, Serialize};

use super::{Stamp, State};
use crate::{
    GroupName, Index, LockName, SessionId,
    command::{Ending, Event, Opening, Refusal, Reply, TTL_RANGE},
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SessionState {
    pub(super) ttl: Duration,
    pub(super) renewed: Index,
    pub(super) locks: BTreeSet<LockName>,
    pub(super) groups: BTreeSet<GroupName>,
}

impl State {
    /// Returns the session, opening it if necessary. Call only once the command can no longer be rejected.
    pub(super) fn open(&mut self, at: Stamp, opening: Opening, events: &mut Vec<Event>) -> &mut SessionState {
        self.sessions.entry(opening.session).or_insert_with(|| {
            events.push(Event::Renewed(opening.session, opening.ttl));
            SessionState {
                ttl: opening.ttl,
                renewed: at.index,
                locks: BTreeSet::new(),
                groups: BTreeSet::new(),
            }
        })
    }

    pub(super) fn renew(&mut self, at: Stamp, ids: &[SessionId], events: &mut Vec<Event>) -> Reply {
        let mut unknown = Vec::new();
        for id in ids {
            if let Some(session) = self.sessions.get_mut(id).filter(|session| session.renewed > self.fenced) {
                session.renewed = at.index;
                events.push(Event::Renewed(*id, session.ttl));
            } else {
                unknown.push(*id);
            }
        }
        Reply::Renewed { unknown }
    }

    /// Ends a session, passing its locks to the next waiters and its shards to the other members.
    pub(super) fn end(&mut self, at: Stamp, id: SessionId, ending: Ending, events: &mut Vec<Event>) {
        let Some(session) = self.sessions.remove(&id) else { return };
        events.push(Event::Ended(id, ending));
        for lock in &session.locks {
            self.release_lock(at, id, lock, events);
        }
        for group in session.groups {
            self.leave(at, id, group, events);
        }
    }
}

/// Rejects a TTL outside [`TTL_RANGE`].
pub(super) fn check(opening: Opening) -> Result<(), Refusal> {
    if TTL_RANGE.contains(&opening.ttl) { Ok(()) } else { Err(Refusal::TtlOutOfRange) }
}
