//! Commands stored in the log, and the replies and events that applying them produces.
//!
//! Invariants:
//! - Every command is idempotent: the client chooses the session id, so a duplicate finds its work already done.
//! - A format change requires a new [`SCHEMA`]. Variants are only appended, never moved or removed.
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Epoch, Group, GroupName, Index, LockName, Member, SessionId, Token};

/// Newest format version of [`Command`] and [`Reply`]. Increment it with every change; the previous one stays readable.
pub const SCHEMA: u16 = 2;
/// Allowed session TTLs.
pub const TTL_RANGE: std::ops::RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_secs(3600);
/// Maximum sessions queued for one lock.
pub const MAX_WAITING: usize = 16_384;

/// A log entry: a command and the schema it was written with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// [`Command::schema`]: the oldest version that can represent the command, so that older builds can read it.
    pub schema: u16,
    pub command: Command,
}

impl From<Command> for Entry {
    fn from(command: Command) -> Self {
        Self { schema: command.schema(), command }
    }
}

/// A session to open, unless it is already open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opening {
    /// A new, unique id.
    pub session: SessionId,
    /// How long the session lives without a renewal.
    pub ttl: Duration,
}

/// A state machine command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Joins a group. Returns [`Reply::Joined`].
    Join {
        opening: Opening,
        /// The group, which its first member creates.
        group: Group,
        /// Boxed, because the largest variant sets the size of every command in the log.
        member: Box<Member>,
    },
    /// Confirms that the session has stopped work on the shards it had to release. Returns [`Reply::Done`].
    HandOver {
        /// The current owner.
        session: SessionId,
        group: GroupName,
        /// The newest view that the owner has acted on. Only releases requested up to this epoch complete.
        epoch: Epoch,
    },
    /// Acquires a lock or queues for it. Returns [`Reply::Granted`], [`Reply::Waiting`] or [`Reply::Busy`].
    Acquire {
        opening: Opening,
        lock: LockName,
        /// Whether to queue if the lock is held.
        queue: bool,
    },
    /// Restarts the TTL of sessions. Returns [`Reply::Renewed`].
    Renew { sessions: Vec<SessionId> },
    /// Ends a session with its memberships, locks and queue entries. Returns [`Reply::Done`], even if it had ended.
    Close { session: SessionId },
    /// Ends a session whose TTL elapsed, unless it was renewed after `seen_renewal`. Returns [`Reply::Done`].
    Expire {
        session: SessionId,
        /// Index of the last renewal that the proposer has applied.
        seen_renewal: Index,
    },
    /// Starts a new incarnation after a restore. Existing sessions can no longer be renewed. Returns [`Reply::Done`].
    Incarnate {
        /// Ignored unless it is greater than the current incarnation.
        incarnation: u16,
    },
    /// Enables format versions that all members support; never downgrades. Since schema 2. Returns [`Reply::Done`].
    Speak(ActiveVersions),
}

/// Format versions that a cluster writes: the newest that all its members support.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Spoken")]
pub struct ActiveVersions {
    /// Log entry version, at most [`SCHEMA`].
    pub entries: u16,
    /// Snapshot version, at most [`crate::machine::SCHEMA`].
    pub states: u16,
}

impl Default for ActiveVersions {
    fn default() -> Self {
        Self { entries: 1, states: 1 }
    }
}

impl ActiveVersions {
    /// Field-wise maximum.
    #[must_use]
    pub fn max_of(self, other: Self) -> Self {
        Self { entries: self.entries.max(other.entries), states: self.states.max(other.states) }
    }
}

impl Command {
    /// The oldest format version that can represent this command.
    #[must_use]
    pub const fn schema(&self) -> u16 {
        match self {
            Self::Join { .. }
            | Self::HandOver { .. }
            | Self::Acquire { .. }
            | Self::Renew { .. }
            | Self::Close { .. }
            | Self::Expire { .. }
            | Self::Incarnate { .. } => 1,
            Self::Speak(_) => 2,
        }
    }

    /// Name for logs and errors.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Join { .. } => "join",
            Self::HandOver { .. } => "hand_over",
            Self::Acquire { .. } => "acquire",
            Self::Renew { .. } => "renew",
            Self::Close { .. } => "close",
            Self::Expire { .. } => "expire",
            Self::Incarnate { .. } => "incarnate",
            Self::Speak(_) => "speak",
        }
    }
}

/// The result of a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command succeeded or had nothing to do.
    Done,
    /// The session has been a member since this epoch.
    Joined(Epoch),
    /// The session holds the lock, with this fencing token.
    Granted(Token),
    /// The session is queued behind this many waiters.
    Waiting(u32),
    /// The lock is held and the caller chose not to queue.
    Busy,
    /// All sessions were renewed except `unknown`, which have ended.
    Renewed { unknown: Vec<SessionId> },
    /// The command was rejected and changed nothing.
    Refused(Refusal),
}

/// Why a command was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The session never existed or has ended.
    #[error("unknown session {0}")]
    UnknownSession(SessionId),
    /// The group already exists with this different shard count.
    #[error("the group has {0} shards")]
    ShardsDiffer(u16),
    /// See [`TTL_RANGE`].
    #[error("session TTL must be between 100 milliseconds and one hour")]
    TtlOutOfRange,
    /// See [`MAX_WAITING`].
    #[error("too many sessions are waiting for this lock")]
    QueueFull,
    /// The index is not greater than the last applied one.
    #[error("the log is already applied up to index {0}")]
    OutOfOrder(Index),
}

/// A state change, published to watchers of the replica that applied the command. Never stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A session was opened or renewed, which restarts its TTL.
    Renewed(SessionId, Duration),
    /// A session acquired a lock.
    Granted(SessionId, Token),
    /// A session ended.
    Ended(SessionId, Ending),
    /// A group has a new view.
    GroupChanged(GroupName),
}

/// How a session ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// By [`Command::Close`].
    Closed,
    /// By [`Command::Expire`].
    Expired,
}

/// Result of applying one command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// For the caller.
    pub reply: Reply,
    /// For watchers, in order.
    pub events: Vec<Event>,
}
