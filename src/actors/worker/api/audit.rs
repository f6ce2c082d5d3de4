//! The messages of the audit.

use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Worker;
use crate::rpcs;

rpcs! { @visibility pub(crate), Worker;
    "audit_zones"        AuditZones       => Audited, repeatable;
    "audit_recent_zones" AuditRecentZones => (),      repeatable;
}

/// Compares the serials of a page of zones with their name servers, and has those that differ repaired.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuditZones {
    /// The shards to read. Their fencing tokens are checked in the transaction that repairs.
    pub leases: Vec<ShardLease>,
    /// The end of the previous page.
    pub after: Option<ZoneId>,
    /// Maximum number of zones.
    pub limit: u32,
    /// How often targets are asked for zones that the database lacks. Zero means only when their pool has changed.
    pub list_interval: Duration,
}

/// The reply to [`AuditZones`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Audited {
    /// The number of zones that were compared.
    pub zones: u32,
    /// The end of this page, unless it is the last.
    pub next: Option<ZoneId>,
    /// When a restore of the database was last noticed.
    pub restored_at: Option<Timestamp>,
}

/// Like [`AuditZones`], for the zones that a restore or a fail-over most likely took back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuditRecentZones;
