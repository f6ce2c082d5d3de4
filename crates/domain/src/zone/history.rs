//! Zone history: each change with its author, time and published serial.
//!
//! Invariants: one change is one generation; a change lists each affected recordset once, with its state before and
//! after.

use serde::{Deserialize, Serialize};

use super::delta::RrSet;
use super::edit_id::EditId;
use super::generation::Generation;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::serial::Serial;
use crate::ids::ProjectId;
use crate::page::Direction;
use crate::time::Timestamp;

/// Maximum changes per page.
pub const MOST: u64 = 10_000;
/// The user id of a change by an update key is this, followed by the key's name.
pub const UPDATE_KEY_PREFIX: &str = "update-key:";

/// The origin of a change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The request id, `req-…`.
    pub request: Option<String>,
    pub user: Option<String>,
    /// The request's effective project.
    pub project: Option<ProjectId>,
}

impl Author {
    pub fn edit(&self) -> Option<EditId> {
        EditId::of_request(self.request.as_deref()?)
    }
}

/// One committed change to a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneChange {
    pub generation: Generation,
    /// The first serial that included the change, or `None` if it is unpublished.
    pub serial: Option<Serial>,
    pub published_at: Option<Timestamp>,
    /// The time at which the change was accepted.
    pub at: Timestamp,
    /// All fields are `None` for internal changes and unknown authors.
    pub author: Author,
    /// The affected RRsets.
    pub sets: Vec<ChangedSet>,
}

/// The change to one RRset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedSet {
    pub name: Name,
    pub kind: RecordType,
    /// `None` if the RRset did not exist.
    pub before: Option<RrSet>,
    /// `None` if the RRset was deleted.
    pub after: Option<RrSet>,
}

/// True if these are the first recordsets of a change that was too large to load. They then have empty lists of
/// records, which the journal never stores.
pub fn is_shortened(sets: &[ChangedSet]) -> bool {
    !sets.is_empty()
        && sets.iter().flat_map(|set| set.before.iter().chain(&set.after)).all(|side| side.records.is_empty())
}

/// Filters for a history query.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeFilter {
    /// The recordset name, matched case-insensitively. `*` is a wildcard.
    pub name: Option<String>,
    /// The record type. `*` is a wildcard.
    pub kind: Option<String>,
    /// Only changes first published in this serial.
    pub serial: Option<Serial>,
    /// Only changes after this point.
    pub since: Option<Since>,
}

/// The starting point of a history query.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Since {
    /// After the changes included in this serial.
    Serial(Serial),
    /// From this time onwards.
    Time(Timestamp),
}

/// Pagination of a history query.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangePage {
    /// Maximum number of changes.
    pub limit: u64,
    /// The page starts after this generation.
    pub marker: Option<Generation>,
    pub direction: Direction,
}
