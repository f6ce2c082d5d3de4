//! The announcement of several zones.

use serde::{Deserialize, Serialize};

use super::{Mdns, ZonePublished};
use crate::rpcs;

rpcs! { @visibility pub(crate), Mdns;
    "zones_published" ZonesPublished => (), repeatable;
}

/// Announces each of the zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZonesPublished(pub Vec<ZonePublished>);
