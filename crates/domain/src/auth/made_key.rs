//! The update keys and TSIG keys that were made with a token, and that its revocation ends.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::ids::{ProjectId, ZoneId};
use crate::suggestion::printable;

/// A key that was made with a token, or an update key that has got its secret from such a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MadeKey {
    pub kind: KeyKind,
    pub id: Uuid,
    pub name: String,
    /// `None` for the key of a pool, and for a TSIG key whose zone has been purged.
    pub zone_id: Option<ZoneId>,
    pub zone_name: Option<String>,
    pub zone_deleted: bool,
    /// The zone's project.
    pub project_id: Option<ProjectId>,
    /// A pool or a secondary zone needs this TSIG key. It stays, because its deletion would take zones offline.
    pub in_use: bool,
}

/// What a key opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyKind {
    /// Dynamic updates of one zone.
    Update,
    /// Transfers of a zone or of a pool's zones.
    Tsig,
}

/// What a revocation does with the token's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyFate<'a> {
    /// They are deleted.
    End,
    /// They stay until someone deletes them.
    Keep,
    /// They count as made with the static token of this name, which replaces the revoked one.
    PassTo(&'a str),
}

impl KeyFate<'_> {
    /// The fate for the option `--keep-keys`.
    #[must_use]
    pub const fn keep_if(keep_keys: bool) -> Self {
        if keep_keys { Self::Keep } else { Self::End }
    }
}

impl fmt::Display for MadeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.kind == KeyKind::Update { "update" } else { "TSIG" };
        write!(f, "the {kind} key {}", printable(&self.name))?;
        match &self.zone_name {
            Some(zone) if self.zone_deleted => write!(f, " of the deleted zone {}", printable(zone)),
            Some(zone) => write!(f, " of {}", printable(zone)),
            None => Ok(()),
        }
    }
}
