//! A held lock.
//!
//! Invariants:
//! - The lease is renewed for as long as it exists.
//! - Guarded work starts only while [`Lease::is_safe`] and stops on [`Lease::lost`].
//! - Every guarded write checks [`Lease::token`] in its transaction. This fencing does not depend on clocks.
use tokio::time::Instant;

use crate::client::session::Session;
use crate::{CoordError, LockName, Lost, SessionId, Token};

/// A lock held until it is released, dropped or lost.
#[derive(Debug)]
#[must_use = "a lease is released when it is dropped"]
pub struct Lease {
    session: Session,
    lock: LockName,
    token: Token,
}

impl Lease {
    pub(crate) fn new(session: Session, lock: &LockName, token: Token) -> Self {
        session.keep_alive();
        Self { session, lock: lock.clone(), token }
    }

    /// Name of the lock.
    #[must_use]
    pub const fn lock(&self) -> &LockName {
        &self.lock
    }

    /// Fencing token, greater than that of every earlier holder of this lock.
    #[must_use]
    pub const fn token(&self) -> Token {
        self.token
    }

    /// The session that holds the lock.
    #[must_use]
    pub const fn session(&self) -> SessionId {
        self.session.id()
    }

    /// Whether the lock is guaranteed to have no other holder at `now`.
    #[must_use]
    pub fn is_safe(&self, now: Instant) -> bool {
        self.session.is_safe(now)
    }

    /// Resolves once another session holds, or may hold, the lock.
    pub async fn lost(&self) -> Lost {
        self.session.lost().await
    }

    /// Releases the lock. On return the next waiter holds it.
    ///
    /// # Errors
    /// If the release was not confirmed. It is then retried in the background, or the lease expires.
    pub async fn release(self) -> Result<(), CoordError> {
        self.session.close().await
    }

    /// Stops renewing, to simulate a partition from the coordinator.
    #[cfg(feature = "testing")]
    pub fn silence(&self) {
        self.session.silence();
    }
}
