//! Watch events sent to processes without a log.
//!
//! Invariant: events cover group changes, grants to queued waiters and session expiry. Results that the caller gets in
//! its reply (an immediate grant, a close) are omitted, so most commands produce no event.
use serde::{Deserialize, Serialize};

use crate::{
    GroupName, SessionId, Token, View,
    command::{Ending, Event, Outcome, Reply},
};

/// A watch event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "News")]
pub enum WatchEvent {
    /// A queued session acquired its lock.
    Granted(SessionId, Token),
    /// A session expired.
    Expired(SessionId),
    /// A group changed. Carries its current view.
    Changed(Box<View>),
}

/// A buffered watch event. A group's view is looked up when the event is sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BufferedEvent {
    Granted(SessionId, Token),
    Expired(SessionId),
    Changed(GroupName),
}

/// Extracts the watch events from a command's outcome.
pub(crate) fn of(outcome: &Outcome) -> impl Iterator<Item = BufferedEvent> + '_ {
    let granted_immediately = matches!(outcome.reply, Reply::Granted(_));
    outcome.events.iter().filter_map(move |event| match event {
        Event::Granted(session, token) if !granted_immediately => {
            Some(BufferedEvent::Granted(*session, *token))
        }
        Event::Ended(session, Ending::Expired) => Some(BufferedEvent::Expired(*session)),
        Event::GroupChanged(group) => Some(BufferedEvent::Changed(group.clone())),
        Event::Granted(..) | Event::Ended(_, Ending::Closed) | Event::Renewed(..) => None,
    })
}
