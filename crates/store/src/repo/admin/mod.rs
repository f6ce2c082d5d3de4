//! Tables that operators manage, and service bookkeeping.

pub mod alarms;
pub mod api_tokens;
pub mod backups;
pub mod blacklists;
pub mod deployment;
pub mod ending_tokens;
pub mod gauges;
pub mod migrated;
pub mod overview;
pub mod quotas;
pub mod reports;
pub mod secret_keys;
pub mod secrets;
pub mod static_tokens;
pub mod statuses;
pub mod stored_secrets;
pub mod tlds;
pub mod token_keys;
pub mod trouble;
pub mod tsig_keys;
