//! The errors with which a peer answers a Raft message.
//!
//! Invariant: every error of frame format 1 can be decoded, including those that only earlier releases send. Their
//! details are only logged.
use std::ops::Bound;

use openraft::{AnyError, errors};
use serde::{Deserialize, Serialize};

use crate::cluster::types::{LogId, TypeConfig, Vote};

/// Why a peer did not handle a Raft message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RaftError<E = NoError> {
    /// The message does not fit the peer's state.
    #[error("{0}")]
    Rejected(E),
    /// The peer's Raft node has stopped.
    #[error(transparent)]
    Fatal(Fatal),
}

/// Stands in for the rejection of a message that has none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum NoError {}

/// Why a Raft node has stopped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Fatal {
    #[error(transparent)]
    Storage(Box<StorageError>),
    #[error("the Raft node has panicked")]
    Panicked,
    #[error("the Raft node has stopped")]
    Stopped,
}

impl<E> From<errors::Fatal<TypeConfig>> for RaftError<E> {
    fn from(error: errors::Fatal<TypeConfig>) -> Self {
        Self::Fatal(match error {
            errors::Fatal::StorageError(error) => Fatal::Storage(Box::new(StorageError(Failure::Io {
                subject: Subject::Store,
                verb: Verb::Write,
                source: AnyError::error(error),
                backtrace: None,
            }))),
            errors::Fatal::Panicked => Fatal::Panicked,
            errors::Fatal::Stopped => Fatal::Stopped,
        })
    }
}

impl From<errors::RaftError<TypeConfig>> for RaftError {
    fn from(errors::RaftError::Fatal(error): errors::RaftError<TypeConfig>) -> Self {
        error.into()
    }
}

/// Why a chunk of a snapshot was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum InstallSnapshotError {
    /// The receiver lacks the chunks before this one. The sender must start again.
    #[error("the chunks of snapshot {} before offset {} are missing", got.id, got.offset)]
    Mismatch { expect: SnapshotSegment, got: SnapshotSegment },
}

/// A position in a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotSegment {
    pub id: String,
    pub offset: u64,
}

/// A failure of a peer's log or state machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error(transparent)]
pub struct StorageError(Failure);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
enum Failure {
    #[error("inconsistent Raft storage ({subject:?}): {violation:?}")]
    Inconsistent { subject: Subject, violation: Violation, backtrace: Option<String> },
    #[error("Raft storage failed ({verb:?}, {subject:?}): {source}")]
    Io { subject: Subject, verb: Verb, source: AnyError, backtrace: Option<String> },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Subject {
    Store,
    Vote,
    Logs,
    Log(LogId),
    LogIndex(u64),
    Apply(LogId),
    StateMachine,
    /// The ids of its last entry and its membership, and its own id.
    Snapshot(Option<(Option<LogId>, Option<LogId>, String)>),
    None,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Verb {
    Read,
    Write,
    Seek,
    Delete,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum Violation {
    VoteNotAscending(Vote, Vote),
    NonIncrementalVote(Vote, Vote),
    DirtyLog(LogId, LogId),
    LogIndexNotFound(u64, Option<u64>),
    RangeEmpty(Option<u64>, Option<u64>),
    RangeNotHalfOpen(Bound<u64>, Bound<u64>),
    LogsEmpty,
    StoreLogsEmpty,
    LogsNonConsecutive(Option<LogId>, LogId),
    ApplyNonConsecutive(Option<LogId>, LogId),
    AppliedWontConflict(Option<LogId>, LogId),
    PurgeNonApplied(Option<LogId>, LogId),
}
