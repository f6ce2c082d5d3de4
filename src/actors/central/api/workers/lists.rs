//! The messages with which a worker handles many zones at once. Only services may send them.

use serde::{Deserialize, Serialize};

use super::Central;
use super::status::ReportZone;
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "zones_reported"   ReportZones    => Vec<bool>, repeatable;
    "mdns_reads_lists" MdnsReadsLists => bool,      repeatable;
}

/// Stores the reports that need not wait for a lock, and says of each whether it was stored. The sender repeats the
/// others as [`ReportZone`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportZones(pub Vec<ReportZone>);

/// Asks whether every running mdns accepts an announcement of several zones, as all do. Only 0.7.0 sends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MdnsReadsLists;
