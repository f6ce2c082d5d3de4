//! The result of an incremental transfer of a secondary zone. Only workers may send it.

use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Central;
use super::work::{RefreshOutcome, TransferredSoa};
use crate::rpcs;

rpcs! { Central;
    "work_finish_ixfr" FinishIxfr => RefreshOutcome;
}

/// Like [`super::work::FinishRefresh`], for the changes since a serial. If they do not fit the stored zone, it fails
/// with `ixfr_mismatch` and publishes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishIxfr {
    /// Zone ID.
    pub zone: ZoneId,
    /// The due time that this refresh last set.
    pub held: Timestamp,
    /// Minimum interval between refreshes, whatever the zone's SOA timers.
    pub min_interval: Duration,
    /// The serial that the changes start from.
    pub since: Serial,
    /// The new SOA record.
    pub soa: TransferredSoa,
    /// In order. A record with a TTL is added, and one without is deleted.
    pub changes: Vec<(Name, Option<Ttl>, RData)>,
    /// The most records that the zone may have afterwards.
    pub max_records: u64,
    /// The most octets of names and record text that it may have.
    pub max_size: u64,
}
