//! The changes that users have made across zones, with the creation and deletion of those zones.

use std::collections::HashSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::edit_id::EditId;
use super::generation::Generation;
use super::history::{Author, SetChange, TtlChange};
use crate::dns::name::Name;
use crate::ids::ZoneId;
use crate::time::Timestamp;

/// What a change did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    Records,
    /// The zone's own fields, its signing, or recordsets that the service manages.
    Settings,
    Created,
    Deleted,
    Undeleted,
}

impl ChangeKind {
    pub const ALL: [Self; 5] = [Self::Records, Self::Settings, Self::Created, Self::Deleted, Self::Undeleted];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Records => "records",
            Self::Settings => "settings",
            Self::Created => "created",
            Self::Deleted => "deleted",
            Self::Undeleted => "undeleted",
        }
    }
}

/// A change's place in the list, which is sorted by these fields. Many changes can have the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub at: Timestamp,
    pub zone_id: ZoneId,
    pub generation: Generation,
}

impl Position {
    /// Reads what `Display` prints.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '_');
        Some(Self {
            at: Timestamp::from_micros(parts.next()?.parse().ok()?),
            zone_id: parts.next()?.parse().ok()?,
            generation: Generation::new(parts.next()?.parse().ok()?),
        })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}_{}", self.at.micros(), self.zone_id, self.generation)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub position: Position,
    pub zone_name: Name,
    pub is_zone_deleted: bool,
    pub author: Author,
    pub kind: ChangeKind,
    /// For [`ChangeKind::Records`], only those that users manage.
    pub sets: Vec<SetChange>,
    #[serde(default)]
    pub zone_ttl: Option<TtlChange>,
    /// The change was too large to load, so `sets` are its first recordsets, without their records.
    #[serde(default)]
    pub is_shortened: bool,
}

impl Change {
    pub(crate) fn is_undoable(&self) -> bool {
        self.kind == ChangeKind::Records || self.zone_ttl.is_some()
    }

    pub(crate) fn sets_of_users(&self) -> &[SetChange] {
        if self.kind == ChangeKind::Records { &self.sets } else { &[] }
    }

    /// Whether this change wrote only recordsets that `other` wrote, as an undo or a redo of that does.
    pub fn is_within(&self, other: &Self) -> bool {
        let written: HashSet<_> = other.sets.iter().map(|set| (&set.name, set.kind)).collect();
        self.is_undoable() && self.sets.iter().all(|set| written.contains(&(&set.name, set.kind)))
    }
}

/// Which changes to list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    /// Only this zone's, in the order of their generations.
    pub zone_id: Option<ZoneId>,
    pub generation: Option<Generation>,
    /// A user's id, or the name of a token or an update key.
    pub user: Option<String>,
    /// The name of one of the change's recordsets, in which `*` matches any characters.
    pub name: Option<String>,
    pub since: Option<Timestamp>,
    /// The end of the previous page.
    pub after: Option<Position>,
    pub limit: u64,
}

/// Narrows a [`Selection`], whose layout on the wire is fixed, by how the changes were made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OriginFilter {
    pub edit: Option<EditId>,
    pub without_update_keys: bool,
}

/// Changes, newest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changes {
    pub items: Vec<Change>,
    /// `None` on the last page.
    pub next: Option<Position>,
}
