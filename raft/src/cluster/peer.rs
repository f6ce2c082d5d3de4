//! The peer protocol's messages, and the traits that a transport implements and calls.
//!
//! A transport implements [`Link`] for outbound requests and passes inbound ones to the node's [`Serve`].
//!
//! Invariants:
//! - A request that names a cluster or node is rejected by any other.
//! - A request that may have been delivered fails with [`LinkError::Lost`], never as unreachable.
//! - A format change requires a new [`super::types::SCHEMA`].
use std::{fmt, time::Duration};

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::admin::operation::{OperateError, Operation, OperationOutcome};
use super::messages::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotError, InstallSnapshotRequest,
    InstallSnapshotResponse, RaftError, VoteRequest, VoteResponse,
};
use super::types::{Batch, BatchReply, ClusterId, NodeId, Peer, Vote};
use super::versions::{FormatVersions, Incompatible};
use crate::{
    Index, LockName, LockStatus, WatchEvent,
    command::{ActiveVersions, Entry},
};

/// An addressed request from a node or client to a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Call {
    /// The caller's cluster, if it has one.
    pub cluster: Option<ClusterId>,
    /// The calling node. `None` for a client.
    pub from: Option<NodeId>,
    /// The target node. `None` accepts any node at the address.
    pub to: Option<NodeId>,
    pub request: Request,
}

/// A peer protocol request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Request {
    /// Raft AppendEntries, also used as heartbeat. Returns [`Response::Append`].
    Append(AppendEntriesRequest),
    /// Raft RequestVote. Returns [`Response::Vote`].
    Vote(VoteRequest),
    /// One chunk of a Raft InstallSnapshot. Returns [`Response::Snapshot`].
    Snapshot(InstallSnapshotRequest),
    /// Commits commands. Leader only. Returns [`Response::Decided`].
    Submit(Batch),
    /// Fetches the applied index, confirmed by a quorum. Leader only. Returns [`Response::Index`].
    ReadIndex,
    /// Long-polls for commands. Sent by schema 1 clients. Returns [`Response::Commands`] or [`Response::State`].
    Follow {
        /// The last index that the caller has seen.
        after: Index,
        /// Long-poll timeout.
        wait: Duration,
    },
    /// Fetches the receiver's identity. Returns [`Response::Identity`].
    Identify,
    /// Assigns a new node to a cluster. Idempotent. Returns [`Response::Done`].
    Claim(ClusterId),
    /// Releases the claim on a node that has no vote or log entries yet. Returns [`Response::Done`].
    Unclaim(ClusterId),
    /// Leadership transfer: the receiver should start an election. Returns [`Response::Done`] without awaiting it.
    Campaign,
    /// Ends the receiver's leader lease in favour of the candidate in this vote. Returns [`Response::Done`].
    Yield(Vote),
    /// Runs an operator command. Returns [`Response::Operated`].
    Operate(Operation),
    /// Long-polls for watch events. Returns [`Response::News`] or [`Response::State`]. This and the following variants
    /// exist since schema 2.
    News {
        /// The last index that the caller has seen.
        after: Index,
        /// Long-poll timeout.
        wait: Duration,
    },
    /// Linearizable read of the watch events after an index. Leader only. Returns the same as [`Request::News`].
    Read {
        /// The last index that the caller has seen.
        after: Index,
    },
    /// Linearizable read of a lock. Leader only. Returns [`Response::Lock`].
    Inspect(LockName),
}

impl Request {
    /// Whether only cluster members may send this request.
    #[must_use]
    pub const fn is_for_members(&self) -> bool {
        matches!(self, Self::Append(_) | Self::Vote(_) | Self::Snapshot(_) | Self::Campaign | Self::Yield(_))
    }

    /// Name for logs and counters.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Append(_) => "append",
            Self::Vote(_) => "vote",
            Self::Snapshot(_) => "snapshot",
            Self::Submit(_) => "submit",
            Self::ReadIndex => "read_index",
            Self::Follow { .. } => "follow",
            Self::Identify => "identify",
            Self::Claim(_) => "claim",
            Self::Unclaim(_) => "unclaim",
            Self::Campaign => "campaign",
            Self::Yield(_) => "yield",
            Self::Operate(_) => "operate",
            Self::News { .. } => "news",
            Self::Read { .. } => "read",
            Self::Inspect(_) => "inspect",
        }
    }
}

/// A peer protocol response.
#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    /// To [`Request::Append`].
    Append(Result<AppendEntriesResponse, RaftError>),
    /// To [`Request::Vote`].
    Vote(Result<VoteResponse, RaftError>),
    /// To [`Request::Snapshot`].
    Snapshot(Result<InstallSnapshotResponse, RaftError<InstallSnapshotError>>),
    /// To [`Request::Submit`].
    Decided(BatchReply),
    /// To [`Request::ReadIndex`].
    Index(Index),
    /// To [`Request::Follow`]: the next commands, or none if the long poll timed out.
    Commands {
        /// Index of the first command.
        first: Index,
        /// Contiguous and in log order.
        commands: Vec<Entry>,
    },
    /// The full state, for a caller that is too far behind for an incremental update.
    State(Box<crate::machine::Snapshot>),
    /// To [`Request::Identify`].
    Identity(Identity),
    /// The request succeeded.
    Done,
    /// To [`Request::Operate`].
    Operated(Result<OperationOutcome, OperateError>),
    /// The request was not executed and never will be.
    Refused(Refusal),
    /// The request may have been executed, or may still be.
    Unknown(String),
    /// To [`Request::News`] and [`Request::Read`].
    News {
        /// The events are complete up to this index.
        upto: Index,
        /// Incarnation number, raised by each restore.
        incarnation: u16,
        /// Watch events in log order.
        news: Vec<WatchEvent>,
    },
    /// To [`Request::Inspect`].
    Lock(LockStatus),
}

/// Identity of the node at an address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    pub node: NodeId,
    /// Its name and advertised address.
    pub peer: Peer,
    /// The cluster it belongs to, if any.
    pub cluster: Option<ClusterId>,
    /// The leader, as known to this node.
    pub leader: Option<(NodeId, Peer)>,
}

/// Why a request was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The caller belongs to another cluster.
    #[error("this node belongs to {}", cluster.map_or("no cluster".to_owned(), |id| format!("cluster {id}")))]
    OtherCluster {
        /// The responding node's cluster.
        cluster: Option<ClusterId>,
    },
    /// The address belongs to a different node.
    #[error("this is node {node}")]
    OtherNode { node: NodeId },
    /// Only the leader serves this request.
    #[error("not the leader")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<(NodeId, Peer)>,
    },
    /// The node is temporarily unable to serve the request.
    #[error("unavailable: {reason}")]
    Unavailable { reason: String },
}

/// Why a request got no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// Connection refused: the process has exited. The request was not delivered.
    #[error("{peer} refused the connection")]
    Gone { peer: Peer },
    /// Connecting failed, or the send queue is full. The request was not delivered.
    #[error("{peer} is unreachable: {reason}")]
    Unreachable { peer: Peer, reason: String },
    /// The two sides' format versions are incompatible. The request was not delivered.
    #[error("{peer} runs an incompatible version: {why}")]
    Incompatible { peer: Peer, why: Incompatible },
    /// The request was sent, but no response arrived.
    #[error("no response from {peer}: {reason}")]
    Lost { peer: Peer, reason: String },
}

/// Outbound side of a transport.
#[async_trait]
pub trait Link: fmt::Debug + Send + Sync + 'static {
    /// Sends a request to the peer's address and waits up to `limit` for the response.
    ///
    /// Requests to one peer share a persistent connection and may be reordered.
    ///
    /// # Errors
    /// [`LinkError`] if no response arrived.
    async fn call(&self, peer: &Peer, call: Call, limit: Duration) -> Result<Response, LinkError>;

    /// Format versions that this process advertises, if it advertises any.
    fn own_shapes(&self) -> Option<FormatVersions> {
        None
    }

    /// Format versions that a node has advertised.
    fn shapes(&self, _: NodeId) -> Option<FormatVersions> {
        None
    }
}

/// Inbound side of a transport: handles requests from peers.
#[async_trait]
pub trait Serve: fmt::Debug + Send + Sync + 'static {
    /// Checks, when a connection opens, whether a caller from `cluster` may address node `to` here.
    ///
    /// # Errors
    /// [`Refusal::OtherCluster`] or [`Refusal::OtherNode`].
    fn admit(&self, cluster: Option<ClusterId>, to: Option<NodeId>) -> Result<(), Refusal>;

    /// Handles a request, repeating the checks of [`Self::admit`]. The future may be dropped if the caller cancels.
    async fn serve(&self, call: Call) -> Response;

    /// Format versions that the cluster writes, which every node with a log must support.
    fn spoken(&self) -> ActiveVersions {
        ActiveVersions::default()
    }

    /// Called when `peer` closes an established connection in either direction, which may mean that it has exited.
    fn closed(&self, peer: NodeId);
}
