//! Raft cluster: replicates the coordinator's log across processes.
//!
//! Invariants: openraft is confined to this module. The network is abstracted by [`Link`] and [`Serve`].
pub mod admin;
mod apply;
mod batch;
mod bootstrap;
mod campaign;
mod commands;
mod feed;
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

#[doc(hidden)]
pub use crate::compat::cluster::*;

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
