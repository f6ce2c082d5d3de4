//! Raft cluster: replicates the coordinator's log across processes.
//!
//! Invariants: openraft is confined to this module. The network is abstracted by [`Link`] and [`Serve`].
//!
//! | Modules of `cluster` | Job |
//! |---|---|
//! | `storage`, `apply` | The write-ahead log with its group commit, and snapshots. State lives in memory. A leader gives up leadership on a full disk. |
//! | `batch`, `propose` | Up to 256 commands per entry, four entries in flight. A leader with 16 to 128 concurrent commands waits up to 2 ms for the clients it just answered. |
//! | `campaign` | Leadership transfer, and an immediate election when the leader's socket closes and its port refuses connections. |
//! | `bootstrap`, `admin` | Cluster creation and operator commands. |
//! | `versions`, `version_upgrade` | The negotiation of format versions for rolling upgrades. |
//! | `messages`, `network`, `chunks` | Raft's messages, whose layout does not follow openraft's; snapshots travel in chunks. |
//! | `net` | One multiplexed connection per peer. Raft traffic never waits behind client requests. |
//! | `remote`, `feed` | Clients without a log, and their watch events: group changes, contended locks and expired sessions. |
//!
//! The modules together guarantee:
//! - Nothing is applied or announced as committed until it is durable on the leader and on a quorum. A leader with a
//!   stuck or full disk sends nothing, so another is elected.
//! - A restarted node must win a new election, whatever its stored vote says: it may have sent entries that it never
//!   wrote. It serves reads only once it knows what is committed.
//! - A restore raises the incarnation. Old sessions cannot be renewed and expire, and every later token is greater.
//! - A command is written in the oldest format that can hold it. Each log frame carries the version of its newest
//!   entry, so an older build reports the problem and damages nothing. Clients can always use the first snapshot
//!   format.
//!
//! Frame format 1 cannot carry these features of openraft, so they are not used:
//! - Its leadership transfer. Voters refuse to elect anyone within the leader's lease, so `campaign` ends the lease
//!   with a message of its own, which grants no vote.
//! - Pre-vote, so a node returning from a partition can unseat the leader once.
//! - Ordered streams of entries. One request with entries is in flight per follower, so disk latency bounds throughput.
pub mod admin;
mod apply;
mod batch;
mod bootstrap;
mod campaign;
mod chunks;
mod commands;
mod feed;
pub mod messages;
pub mod net;
mod network;
mod node;
mod node_state;
pub mod peer;
mod propose;
mod remote;
mod runtime;
mod serve;
pub mod storage;
mod timing;
pub mod types;
mod version_upgrade;
mod versions;

pub use self::admin::operation::{OperateError, Operation, OperationOutcome, Status};
pub use self::node::{Node, OpenError};
pub use self::peer::{Call, Identity, Link, LinkError, Refusal, Request, Response, Serve};
pub use self::remote::Remote;
pub use self::runtime::Runtime;
pub use self::storage::disk::{Disk, DiskFile, Folder};
pub use self::storage::wal::JournalError;
pub use self::timing::Timing;
pub use self::types::{Batch, ClusterId, NodeId, Peer};
pub use self::versions::{FormatVersions, Incompatible, Readable};

#[cfg(test)]
mod tests;
