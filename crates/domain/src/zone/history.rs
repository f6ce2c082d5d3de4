//! Zone history: each change with its author, time and published serial.
//!
//! Invariants: one change is one generation; a change lists each affected recordset once, with its state before and
//! after.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::delta::{JournalEntry, RrSet};
use super::edit_id::EditId;
use super::generation::Generation;
use super::recordset::Recordset;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::serial::Serial;
use crate::dns::ttl::Ttl;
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
pub struct HistoryItem {
    pub generation: Generation,
    /// The first serial that included the change, or `None` if it is unpublished.
    pub serial: Option<Serial>,
    pub published_at: Option<Timestamp>,
    /// The time at which the change was accepted.
    pub at: Timestamp,
    /// All fields are `None` for internal changes and unknown authors.
    pub author: Author,
    pub sets: Vec<SetChange>,
    pub zone_ttl: Option<TtlChange>,
    /// The change was too large to load, so `sets` are its first recordsets, without their records.
    pub is_shortened: bool,
}

/// The change to one recordset, as its user sees it. A side may have no records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetChange {
    pub name: Name,
    pub kind: RecordType,
    /// `None` if the recordset did not exist.
    pub before: Option<RrSet>,
    /// `None` if the recordset was deleted.
    pub after: Option<RrSet>,
    /// `None` if the description stayed. A recordset that does not exist has none.
    #[serde(default)]
    pub description: Option<DescriptionChange>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescriptionChange {
    pub old: Option<String>,
    pub new: Option<String>,
}

/// A change of a zone's default TTL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TtlChange {
    pub old: Ttl,
    pub new: Ttl,
}

impl TtlChange {
    pub fn between(old: Ttl, new: Ttl) -> Option<Self> {
        (old != new).then_some(Self { old, new })
    }
}

/// The part of a change that DNS does not show. The journal keeps it beside the served data, so that transfers need not
/// know of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Unserved {
    /// Set if the recordset existed without records.
    #[serde(skip_serializing_if = "Option::is_none")]
    empty_before: Option<RrSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    empty_after: Option<RrSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<DescriptionChange>,
    /// Only the first entry of a change has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone_ttl: Option<TtlChange>,
}

impl Unserved {
    /// For the write of a recordset. Nothing is kept of a managed one, because those are never restored.
    pub fn of(before: Option<&Recordset>, after: Option<&Recordset>) -> Self {
        if before.or(after).is_some_and(|set| set.managed) {
            return Self::default();
        }
        let empty =
            |set: &Recordset| set.records.is_empty().then(|| RrSet { ttl: set.ttl, records: Vec::new() });
        let old = before.and_then(|set| set.description.as_ref());
        let new = after.and_then(|set| set.description.as_ref());
        Self {
            empty_before: before.and_then(empty),
            empty_after: after.and_then(empty),
            description: (old != new).then(|| DescriptionChange { old: old.cloned(), new: new.cloned() }),
            zone_ttl: None,
        }
    }

    pub fn of_zone(zone_ttl: Option<TtlChange>) -> Self {
        Self { zone_ttl, ..Self::default() }
    }

    pub fn is_change(&self) -> bool {
        self.empty_before != self.empty_after || self.description.is_some() || self.zone_ttl.is_some()
    }
}

impl SetChange {
    /// `lost_description` is all that the entries of 0.7.0 say about descriptions.
    pub fn of(entry: JournalEntry, unserved: Unserved, lost_description: Option<String>) -> Self {
        let lost = lost_description.map(|text| DescriptionChange { old: Some(text), new: None });
        Self {
            name: entry.name,
            kind: entry.kind,
            before: entry.before.or(unserved.empty_before),
            after: entry.after.or(unserved.empty_after),
            description: unserved.description.or(lost),
        }
    }
}

/// Folds changes, oldest first, into one net change per recordset, in the order of their first changes.
pub fn fold(changes: impl IntoIterator<Item = SetChange>) -> Vec<SetChange> {
    let mut folded: Vec<SetChange> = Vec::new();
    let mut places = HashMap::new();
    for change in changes {
        let at = *places.entry((change.name.key(), change.kind)).or_insert(folded.len());
        let Some(first) = folded.get_mut(at) else {
            folded.push(change);
            continue;
        };
        first.name = change.name;
        first.after = change.after;
        if let Some(DescriptionChange { old, new }) = change.description {
            let old = first.description.take().map_or(old, |earlier| earlier.old);
            first.description = (old != new).then_some(DescriptionChange { old, new });
        }
    }
    folded.retain(|change| change.before != change.after || change.description.is_some());
    folded
}

/// The state to which a rollback returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RollbackPoint {
    /// What was published under this serial.
    Serial(Serial),
    /// The state right after this change.
    Change(Generation),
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
