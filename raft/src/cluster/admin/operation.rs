//! Operator commands and their results.
//!
//! Invariants: every type has a readable JSON form. A format change requires a new [`crate::cluster::types::SCHEMA`].
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::net::Counts;
use crate::cluster::types::{ClusterId, NodeId, Peer};
use crate::{Epoch, GroupName, Index, LockName, MemberId, SessionId, Token};

/// An operator command. Any node accepts it and forwards it to the leader if necessary.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    /// Bootstraps a cluster from this node and `peers`, none of which may be in one. Returns
    /// [`OperationOutcome::Initialized`].
    Init {
        /// The other initial members.
        peers: Vec<Peer>,
    },
    /// Reports the cluster status. Returns [`OperationOutcome::Status`].
    Status,
    /// Adds a new node as a learner, or updates a member's address. Returns [`OperationOutcome::Added`].
    Add { peer: Peer },
    /// Promotes a learner to voter once it has caught up. Returns [`OperationOutcome::Done`].
    Promote { node: NodeId },
    /// Removes a member. Returns [`OperationOutcome::Done`].
    Remove { node: NodeId },
    /// Replaces a permanently failed member with a new node. Returns [`OperationOutcome::Added`].
    Replace { dead: NodeId, peer: Peer },
    /// Transfers leadership to another voter. Returns [`OperationOutcome::Transferred`].
    TransferLeader {
        /// The target. `None` picks the reachable voter with the most up-to-date log.
        to: Option<NodeId>,
    },
    /// Takes a backup of the state machine. Returns [`OperationOutcome::Backup`].
    Backup,
    /// Starts an incarnation above the backup's. New tokens exceed all tokens of the backed-up cluster, and all
    /// existing sessions end. Returns [`OperationOutcome::Restored`].
    Restore {
        /// The result of [`Operation::Backup`].
        backup: Vec<u8>,
        /// A token known to have been issued after the backup, if any.
        floor: Option<Token>,
    },
}

/// Result of an [`Operation`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Operated")]
pub enum OperationOutcome {
    /// The change was made, or was already in effect.
    Done,
    /// Id of the new cluster.
    Initialized(ClusterId),
    /// Status of the cluster.
    Status(Box<Status>),
    /// Id of the new member.
    Added(NodeId),
    /// Id of the new leader.
    Transferred(NodeId),
    /// Contents of the backup file.
    Backup(Vec<u8>),
    /// The new incarnation.
    Restored(u16),
}

/// Why an [`Operation`] failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum OperateError {
    /// The node already belongs to a cluster.
    #[error("{peer} already belongs to cluster {cluster}")]
    Taken { peer: Peer, cluster: ClusterId },
    /// A peer is unreachable. Bootstrap needs every peer to respond, since one might belong to another cluster.
    #[error("{peer} is not responding: {reason}")]
    Silent { peer: Peer, reason: String },
    /// The node has not been bootstrapped or added to a cluster.
    #[error("this node does not belong to a cluster yet")]
    NoCluster,
    /// The node is not a member, or its role does not allow the operation.
    #[error("node {node} is not a member, or not eligible for this operation")]
    NoSuchMember { node: NodeId },
    /// A cluster has at most five voters.
    #[error("the cluster already has the maximum of five voters")]
    TooManyVoters,
    /// The backup is corrupt or has an unsupported version.
    #[error("invalid backup: {reason}")]
    BadBackup { reason: String },
    /// Any other failure, such as a missing leader or a timeout.
    #[error("cluster operation failed: {reason}")]
    Failed { reason: String },
}

/// Cluster status as seen by one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The reporting node.
    pub node: NodeId,
    /// Its name and address.
    pub peer: Peer,
    /// `None` before bootstrap.
    pub cluster: Option<ClusterId>,
    /// The current leader, if known.
    pub leader: Option<NodeId>,
    /// The current term.
    pub term: u64,
    /// Voters and learners.
    pub members: Vec<MemberStatus>,
    /// Index of the last log entry.
    pub last_log: Option<u64>,
    /// Index of the last applied entry.
    pub applied: Option<u64>,
    /// Index of the last entry in the snapshot.
    pub snapshot: Option<u64>,
    /// Index of the last purged entry.
    pub purged: Option<u64>,
    /// Index of the last applied command.
    pub index: Index,
    /// Incarnation number, raised by each restore.
    pub incarnation: u16,
    /// Leader only: time since a quorum last acknowledged it.
    pub quorum_silence: Option<Duration>,
    /// A disk error or, failing that, an incomplete membership change.
    pub trouble: Option<String>,
    /// Number of open sessions.
    pub sessions: usize,
    /// Held locks.
    pub locks: Vec<LockLine>,
    /// Non-empty groups.
    pub groups: Vec<GroupLine>,
    /// Network counters, including rejected connections. `None` if the transport has none.
    pub network: Option<Counts>,
}

/// Status of one cluster member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    pub node: NodeId,
    pub peer: Peer,
    /// `false` for a learner.
    pub voter: bool,
    pub leader: bool,
    /// Leader only: the member's match index.
    pub matched: Option<u64>,
}

/// Status row for a held lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockLine {
    pub lock: LockName,
    pub holder: SessionId,
    /// The holder's fencing token.
    pub token: Token,
    /// Number of queued sessions.
    pub waiting: usize,
}

/// Status row for a non-empty group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupLine {
    pub group: GroupName,
    /// Epoch of the current view.
    pub epoch: Epoch,
    pub members: Vec<GroupMemberLine>,
}

/// Status row for a group member and its shards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SeatLine")]
pub struct GroupMemberLine {
    pub member: MemberId,
    /// Host the member runs on.
    pub node: String,
    pub session: SessionId,
    /// Number of shards owned, including those being released.
    pub shards: usize,
    /// The owned shards as inclusive ranges.
    pub spans: Vec<(u16, u16)>,
    /// Number of shards being released.
    pub releasing: usize,
}
