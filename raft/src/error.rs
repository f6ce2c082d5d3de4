//! Errors returned by the coordinator.
//!
//! Invariant: errors never expose leader changes. They say whether the command may have been applied
//! ([`CoordError::Unknown`]) or definitely was not.
use crate::{CounterError, LockName, command::Refusal};

/// Why a holder lost its session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Lost {
    /// The leader expired the session.
    #[error("the session expired")]
    Expired,
    /// No renewal was acknowledged in time, so the session may have expired.
    #[error("the session could not be renewed in time")]
    Lapsed,
    /// The session was closed by its holder or by an operator.
    #[error("the session was closed")]
    Closed,
}

/// A failed request to the coordinator.
#[derive(Debug, thiserror::Error)]
pub enum CoordError {
    /// The wait for the lock timed out. The caller is no longer queued.
    #[error("lock {lock} was not granted in time")]
    NotGranted { lock: LockName },
    /// The state machine rejected the command.
    #[error("the coordinator rejected the command: {refusal}")]
    Refused {
        #[from]
        refusal: Refusal,
    },
    /// The session ended before the request completed.
    #[error("session lost: {lost}")]
    SessionLost {
        #[from]
        lost: Lost,
    },
    /// No leader or quorum is available. The command was not applied.
    #[error("the coordinator is unavailable: {reason}")]
    Unavailable { reason: String },
    /// No reply arrived in time. The command may have been applied, or may still be.
    #[error("outcome unknown: {reason}")]
    Unknown { reason: String },
    /// The reply does not match the command.
    #[error("unexpected coordinator reply to {command}")]
    Mismatch { command: &'static str },
    /// The counter file is corrupt or not writable.
    #[error("failed to use the token counter file")]
    Counter {
        #[from]
        source: CounterError,
    },
}
