//! Resources that operators manage, and service bookkeeping.

pub(crate) mod blacklists;
pub(crate) mod leases;
pub(crate) mod overview;
pub(crate) mod quotas;
pub(crate) mod reports;
pub(crate) mod service_statuses;
pub(crate) mod static_tokens;
pub(crate) mod tlds;
pub(crate) mod tsig_keys;
