//! Change sets: atomic changes to several recordsets of one zone.
//!
//! Invariants: each recordset appears in at most one item, so item order does not matter.

use serde::{Deserialize, Serialize};

use super::Zone;
use super::edit::Counts;
use super::history::TtlChange;
use super::recordset::Recordset;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::ids::RecordsetId;
use crate::tenancy::quota::Resource;

/// A write with more items than this, or a dynamic update with more records, is large: it shares no transaction, and
/// waits for the other large ones of its project.
pub const MAX_SMALL_ITEMS: usize = 50;
/// The most items of any change set or rollback, so that it and its reply fit into a message.
pub const MAX_ITEMS: usize = 100_000;
/// A change set with more items or records than these is [huge](Extent::is_huge).
const MAX_UNCHECKED_ITEMS: usize = 1000;
const MAX_UNCHECKED_RECORDS: usize = 300_000;
/// The items whose errors a refusal lists.
pub const MAX_REFUSED_ITEMS: usize = 10_000;
/// The results after the one whose records reach this size have no records, so that a reply fits into a message.
const MAX_RESULT_BYTES: usize = 8 << 20;

/// The number of items up to and including the one with which their sizes reach `budget`.
pub fn fitting(sizes: impl Iterator<Item = usize>, budget: usize) -> usize {
    let mut total: usize = 0;
    let has_room = |size: &usize| {
        let before = total;
        total += size;
        before < budget
    };
    sizes.take_while(has_room).count()
}

/// The size of a request that writes recordsets.
#[derive(Debug, Clone, Copy)]
pub struct Extent {
    /// The recordsets that it creates, changes or deletes.
    pub items: usize,
    /// The records that those have afterwards.
    pub records: usize,
}

impl Extent {
    pub fn of(items: &[Item]) -> Self {
        Self { items: items.len(), records: items.iter().map(|item| item.records.len()).sum() }
    }

    /// Whether the request takes so long to validate that its [`Self::least_usage`] is checked before the transaction.
    pub const fn is_huge(self) -> bool {
        self.items > MAX_UNCHECKED_ITEMS || self.records > MAX_UNCHECKED_RECORDS
    }

    /// What a zone that holds `held` would at least hold afterwards, for each resource that would surely grow.
    pub fn least_usage(self, held: Counts) -> Vec<(Resource, u64)> {
        let usage = [
            (Resource::ZoneRecordsets, (self.items as u64).saturating_sub(held.recordsets), held.recordsets),
            (Resource::ZoneRecords, self.records as u64, held.records),
        ];
        let growing = usage.into_iter().filter(|(_, after, before)| after > before);
        growing.map(|(resource, after, _)| (resource, after)).collect()
    }
}

/// The operation of a change set item.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Step {
    /// Creates a recordset that must not exist yet.
    Create,
    /// Replaces an existing recordset.
    Replace,
    /// Creates or replaces a recordset.
    Upsert,
    /// Deletes an existing recordset.
    Delete,
}

impl Step {
    pub const ALL: [Self; 4] = [Self::Create, Self::Replace, Self::Upsert, Self::Delete];

    /// The string used in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Replace => "replace",
            Self::Upsert => "upsert",
            Self::Delete => "delete",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.as_str() == text)
    }
}

/// Identifies the recordset of an item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Subject {
    /// By name and type.
    Named(Name, RecordType),
    /// By id.
    Known(RecordsetId),
}

/// One operation in a change set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// The zero-based index in the request.
    pub at: u32,
    pub step: Step,
    pub subject: Subject,
    /// The new TTL, or `None` to use the zone's default.
    pub ttl: Option<Ttl>,
    /// `None` leaves the description unchanged; `Some(None)` clears it.
    pub description: Option<Option<String>>,
    /// The new records in presentation format. Not yet validated if the recordset is identified by id.
    pub records: Vec<String>,
    /// A precondition on the recordset's row version.
    pub if_version: Option<u64>,
}

/// The effect of an item on its recordset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Effect {
    Created,
    Updated,
    Deleted,
    /// The recordset was already in the requested state.
    Unchanged,
}

impl Effect {
    pub const ALL: [Self; 4] = [Self::Created, Self::Updated, Self::Deleted, Self::Unchanged];

    /// The string used in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Updated => "updated",
            Self::Deleted => "deleted",
            Self::Unchanged => "unchanged",
        }
    }
}

/// The result of one item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Effected")]
pub struct ItemOutcome {
    /// The requested operation.
    pub step: Step,
    pub effect: Effect,
    /// The resulting recordset, or its last state if it was deleted.
    pub recordset: Recordset,
}

/// The result of a change set or its dry run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// The zone after the change.
    pub zone: Zone,
    /// True if nothing was written.
    pub dry_run: bool,
    /// The result of each item, in request order.
    pub effects: Vec<ItemOutcome>,
}

impl Applied {
    /// Leaves out the records beyond [`MAX_RESULT_BYTES`].
    pub fn bounded(zone: Zone, dry_run: bool, effects: Vec<ItemOutcome>) -> Self {
        let mut applied = Self { zone, dry_run, effects };
        let complete = applied.complete_results();
        for one in applied.effects.iter_mut().skip(complete) {
            one.recordset.records = Vec::new();
        }
        applied
    }

    /// The number of leading results that have their records. Only changed recordsets count towards the size, because
    /// the request's own size limits the others.
    pub fn complete_results(&self) -> usize {
        let size = |one: &ItemOutcome| -> usize {
            if one.changes_zone() { one.recordset.records.iter().map(String::len).sum() } else { 0 }
        };
        fitting(self.effects.iter().map(size), MAX_RESULT_BYTES)
    }

    /// Returns true if the change set must be propagated to the name servers.
    #[must_use]
    pub fn changes_anything(&self) -> bool {
        self.effects.iter().any(ItemOutcome::changes_zone)
    }
}

impl ItemOutcome {
    pub fn changes_zone(&self) -> bool {
        self.effect != Effect::Unchanged
    }
}

/// The result of a rollback or an undo, or of its dry run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reverted {
    pub applied: Applied,
    pub zone_ttl: Option<TtlChange>,
}

impl Reverted {
    /// Whether something was written.
    pub fn is_pending(&self) -> bool {
        !self.applied.dry_run && (self.applied.changes_anything() || self.zone_ttl.is_some())
    }
}

impl From<Applied> for Reverted {
    fn from(applied: Applied) -> Self {
        Self { applied, zone_ttl: None }
    }
}
