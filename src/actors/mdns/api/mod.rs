//! RPC messages of the mdns service.
//!
//! Invariant: a message about a zone is only a wake-up, sent to every instance. Zone data comes from the database, and
//! the change feed covers lost messages.

pub(crate) mod lists;
pub(crate) mod queries;

use serde::{Deserialize, Serialize};

use crate::actors::tables::tables;
use crate::domain::ids::ZoneId;
use crate::domain::zone::generation::Generation;
use crate::rpcs;
use crate::transport::{Older, Service, codec};

/// Marker type for addressing the mdns service.
#[derive(Debug, Clone, Copy)]
pub struct Mdns;

impl Service for Mdns {
    const NAME: &'static str = "mdns";
}

tables!(self, lists, queries);

rpcs! { Mdns;
    "zone_published" ZonePublished => (), repeatable, key = zone, schema = 2, older = ZonePublishedV1;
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

/// Schema version 1, without the generation.
#[derive(Debug, Serialize, Deserialize)]
struct ZonePublishedV1 {
    zone: ZoneId,
}

impl Older<ZonePublished> for ZonePublishedV1 {
    fn read(from: u16, body: &[u8]) -> Option<ZonePublished> {
        let old: Self = (from == 1).then(|| codec::decode(body).ok()).flatten()?;
        Some(ZonePublished { zone: old.zone, generation: None })
    }

    fn write(message: &ZonePublished, to: u16) -> Option<Vec<u8>> {
        (to == 1).then(|| codec::encode(&Self { zone: message.zone }).ok()).flatten()
    }

    fn read_reply(_from: u16, _body: &[u8]) -> Option<()> {
        Some(())
    }

    fn write_reply(_reply: &(), _to: u16) -> Option<Vec<u8>> {
        codec::encode(&()).ok()
    }
}
