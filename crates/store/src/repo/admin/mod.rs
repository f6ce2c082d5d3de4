//! Tables that operators manage, and service bookkeeping.

pub(crate) mod alarms;
pub(crate) mod api_tokens;
pub(crate) mod backups;
pub mod blacklists;
pub(crate) mod deployment;
pub(crate) mod ending_tokens;
pub(crate) mod gauges;
pub(crate) mod migrated;
pub(crate) mod overview;
pub mod quotas;
pub mod reports;
pub(crate) mod secret_keys;
pub mod secrets;
pub mod static_tokens;
pub mod statuses;
pub(crate) mod stored_secrets;
pub mod tlds;
pub mod token_keys;
pub(crate) mod trouble;
pub mod tsig_keys;
