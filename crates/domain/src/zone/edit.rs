//! What the write of one recordset does to its zone.
//!
//! A write is given as the recordset `before` and `after` it, where `None` means that it does not exist.
//!
//! Invariants: every write that changes a user's recordset has a generation and a journal entry, also if DNS does not
//! show it. Managed records do not count against quotas.

use super::delta::{JournalEntry, RrSet};
use super::generation::Generation;
use super::history::Unserved;
use super::ownership::with_source_after_write;
use super::recordset::Recordset;
use super::status::{Action, Status};
use super::{Zone, ZoneKind};
use crate::dns::record_type::RecordType;
use crate::time::Timestamp;

#[cfg(test)]
pub(super) mod tests;

/// Whether this is a primary zone's apex NS set, which the pool manages even after a privileged user deleted it.
pub fn is_pool_ns(zone: &Zone, set: &Recordset) -> bool {
    zone.kind == ZoneKind::Primary && set.kind == RecordType::Ns && set.name == zone.name
}

/// The counters of a zone that quotas limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    pub recordsets: u64,
    /// Unmanaged records only.
    pub records: u64,
}

impl Counts {
    pub const fn of(zone: &Zone) -> Self {
        Self { recordsets: zone.recordset_count, records: zone.record_count }
    }

    /// The counters after a write.
    pub fn with(self, before: Option<&Recordset>, after: Option<&Recordset>) -> Self {
        let sets = |set: Option<&Recordset>| u64::from(set.is_some());
        let records = |set: Option<&Recordset>| {
            set.filter(|set| !set.managed).map_or(0, |set| set.records.len() as u64)
        };
        Self {
            recordsets: (self.recordsets + sets(after)).saturating_sub(sets(before)),
            records: (self.records + records(after)).saturating_sub(records(before)),
        }
    }
}

/// Whether a write starts a generation. Every update does, even with the same data.
pub fn needs_generation(before: Option<&Recordset>, after: Option<&Recordset>) -> bool {
    match (before, after) {
        (Some(_), Some(_)) => true,
        _ => before.or(after).is_some_and(|set| !set.managed || !set.records.is_empty()),
    }
}

/// The journal entry for a write, in which a recordset without records does not exist; `None` if nothing changes.
pub fn journal_entry(
    generation: Generation,
    before: Option<&Recordset>,
    after: Option<&Recordset>,
) -> Option<(JournalEntry, Unserved)> {
    let served = |set: &Recordset| {
        (!set.records.is_empty()).then(|| RrSet { ttl: set.ttl, records: set.records.clone() })
    };
    let subject = after.or(before)?;
    let unserved = Unserved::of(before, after);
    let before = before.and_then(served);
    let after = after.and_then(served);
    (before != after || unserved.is_change()).then(|| {
        (JournalEntry { generation, name: subject.name.clone(), kind: subject.kind, before, after }, unserved)
    })
}

/// Returns `after` as it is written in the zone's newest generation, with its source, action and status.
pub fn written(zone: &Zone, before: Option<&Recordset>, after: Recordset) -> Recordset {
    let change = match before {
        None => Action::Create,
        // It is still being created, together with the zone.
        Some(set) if is_pool_ns(zone, set) && zone.progress.propagated == Generation::NEVER => set.change,
        Some(_) => Action::Update,
    };
    let generation = zone.progress.generation;
    let (action, status) = zone.progress.of_recordset(generation, change, !after.records.is_empty());
    Recordset { generation, change, action, status, ..with_source_after_write(after) }
}

/// Returns the last state of a deleted recordset, as responses and notifications show it.
pub fn deleted(set: Recordset, now: Timestamp) -> Recordset {
    let (action, status) = match set.records.is_empty() {
        true => (Action::None, Status::Active),
        false => (Action::Delete, Status::Pending),
    };
    Recordset { action, status, version: set.version + 1, updated_at: Some(now), ..set }
}
