//! RPC messages of the mdns service.
//!
//! Invariant: a message about a zone is only a wake-up, sent to every instance. Zone data comes from the database, and
//! the change feed covers lost messages.

pub(crate) mod lists;
pub(crate) mod queries;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;
use serde::{Deserialize, Serialize};

use crate::actors::tables::tables;
use crate::rpcs;
use crate::transport::Service;

/// Marker type for addressing the mdns service.
#[derive(Debug, Clone, Copy)]
pub struct Mdns;

impl Service for Mdns {
    const NAME: &'static str = "mdns";
}

tables!(self, lists, queries);

rpcs! { @visibility pub(crate), Mdns;
    "zone_published" ZonePublished => (), repeatable, key = zone, schema = 2;
}

/// Announces that a version of the zone was published or that the zone is being withdrawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZonePublished {
    /// Id of the zone.
    pub zone: ZoneId,
    /// The published generation, or `None` for a withdrawal. An instance that has this generation or a newer one skips
    /// the database read.
    pub generation: Option<Generation>,
}
