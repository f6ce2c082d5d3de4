//! The replicated state machine for sessions, locks and groups.
//!
//! Invariants:
//! - [`apply`] is a pure function of state, index and command: no clock, I/O, randomness or unordered iteration.
//! - A session that is not in `sessions` holds no lock, waits for none and belongs to no group.
//! - A rejected command changes only the applied index.
mod group;
mod lock;
mod session;
mod shards;

use std::{collections::BTreeMap, fmt};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error as _, SeqAccess, Visitor},
    ser::SerializeTuple as _,
};

use self::{group::GroupState, lock::LockState, session::SessionState};
use crate::{
    Epoch, GroupName, Index, LockName, LockStatus, SessionId, Token, View,
    command::{ActiveVersions, Command, Ending, Event, Outcome, Refusal, Reply},
};

/// Newest format version of [`State`]. Increment it with every change; the previous one stays readable.
pub const SCHEMA: u16 = 2;

/// Serialized form of the state: the schema version, the state and, since schema 2, the format versions in use.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The newest version that all members support.
    pub schema: u16,
    /// The state as of its applied index.
    pub state: State,
}

impl From<State> for Snapshot {
    fn from(state: State) -> Self {
        Self { schema: state.active_versions.states, state }
    }
}

impl Snapshot {
    /// Creates a schema 1 snapshot, which every client can read.
    #[must_use]
    pub const fn for_anybody(state: State) -> Self {
        Self { schema: 1, state }
    }
}

impl Serialize for Snapshot {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let parts = if self.schema < 2 { 2 } else { 3 };
        let mut tuple = serializer.serialize_tuple(parts)?;
        tuple.serialize_element(&self.schema)?;
        tuple.serialize_element(&self.state)?;
        if self.schema >= 2 {
            tuple.serialize_element(&self.state.active_versions)?;
        }
        tuple.end()
    }
}

impl<'de> Deserialize<'de> for Snapshot {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Parts;
        impl<'de> Visitor<'de> for Parts {
            type Value = Snapshot;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a state with its schema")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Snapshot, A::Error> {
                let truncated = || A::Error::custom("truncated snapshot");
                let schema: u16 = parts.next_element()?.ok_or_else(truncated)?;
                if schema > SCHEMA {
                    let reason = format!("the snapshot was written by a newer version (schema {schema})");
                    return Err(A::Error::custom(reason));
                }
                let mut state: State = parts.next_element()?.ok_or_else(truncated)?;
                if schema >= 2 {
                    state.active_versions = parts.next_element()?.ok_or_else(truncated)?;
                }
                Ok(Snapshot { schema, state })
            }
        }
        deserializer.deserialize_tuple(3, Parts)
    }
}

/// The result of applying all committed commands.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    incarnation: u16,
    applied: Index,
    sessions: BTreeMap<SessionId, SessionState>,
    locks: BTreeMap<LockName, LockState>,
    groups: BTreeMap<GroupName, GroupState>,
    /// Sessions last renewed before this index belong to an older incarnation and cannot be renewed.
    fenced: Index,
    /// Serialized by [`Snapshot`] since schema 2.
    #[serde(skip)]
    active_versions: ActiveVersions,
}

/// The token, epoch and index assigned to one command.
#[derive(Debug, Clone, Copy)]
struct Stamp {
    token: Token,
    epoch: Epoch,
    index: Index,
}

impl State {
    /// Creates an empty state whose first command gets a token above `last`.
    #[must_use]
    pub fn after(last: Token) -> Self {
        Self { incarnation: last.incarnation(), applied: last.index(), ..Self::default() }
    }

    /// Index of the last applied command.
    #[must_use]
    pub const fn applied(&self) -> Index {
        self.applied
    }

    /// Incarnation number, raised by each restore.
    #[must_use]
    pub const fn incarnation(&self) -> u16 {
        self.incarnation
    }

    /// Format versions that the cluster writes.
    #[must_use]
    pub const fn active_versions(&self) -> ActiveVersions {
        self.active_versions
    }

    /// Upper bound of all tokens issued so far.
    #[must_use]
    pub const fn last_token(&self) -> Token {
        Token::new(self.incarnation, self.applied)
    }

    /// Whether a session is open.
    #[must_use]
    pub fn is_open(&self, session: SessionId) -> bool {
        self.sessions.contains_key(&session)
    }

    /// Every open session with its TTL and the index of its last renewal.
    pub fn sessions(&self) -> impl Iterator<Item = (SessionId, std::time::Duration, Index)> + '_ {
        self.sessions.iter().map(|(id, session)| (*id, session.ttl, session.renewed))
    }

    /// The token of the lock that `session` holds, if any.
    #[must_use]
    pub fn grant(&self, session: SessionId) -> Option<Token> {
        let locks = &self.sessions.get(&session)?.locks;
        locks.iter().find_map(|lock| self.locks.get(lock)?.token_of(session))
    }

    /// Current status of a lock.
    #[must_use]
    pub fn lock(&self, lock: &LockName) -> LockStatus {
        let state = self.locks.get(lock);
        LockStatus {
            index: self.applied,
            holder: state.map(LockState::holder),
            waiting: state.map_or(0, LockState::waiting),
        }
    }

    /// Names of the held locks.
    pub fn locks(&self) -> impl Iterator<Item = &LockName> {
        self.locks.keys()
    }

    /// Names of all groups that have ever had a member.
    pub fn groups(&self) -> impl Iterator<Item = &GroupName> {
        self.groups.keys()
    }

    /// Current view of a group.
    #[must_use]
    pub fn view(&self, group: &GroupName) -> View {
        self.groups.get(group).map_or_else(|| View::empty(group.clone()), |state| state.view(group))
    }

    /// Creates an empty state that only records a position, for a mirror.
    pub(crate) fn at(applied: Index, incarnation: u16) -> Self {
        Self { applied, incarnation, ..Self::default() }
    }

    /// Resets the token sequence, to simulate a node that does not persist it.
    #[cfg(feature = "testing")]
    pub(crate) const fn forget_tokens(&mut self) {
        self.applied = Index(0);
    }

    fn stamp(&self, index: Index) -> Stamp {
        Stamp {
            token: Token::new(self.incarnation, index),
            epoch: Epoch::new(self.incarnation, index),
            index,
        }
    }

    fn run(&mut self, at: Stamp, command: &Command, events: &mut Vec<Event>) -> Result<Reply, Refusal> {
        match command {
            Command::Join { opening, group, member } => self.join(at, *opening, group, member, events),
            Command::HandOver { session, group, epoch } => {
                self.hand_over(at, *session, group, *epoch, events)
            }
            Command::Acquire { opening, lock, queue } => self.acquire(at, *opening, lock, *queue, events),
            Command::Renew { sessions } => Ok(self.renew(at, sessions, events)),
            Command::Close { session } => {
                self.end(at, *session, Ending::Closed, events);
                Ok(Reply::Done)
            }
            Command::Expire { session, seen_renewal } => {
                if self.sessions.get(session).is_some_and(|state| state.renewed <= *seen_renewal) {
                    self.end(at, *session, Ending::Expired, events);
                }
                Ok(Reply::Done)
            }
            Command::Incarnate { incarnation } => {
                if *incarnation > self.incarnation {
                    self.incarnation = *incarnation;
                    self.fenced = at.index;
                }
                Ok(Reply::Done)
            }
            Command::Speak(active) => {
                // Only snapshot version 2 and later can record this, and any build that reads this command supports it.
                let minimum = ActiveVersions { states: 2, ..ActiveVersions::default() };
                self.active_versions = self.active_versions.max_of(*active).max_of(minimum);
                Ok(Reply::Done)
            }
        }
    }
}

/// Applies the command at log position `index`.
pub fn apply(state: &mut State, index: Index, command: &Command) -> Outcome {
    if index <= state.applied {
        return Outcome { reply: Reply::Refused(Refusal::OutOfOrder(state.applied)), events: Vec::new() };
    }
    state.applied = index;
    let mut events = Vec::new();
    let reply = state.run(state.stamp(index), command, &mut events).unwrap_or_else(Reply::Refused);
    Outcome { reply, events }
}
