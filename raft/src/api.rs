//! The [`Coordinator`] trait: the interface that services use for groups and locks.
//!
//! Invariants:
//! - The trait is object-safe, and its futures are cancel-safe: partial work is undone in the background or expires.
//! - A [`Token`] is committed to the log before it is returned.
use std::{fmt, sync::Arc, time::Duration};

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::{CoordError, Group, Index, Lease, LockName, MemberId, Membership, SessionId, Token, View};

/// Default time a session lives without a renewal.
pub(crate) const DEFAULT_TTL: Duration = Duration::from_secs(9);

/// Tracks group membership, shard ownership and lock holders.
#[async_trait]
pub trait Coordinator: fmt::Debug + Send + Sync + 'static {
    /// Joins a group under a new session. Dropping the [`Membership`] leaves the group.
    ///
    /// # Errors
    /// [`CoordError::Refused`] if the group has a different shard count or the TTL is out of range;
    /// [`CoordError::Unavailable`], [`CoordError::Unknown`] or [`CoordError::Counter`] if the command was not
    /// confirmed.
    async fn join(&self, group: &Group, me: Member) -> Result<Membership, CoordError>;

    /// Watches the local view of a group. Epochs arrive in order; any but the latest may be skipped.
    fn watch(&self, group: &Group) -> watch::Receiver<Arc<View>>;

    /// Returns the local view of a group and its log index. It may be stale.
    fn cached(&self, group: &Group) -> Read;

    /// Linearizable read of a group.
    ///
    /// # Errors
    /// [`CoordError::Unavailable`] or [`CoordError::Unknown`] if the read was not confirmed.
    async fn read(&self, group: &Group) -> Result<Read, CoordError>;

    /// Acquires a lock under a new session, in FIFO order. Dropping the [`Lease`] releases it.
    ///
    /// # Errors
    /// [`CoordError::NotGranted`] if `terms.wait` elapsed first; otherwise as [`Self::join`].
    async fn acquire(&self, lock: &LockName, terms: Terms) -> Result<Lease, CoordError>;

    /// Linearizable read of a lock's holder and queue length.
    ///
    /// # Errors
    /// As [`Self::read`].
    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError>;
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Id chosen by the member.
    pub id: MemberId,
    /// Host it runs on, for display only.
    pub node: String,
    /// How long the membership lasts without a renewal.
    pub ttl: Duration,
}

impl Member {
    /// Creates a member with a TTL of 9 s.
    #[must_use]
    pub fn new(id: MemberId, node: impl Into<String>) -> Self {
        Self { id, node: node.into(), ttl: DEFAULT_TTL }
    }

    /// Sets the TTL, which must be between 100 ms and 1 h.
    #[must_use]
    pub fn with_ttl(self, ttl: Duration) -> Self {
        Self { ttl, ..self }
    }
}

/// Options for acquiring a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    /// How long the lock stays held after the last renewal.
    pub ttl: Duration,
    /// How long to wait in the queue. Zero acquires the lock only if it is free.
    pub wait: Duration,
}

impl Terms {
    /// Acquires the lock only if it is free. The TTL is 9 s, renewed while the lease is held.
    #[must_use]
    pub const fn at_once() -> Self {
        Self { ttl: DEFAULT_TTL, wait: Duration::ZERO }
    }

    /// Waits in the queue for up to `wait`.
    #[must_use]
    pub const fn waiting(wait: Duration) -> Self {
        Self { ttl: DEFAULT_TTL, wait }
    }

    /// Sets the TTL, which must be between 100 ms and 1 h.
    #[must_use]
    pub const fn with_ttl(self, ttl: Duration) -> Self {
        Self { ttl, wait: self.wait }
    }
}

/// A view and the log index it was read at.
#[derive(Debug, Clone)]
pub struct Read {
    /// The view reflects all commands up to this index.
    pub index: Index,
    /// State of the group.
    pub view: Arc<View>,
}

/// State of a lock at one log index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockStatus {
    /// Log index of the read.
    pub index: Index,
    /// The holder and its fencing token.
    pub holder: Option<(SessionId, Token)>,
    /// Number of queued sessions.
    pub waiting: usize,
}
