//! The Raft messages of the peer protocol, and their conversions to and from openraft's.
//!
//! Invariant: these types have the layout of frame format 1, which is that of openraft 0.9. A type of openraft is sent
//! as it is only while `tests/golden` shows that it has that layout.
mod errors;

use openraft::raft::{self, AppendError, AppendResult};
use serde::{Deserialize, Serialize};

pub use self::errors::{Fatal, InstallSnapshotError, NoError, RaftError, SnapshotSegment, StorageError};
use super::types::{EngineMeta, LogId, StoredMembership, TypeConfig, Vote};

/// Raft AppendEntries.
pub type AppendEntriesRequest = raft::AppendEntriesRequest<TypeConfig>;
/// The answer to a [`VoteRequest`].
pub type VoteResponse = raft::VoteResponse<TypeConfig>;

/// The answer to an [`AppendEntriesRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppendEntriesResponse {
    /// All entries are durable.
    Success,
    /// The entries up to this one are durable.
    PartialSuccess(Option<LogId>),
    /// The follower does not have `prev_log_id`.
    Conflict,
    /// The follower has seen this vote, which outranks the leader's.
    HigherVote(Vote),
}

impl AppendEntriesResponse {
    /// Encodes openraft's result for a request that ends at `last`.
    pub(super) fn of(result: &AppendResult<TypeConfig>, last: Option<LogId>) -> Self {
        match result {
            Ok(matched) if *matched == last => Self::Success,
            Ok(matched) => Self::PartialSuccess(*matched),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(*vote),
        }
    }

    /// openraft's result for a request with the entries after `prev` and up to `last`. `None` if this cannot be the
    /// answer to such a request.
    pub(super) fn result(self, prev: Option<LogId>, last: Option<LogId>) -> Option<AppendResult<TypeConfig>> {
        match self {
            Self::Success => Some(Ok(last)),
            Self::PartialSuccess(matched) => (prev..=last).contains(&matched).then_some(Ok(matched)),
            Self::Conflict => prev.map(|log_id| Err(AppendError::Conflict { log_id, hint: None })),
            Self::HigherVote(vote) => Some(Err(AppendError::HigherVote(vote))),
        }
    }
}

/// Raft RequestVote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteRequest {
    /// The candidate's vote for itself.
    pub vote: Vote,
    /// The candidate's last entry.
    pub last_log_id: Option<LogId>,
}

impl VoteRequest {
    #[must_use]
    pub const fn new(vote: Vote, last_log_id: Option<LogId>) -> Self {
        Self { vote, last_log_id }
    }
}

/// What a snapshot covers. Also stored in the snapshot file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotMeta {
    /// The last entry in the snapshot.
    pub last_log_id: Option<LogId>,
    /// The membership as of that entry.
    pub last_membership: StoredMembership,
    /// Tells the chunks of one snapshot from those of another.
    pub snapshot_id: String,
}

impl From<EngineMeta> for SnapshotMeta {
    fn from(EngineMeta { last_log_id, last_membership }: EngineMeta) -> Self {
        let snapshot_id = last_log_id.map_or_else(String::new, |last| last.to_string());
        Self { last_log_id, last_membership, snapshot_id }
    }
}

impl From<SnapshotMeta> for EngineMeta {
    fn from(SnapshotMeta { last_log_id, last_membership, .. }: SnapshotMeta) -> Self {
        Self { last_log_id, last_membership }
    }
}

/// One chunk of a Raft InstallSnapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstallSnapshotRequest {
    /// The leader's vote.
    pub vote: Vote,
    pub meta: SnapshotMeta,
    /// Position of `data` in the snapshot.
    pub offset: u64,
    pub data: Vec<u8>,
    /// Whether this is the last chunk.
    pub done: bool,
}

/// The answer to an [`InstallSnapshotRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstallSnapshotResponse {
    /// The receiver's vote. If it outranks the leader's, the chunk was rejected.
    pub vote: Vote,
}
