//! What can be said to our own name servers.
//!
//! Invariants: a nudge, to each of them: what they show comes from the database, and they find a change by themselves
//! if the nudge is lost.

use serde::{Deserialize, Serialize};

use crate::domain::ids::ZoneId;
use crate::domain::zone::generation::Generation;
use crate::rpcs;
use crate::transport::{Older, Service, codec};

/// Our own name servers, as callers name them.
#[derive(Debug, Clone, Copy)]
pub struct Mdns;

impl Service for Mdns {
    const NAME: &'static str = "mdns";
}

rpcs! { Mdns;
    "zone_published" ZonePublished => (), repeatable, key = zone, schema = 2, older = ZonePublishedV1;
}

/// What DNS is to show of the zone changed: a version of it was published, or it is being withdrawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZonePublished {
    /// The zone.
    pub zone: ZoneId,
    /// The generation that was published; whoever shows it, or a newer one, need not look. `None` if the zone is being withdrawn.
    pub generation: Option<Generation>,
}

/// As it was when it did not say what was published.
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
