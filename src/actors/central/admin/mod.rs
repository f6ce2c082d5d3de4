//! Resources that operators manage, and service bookkeeping.

pub(super) mod alarms;
mod blacklists;
pub(super) mod deployment;
mod deposits;
pub(super) mod findings;
pub(crate) mod leases;
pub(crate) mod overview;
pub(super) mod parents;
pub(crate) mod quotas;
pub(crate) mod reports;
mod revocation;
pub(crate) mod service_statuses;
pub(crate) mod static_tokens;
mod tlds;
mod tokens;
pub(crate) mod tsig_keys;
