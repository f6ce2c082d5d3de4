//! The reason why a secondary zone's refresh failed. Only workers may send it.

use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Central;
use super::work::RefreshOutcome;
use crate::rpcs;

/// The summary of failures whose cause only operators may see.
pub(crate) const NO_USABLE_ANSWER: &str = "gave no usable answer";

rpcs! { @visibility pub(crate), Central;
    "work_fail_refresh" FailRefresh => RefreshOutcome;
}

/// Ends a refresh that has failed, with a reason for the zone's owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailRefresh {
    /// Zone ID.
    pub zone: ZoneId,
    /// The due time that this refresh last set.
    pub held: Timestamp,
    /// Minimum interval between refreshes, whatever the zone's SOA timers.
    pub min_interval: Duration,
    /// One master has the stored serial, which postpones the zone's expiry.
    pub is_confirmed: bool,
    /// One master has a lower serial, which replaces the zone once that has expired.
    pub has_lower_serial: bool,
    /// What is wrong, as a predicate of "the masters". The zone's owner sees it.
    pub summary: String,
    /// Each master's error. Only operators see it.
    pub detail: String,
}
