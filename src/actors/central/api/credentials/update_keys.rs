//! Messages for using one update key in several zones.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::domain::ids::{UpdateKeyId, ZoneId};
use crate::domain::zone::update::key::{Grant, UpdateKey};
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "copy_update_key" CopyUpdateKey => UpdateKey, once, key = zone_id;
}

/// Creates a key with the name and secret of a key of another zone of the same owner. The reply has no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CopyUpdateKey {
    /// The zone of the new key.
    pub zone_id: ZoneId,
    /// The existing key.
    pub same_as: UpdateKeyId,
    /// The name of both keys.
    pub name: String,
    /// What the new key may change.
    pub grant: Grant,
}
