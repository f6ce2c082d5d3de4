//! The content of a catalog zone (RFC 9432).
//!
//! Invariant: a member's label is its zone id, as in Designate. A server therefore keeps its zones when a pool moves
//! from Designate to Ordain, and resets a zone that was deleted and created again.

use crate::dns::name::{Name, NameError};
use crate::dns::serial::Serial;
use crate::ids::ZoneId;
use crate::time::Timestamp;
use crate::zone::{SoaTimers, Zone, ZoneKind};

/// The placeholder NS target of every catalog zone (RFC 9432, section 4).
pub const NAME_SERVER: &str = "invalid.";
/// The schema version, as TXT data.
pub const VERSION: &str = "\"2\"";
pub const TTL: u32 = 3600;
const DEFAULT_REFRESH: u32 = 60;
/// How far [`backdated_serial`] is behind the time: 17 years.
pub(crate) const BACKDATING: u32 = 1 << 29;

/// The first serial of a catalog without members. The database may be an empty one in place of a lost one, so a server
/// that holds a catalog of this name must ignore it. A constant would not do, because serials wrap around.
pub fn backdated_serial(created_at: Timestamp) -> Serial {
    Serial::new(Serial::at(created_at.seconds()).number().wrapping_sub(BACKDATING))
}

/// SOA timers for a catalog. It practically never expires, because a server would stop following it.
pub fn timers(refresh: Option<u32>) -> SoaTimers {
    let refresh = refresh.unwrap_or(DEFAULT_REFRESH);
    SoaTimers { refresh, retry: refresh.min(600), expire: 2_147_483_646, minimum: TTL }
}

/// The owner of the version record.
pub fn version_name(catalog: &Name) -> Result<Name, NameError> {
    Name::parse(&format!("version.{catalog}"))
}

/// The owner of a member's PTR record. Fails if the catalog's name is too long.
pub fn member_name(catalog: &Name, member: ZoneId) -> Result<Name, NameError> {
    Name::parse(&format!("{member}.zones.{catalog}"))
}

/// True if the zone belongs in its pool's catalog: it has content and is not being deleted.
pub fn is_member(zone: &Zone) -> bool {
    !zone.progress.is_deleting()
        && match zone.kind {
            ZoneKind::Primary => true,
            ZoneKind::Secondary => zone.transferred_at.is_some(),
            ZoneKind::Catalog => false,
        }
}
