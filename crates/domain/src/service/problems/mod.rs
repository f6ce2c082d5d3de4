//! The problems that an operator is told about, and the checks that find them.

pub mod alarm;
pub mod causes;
pub mod check;
pub mod dead_letters;
pub mod differences;
pub mod fault_kinds;
pub mod finding;
pub mod local_copy;
pub mod lost_hosts;
pub mod own_host;
pub mod replication;
pub mod servers;
pub mod setup;
pub mod state_folder;
pub mod units;
