//! The deposit: what a first server leaves with its second server, so that the loss of its machine loses no fact.
//!
//! The first server encrypts the head and each entry with its secrets key. So the second server reads nothing, and can
//! forge nothing.
//!
//! Invariant: these types travel between two servers as JSON, and are stored, so a new field needs a default.

use serde::{Deserialize, Serialize};

use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::dns::ttl::Ttl;
use crate::ids::{PoolId, ZoneId};
use crate::zone::generation::Generation;

/// Begins the id of a deposit that holds a backup. Unlike the ledger, such a deposit must leave its disk some room.
pub const BACKUP_PREFIX: &str = "backup-";

/// Which database has written the deposit, and how far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// When that database took another's place, or 0.
    pub incarnation: i64,
    /// The entries have every change up to this mark.
    pub mark: i64,
}

/// A fact of the ledger, or a [`ZoneNote`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub name: String,
    /// `None` deletes the entry.
    pub sealed: Option<String>,
    /// In microseconds.
    pub expires_at: Option<i64>,
}

/// What a transfer of a zone's published version does not show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneNote {
    pub id: ZoneId,
    pub pool_id: PoolId,
    pub name: Name,
    pub serial: Serial,
    pub generation: Generation,
    pub default_ttl: Ttl,
    /// The mark at which the version was published.
    pub position: i64,
    /// The owner, the aliases and the masters, as [`super::problems::local_copy::Unserved::comments`] writes them.
    pub unserved: String,
}

/// One write of a first server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Empty for a new deposit.
    pub expected_head: String,
    pub head: String,
    /// The entries that have expired before this time are deleted.
    pub time: i64,
    pub entries: Vec<Entry>,
}

/// A deposit's head, with some of its entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// Empty if there is no deposit.
    pub head: String,
    pub entries: Vec<Entry>,
}
