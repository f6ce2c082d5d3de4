//! The announcement of several zones.

use serde::{Deserialize, Serialize};

use super::{Mdns, ZonePublished};
use crate::rpcs;

rpcs! { @visibility pub(crate), Mdns;
    "zones_published" ZonesPublished => (), repeatable;
}

/// Like [`ZonePublished`] for each zone. An mdns of an earlier release would make it a dead letter, so a worker sends
/// it only while the heartbeats show no such mdns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZonesPublished(pub Vec<ZonePublished>);
