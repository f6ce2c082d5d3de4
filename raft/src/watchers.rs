//! Publishes state machine events to local watchers.
//!
//! Invariants:
//! - All calls are made under the [`Ledger`](crate::Ledger)'s lock, so watchers see events in log order.
//! - Entries exist only for groups that have been watched and sessions that are being followed.
use std::{collections::BTreeMap, sync::Arc};

use tokio::sync::watch;

use crate::{
    GroupName, Lost, SessionId, Token, View,
    command::{Ending, Event},
    machine::State,
};

/// Status of a session, as known to this replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SessionStatus {
    /// Not opened yet.
    Pending,
    /// Open, holding no lock.
    Open,
    /// Open, holding its lock.
    Granted(Token),
    Ended(Lost),
}

#[derive(Debug, Default)]
pub(crate) struct Watchers {
    /// One channel per subscriber. A shared channel wakes its receivers in random order, which no seed can replay.
    groups: BTreeMap<GroupName, Vec<watch::Sender<Arc<View>>>>,
    sessions: BTreeMap<SessionId, watch::Sender<SessionStatus>>,
}

impl Watchers {
    /// Subscribes to a group. `view` supplies the initial value for the first subscriber.
    pub(crate) fn watch(
        &mut self,
        group: &GroupName,
        view: impl FnOnce() -> Arc<View>,
    ) -> watch::Receiver<Arc<View>> {
        let senders = self.groups.entry(group.clone()).or_default();
        let (sender, receiver) =
            watch::channel(senders.first().map_or_else(view, |known| known.borrow().clone()));
        senders.retain(|sender| !sender.is_closed());
        senders.push(sender);
        receiver
    }

    /// Publishes a group's current view.
    pub(crate) fn publish_view(&self, view: &Arc<View>) {
        for sender in self.groups.get(&view.group).into_iter().flatten() {
            sender.send_replace(view.clone());
        }
    }

    pub(crate) fn follow(&mut self, state: &State, session: SessionId) -> watch::Receiver<SessionStatus> {
        let status = status(state, session).unwrap_or(SessionStatus::Pending);
        self.sessions.entry(session).or_insert_with(|| watch::Sender::new(status)).subscribe()
    }

    pub(crate) fn unfollow(&mut self, session: SessionId) {
        self.sessions.remove(&session);
    }

    pub(crate) fn publish(&mut self, state: &State, event: &Event) {
        match event {
            Event::Renewed(session, _) => self.update(*session, |status| match status {
                SessionStatus::Pending => SessionStatus::Open,
                known => known,
            }),
            Event::Granted(session, token) => self.update(*session, |_| SessionStatus::Granted(*token)),
            Event::Ended(session, Ending::Closed) => {
                self.update(*session, |_| SessionStatus::Ended(Lost::Closed));
            }
            Event::Ended(session, Ending::Expired) => {
                self.update(*session, |_| SessionStatus::Ended(Lost::Expired));
            }
            Event::GroupChanged(group) => {
                if self.groups.contains_key(group) {
                    self.publish_view(&Arc::new(state.view(group)));
                }
            }
        }
    }

    /// Updates all watchers after the state was replaced by a snapshot.
    pub(crate) fn refresh(&mut self, state: &State) {
        for (group, senders) in &self.groups {
            let view = Arc::new(state.view(group));
            if senders.first().is_some_and(|known| view.epoch > known.borrow().epoch) {
                self.publish_view(&view);
            }
        }
        for (&session, sender) in &self.sessions {
            sender.send_if_modified(|old| {
                let new = match (*old, status(state, session)) {
                    (known, Some(SessionStatus::Open)) if known != SessionStatus::Pending => known,
                    (_, Some(status)) => status,
                    (known @ (SessionStatus::Pending | SessionStatus::Ended(_)), None) => known,
                    (_, None) => SessionStatus::Ended(Lost::Expired),
                };
                std::mem::replace(old, new) != new
            });
        }
    }

    fn update(&self, session: SessionId, next: impl FnOnce(SessionStatus) -> SessionStatus) {
        if let Some(sender) = self.sessions.get(&session) {
            sender.send_if_modified(|status| {
                let new = next(*status);
                std::mem::replace(status, new) != new
            });
        }
    }
}

fn status(state: &State, session: SessionId) -> Option<SessionStatus> {
    state.is_open(session).then(|| state.grant(session).map_or(SessionStatus::Open, SessionStatus::Granted))
}
