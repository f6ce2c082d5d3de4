//! Blacklist entries: patterns that new zone names must not match.

use serde::{Deserialize, Serialize};

use crate::ids::BlacklistId;
use crate::time::Timestamp;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blacklist {
    pub id: BlacklistId,
    /// A regular expression in Python `re` syntax.
    pub pattern: String,
    pub description: Option<String>,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// A partial update. `None` leaves a field unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlacklistChanges {
    pub pattern: Option<String>,
    /// `Some(None)` clears the description.
    pub description: Option<Option<String>>,
}
