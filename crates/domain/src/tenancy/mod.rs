//! Multi-tenancy: quotas, shares, ownership transfers, TLDs and blacklists.

pub mod blacklist;
pub mod blacklist_entry;
pub mod inherited;
pub mod ownership_transfer;
pub mod quota;
pub mod record_bytes;
pub mod share;
pub mod tld;
