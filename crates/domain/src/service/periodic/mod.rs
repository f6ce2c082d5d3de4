//! How periodic work is divided among producers, and takes effect once.

pub mod audit_cursor;
pub mod shard;
pub mod shard_lease;
pub mod tick;
