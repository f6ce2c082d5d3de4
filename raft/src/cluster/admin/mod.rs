//! Operator commands: membership, leadership, status and backups.

pub(crate) mod backup;
pub(crate) mod execute;
pub(crate) mod members;
pub mod operation;
pub(crate) mod status;
