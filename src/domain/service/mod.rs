//! Service instances and the sharding of periodic work.

pub mod activity;
pub(crate) mod alarm;
pub(crate) mod announcements;
pub(crate) mod audit_cursor;
pub(crate) mod beacon;
pub(crate) mod causes;
pub(crate) mod check;
pub(crate) mod conditions;
pub(crate) mod database;
pub(crate) mod differences;
pub(crate) mod fault_kinds;
pub(crate) mod finding;
pub(crate) mod host_database;
pub(crate) mod lost_hosts;
pub(crate) mod open_apis;
pub(crate) mod query_history;
pub(crate) mod replication;
pub(crate) mod servers;
pub(crate) mod setup;
pub mod shard;
pub mod shard_lease;
pub(crate) mod standing;
pub mod status;
pub mod tick;
pub(crate) mod update_limits;
pub(crate) mod verdict;
