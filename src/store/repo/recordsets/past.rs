//! A zone's recordsets as they were at a generation, whatever was changed since.
//!
//! Invariants: pages come in the order of places, each from whatever transaction: together they are that one state. No more rows
//! are read than were asked for, and no more changes are taken from the journal.

use std::collections::BTreeMap;

use super::row::Place;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::zone::Zone;
use crate::domain::zone::delta::RrSet;
use crate::domain::zone::generation::Generation;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::repo::{journal, versions};
use crate::store::row::Row;
use crate::store::sql::Query;

/// A set of records as it was.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PastSet {
    /// Owner name.
    pub name: Name,
    /// Type.
    pub kind: RecordType,
    /// TTL and records.
    pub set: RrSet,
}

/// Some sets in the order of places.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PastPage {
    /// The sets; there may be none although more are to come.
    pub sets: Vec<PastSet>,
    /// The last one that was looked at, unless it is the end.
    pub next: Option<(Name, RecordType)>,
}

/// At most `limit` sets of a zone after a place, as they were at the generation `at`; `None` if the journal no longer tells.
///
/// # Errors
/// If the database fails.
pub async fn page_at(
    tx: &mut dyn Tx,
    zone: &Zone,
    at: Generation,
    after: Option<&Place>,
    limit: u32,
) -> Result<Option<PastPage>, StoreError> {
    let most = usize::try_from(limit).unwrap_or(usize::MAX);
    let mut query = Query::new("SELECT name, kind, ttl, records FROM recordsets WHERE zone_id = ");
    query.bind(zone.id);
    if let Some(place) = after {
        query.push(" AND (name_key, kind) > (").bind(place.name_key.as_str());
        query.push(", ").bind(place.kind.as_str()).push(")");
    }
    query.push(" ORDER BY name_key, kind LIMIT ").bind(limit);
    let rows = tx.rows(query.sql, query.args).await?;
    let rows = rows.into_iter().map(present).collect::<Result<Vec<_>, _>>()?;
    let mut next = rows.last().filter(|_| rows.len() == most).map(|(_, set)| (set.name.clone(), set.kind));
    if zone.progress.generation == at {
        return Ok(Some(PastPage { sets: rows.into_iter().map(|(_, set)| set).collect(), next }));
    }
    if !versions::reach_back_to(tx, zone.id, at).await? {
        return Ok(None);
    }
    let mut sets: BTreeMap<_, _> = rows.into_iter().collect();
    let upto = next.as_ref().map(|(name, kind)| Place::of(name, *kind));
    let changed = journal::undo(tx, zone.id, at, after, upto.as_ref(), limit).await?;
    if let Some((name, kind, _)) = changed.last().filter(|_| changed.len() == most) {
        let last = Place::of(name, *kind);
        sets.retain(|place, _| *place <= last);
        next = Some((name.clone(), *kind));
    }
    for (name, kind, before) in changed {
        let place = Place::of(&name, kind);
        match before {
            Some(set) => {
                // The name is written as it is now, if there is such a set.
                let past = sets.entry(place).or_insert(PastSet { name, kind, set: set.clone() });
                past.set = set;
            }
            None => drop(sets.remove(&place)),
        }
    }
    Ok(Some(PastPage { sets: sets.into_values().collect(), next }))
}

fn present(mut row: Row) -> Result<(Place, PastSet), StoreError> {
    let (name, kind) = (row.name("name")?, row.record_type("kind")?);
    let set = RrSet { ttl: row.ttl_opt("ttl")?, records: row.json("records")? };
    Ok((Place::of(&name, kind), PastSet { name, kind, set }))
}
