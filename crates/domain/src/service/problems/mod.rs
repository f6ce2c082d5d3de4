//! The problems that an operator is told about, and the checks that find them.

pub(crate) mod alarm;
pub(crate) mod causes;
pub(crate) mod check;
pub(crate) mod differences;
pub(crate) mod fault_kinds;
pub(crate) mod finding;
pub(crate) mod local_copy;
pub(crate) mod lost_hosts;
pub(crate) mod own_host;
pub(crate) mod replication;
pub(crate) mod servers;
pub(crate) mod setup;
