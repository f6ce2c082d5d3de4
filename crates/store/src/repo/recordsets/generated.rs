//! The SOA and NS recordsets that the service generates at a zone's apex.
//!
//! Invariants: they are managed, use the zone's TTL, and keep the same row for the lifetime of the zone.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::RecordsetId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Status};

use super::{add, update, update_records};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// The result of writing a generated recordset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Generated {
    /// The journal entry for the change.
    pub line: JournalEntry,
    /// The recordset did not exist before.
    pub is_new: bool,
    /// The number of replaced user records, which no longer count against the quota.
    pub released: u64,
}

/// Builds a new apex recordset (SOA or NS) for the given generation.
#[must_use]
pub fn generated(
    zone: &Zone,
    kind: RecordType,
    records: Vec<String>,
    generation: Generation,
    now: Timestamp,
) -> Recordset {
    let set = Recordset::managed(zone, zone.name.clone(), kind, now);
    Recordset { records, generation, action: Action::Create, status: Status::Pending, ..set }
}

/// Sets the apex SOA or NS recordset to `records` in the given generation, replacing any user-written one. The caller
/// has locked the zone and read the existing recordset, `old`. Returns `None` if the recordset is unchanged.
pub async fn set_generated_over(
    tx: &mut dyn Tx,
    zone: &Zone,
    old: Option<Recordset>,
    kind: RecordType,
    records: Vec<String>,
    generation: Generation,
    now: Timestamp,
) -> Result<Option<Generated>, StoreError> {
    let mut unsaved = Vec::new();
    let made = replace_generated(tx, zone, old, (kind, records), generation, now, &mut unsaved).await?;
    update_records(tx, &unsaved, now).await?;
    Ok(made)
}

/// Like [`set_generated_over`]. If only the records of a generated recordset change, it is added to `unsaved`, so that
/// the caller can pass those of many zones to [`update_records`].
pub(in crate::repo) async fn replace_generated(
    tx: &mut dyn Tx,
    zone: &Zone,
    old: Option<Recordset>,
    (kind, records): (RecordType, Vec<String>),
    generation: Generation,
    now: Timestamp,
    unsaved: &mut Vec<Recordset>,
) -> Result<Option<Generated>, StoreError> {
    let after = Some(RrSet { ttl: None, records: records.clone() });
    let line = |before| JournalEntry { generation, name: zone.name.clone(), kind, before, after };
    let Some(mut set) = old else {
        add(tx, &[&generated(zone, kind, records, generation, now)]).await?;
        return Ok(Some(Generated { line: line(None), is_new: true, released: 0 }));
    };
    let was_generated = set.managed && set.ttl.is_none();
    if was_generated && set.records == records {
        return Ok(None);
    }
    let before = RrSet { ttl: set.ttl.take(), records: std::mem::replace(&mut set.records, records) };
    let released = if set.managed { 0 } else { before.records.len() as u64 };
    set.managed = true;
    set.generation = generation;
    if zone.progress.propagated != Generation::NEVER {
        set.change = Action::Update;
    }
    if was_generated {
        unsaved.push(set);
    } else {
        update(tx, &mut set, now).await?;
    }
    // An empty recordset did not exist in DNS.
    let before = (!before.records.is_empty()).then_some(before);
    Ok(Some(Generated { line: line(before), is_new: false, released }))
}

/// Moves a recordset to another generation. Its version stays, because nothing that a client can edit changes.
pub async fn set_generation(
    tx: &mut dyn Tx,
    id: RecordsetId,
    generation: Generation,
) -> Result<(), StoreError> {
    tx.defer("UPDATE recordsets SET generation = $1 WHERE id = $2", args![generation, id]).await
}
