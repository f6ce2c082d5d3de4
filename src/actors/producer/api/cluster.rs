//! The state of the coordinator. Producers report it, because only they are sure to be connected to it.

use serde::{Deserialize, Serialize};

use super::Producer;
use crate::rpcs;

rpcs! { @visibility pub(crate), Producer;
    "get_cluster" GetCluster => ClusterStatus, repeatable;
}

/// Returns the Raft members and the shard assignment. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetCluster;

/// The reply to [`GetCluster`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClusterStatus {
    /// `None` for the solo coordinator.
    pub raft: Option<RaftStatus>,
    /// The members of the producer group.
    pub producers: Vec<ShardOwner>,
}

/// The Raft cluster, as its leader or else its most up-to-date member sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RaftStatus {
    /// `None` if no member answers.
    pub term: Option<u64>,
    /// What is wrong with the cluster.
    pub error: Option<String>,
    /// Voters and learners.
    pub members: Vec<RaftMember>,
}

/// One Raft node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RaftMember {
    /// Its configured name.
    pub name: String,
    /// Where the other nodes reach it.
    pub address: String,
    /// False for a learner.
    pub voter: bool,
    /// Whether it leads the cluster.
    pub leader: bool,
    /// Whether it answered just now.
    pub reachable: bool,
    /// The log entries that it lacks. Only a leader knows.
    pub entries_behind: Option<u64>,
}

/// One producer and its shards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardOwner {
    /// Its id in the group.
    pub id: String,
    /// The host that it runs on.
    pub hostname: String,
    /// Inclusive ranges.
    pub shards: Vec<(u16, u16)>,
}
