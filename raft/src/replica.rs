//! The [`Replica`] trait, which abstracts over committing commands in one process or in a cluster.
//!
//! Invariants: a command is applied at one index or not at all. `Ok` means that it is as durable as the replica
//! guarantees, and that the local ledger reflects whatever part of it the ledger tracks.
use std::fmt;

use async_trait::async_trait;

use crate::{
    CoordError, Index, Ledger, LockName, LockStatus,
    command::{Command, Reply},
};

/// A committed and applied command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// Its log index.
    pub index: Index,
    /// Its result.
    pub reply: Reply,
}

/// A process's access to the log.
#[async_trait]
pub trait Replica: fmt::Debug + Send + Sync + 'static {
    /// Commits a command and waits until the local ledger reflects it.
    ///
    /// # Errors
    /// [`CoordError::Unknown`] if it may have been, or may still be, applied; [`CoordError::Unavailable`] or
    /// [`CoordError::Counter`] if it was not and will not be.
    async fn submit(&self, command: Command) -> Result<Applied, CoordError>;

    /// Waits until the ledger reflects every command committed before the call.
    ///
    /// # Errors
    /// [`CoordError::Unavailable`] if the commit index could not be confirmed.
    async fn catch_up(&self) -> Result<(), CoordError>;

    /// Linearizable read of a lock. A replica whose ledger does not track locks queries the leader.
    ///
    /// # Errors
    /// As [`Self::catch_up`].
    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError> {
        self.catch_up().await?;
        Ok(self.ledger().look(|state| state.lock(lock)))
    }

    /// The local copy of the state.
    fn ledger(&self) -> &Ledger;
}
