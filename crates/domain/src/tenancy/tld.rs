//! Top-level domains under which zones may be created.

use serde::{Deserialize, Serialize};

use crate::ids::TldId;
use crate::time::Timestamp;

/// An allowed TLD, such as `org` or `co.uk`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tld {
    pub id: TldId,
    /// The name, without a trailing dot.
    pub name: String,
    pub description: Option<String>,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// A partial update. `None` leaves a field unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TldChanges {
    pub name: Option<String>,
    /// `Some(None)` clears the description.
    pub description: Option<Option<String>>,
}
