//! Messages for dynamic updates (RFC 2136) and their keys.

use ordain_domain::ids::{UpdateKeyId, ZoneId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::zone::update::key::UpdateKey;
use ordain_domain::zone::update::{Update, UpdateError};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "get_update_key"    GetUpdateKey    => UpdateKey,               repeatable;
    "find_update_keys"  FindUpdateKeys  => Page<UpdateKey>,         repeatable;
    "delete_update_key" DeleteUpdateKey => (),                      once, key = zone_id;
    "apply_update"      ApplyUpdate     => Option<UpdateError>,     together, key = zone_id;
}

/// Returns one key of a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetUpdateKey {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Key ID.
    pub id: UpdateKeyId,
}

/// Lists the keys of a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindUpdateKeys {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Name filter; `*` is a wildcard.
    pub name: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<NamedSortKey>,
}

/// Deletes a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteUpdateKey {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Key ID.
    pub id: UpdateKeyId,
}

/// Applies an update whose signature mdns has verified, or replies why it changed nothing. It has no idempotency key
/// and is not resent if its outcome is unknown: the DNS client gets SERVFAIL and decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyUpdate {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The key that signed the update.
    pub key: UpdateKeyId,
    /// Its prerequisites and operations.
    pub update: Update,
}
