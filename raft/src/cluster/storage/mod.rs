//! Durable state of a node: the write-ahead log and snapshots.

pub mod disk;
pub(crate) mod log;
pub(crate) mod snapshot;
pub(crate) mod wal;
pub(crate) mod writer;
