//! Messages for running a deployment: heartbeats, alarms, fencing tokens, notifications and cleanup.

pub(crate) mod alarms;
pub mod deployment;
pub(crate) mod deposits;
pub mod inbox;
pub mod leases;
pub mod outbox;
pub mod services;

use super::Central;
