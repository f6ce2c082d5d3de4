//! Reads a zone's recordsets as of an earlier generation.
//!
//! Invariants:
//! - Pages are ordered by name and type, and form one consistent state even if read in different transactions.
//! - A page reads at most `limit` recordsets and `limit` changes from the journal.

use std::collections::{BTreeMap, HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_domain::zone::delta::RrSet;
use ordain_domain::zone::generation::Generation;

use super::row::RecordsetKey;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::{journal, versions};
use crate::row::Row;
use crate::sql::Query;
use crate::value::Value;

/// An RRset as of an earlier generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PastSet {
    pub name: Name,
    pub kind: RecordType,
    pub set: RrSet,
}

/// A page of RRsets, ordered by name and type.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PastPage {
    /// May be empty even if more pages follow.
    pub sets: Vec<PastSet>,
    /// The cursor for the next page, or `None` at the end.
    pub next: Option<(Name, RecordType)>,
}

/// Returns a page of RRsets after the cursor, as of generation `at`. Returns `None` if the journal no longer reaches
/// back that far.
pub async fn page_at(
    tx: &mut dyn Tx,
    zone: &Zone,
    at: Generation,
    after: Option<&RecordsetKey>,
    limit: u32,
) -> Result<Option<PastPage>, StoreError> {
    let max_rows = usize::try_from(limit).unwrap_or(usize::MAX);
    let mut query = Query::new("SELECT name, kind, ttl, records FROM recordsets WHERE zone_id = ");
    query.bind(zone.id);
    if let Some(key) = after {
        query.push(" AND (name_key, kind) > (").bind(key.name_key.as_str());
        query.push(", ").bind(key.kind.as_str()).push(")");
    }
    query.push(" ORDER BY name_key, kind LIMIT ").bind(limit);
    let rows = tx.rows(query.sql, query.args).await?;
    let rows = rows.into_iter().map(present).collect::<Result<Vec<_>, _>>()?;
    let mut next =
        rows.last().filter(|_| rows.len() == max_rows).map(|(_, set)| (set.name.clone(), set.kind));
    if zone.progress.generation == at {
        return Ok(Some(PastPage { sets: rows.into_iter().map(|(_, set)| set).collect(), next }));
    }
    if !versions::reach_back_to(tx, zone.id, at).await? {
        return Ok(None);
    }
    let mut sets: BTreeMap<_, _> = rows.into_iter().collect();
    let upto = next.as_ref().map(|(name, kind)| RecordsetKey::of(name, *kind));
    let changed = journal::undo(tx, zone.id, at, after, upto.as_ref(), limit).await?;
    if let Some((name, kind, _)) = changed.last().filter(|_| changed.len() == max_rows) {
        let last = RecordsetKey::of(name, *kind);
        sets.retain(|key, _| *key <= last);
        next = Some((name.clone(), *kind));
    }
    for (name, kind, before) in changed {
        let key = RecordsetKey::of(&name, kind);
        match before {
            Some(set) => {
                // If the recordset still exists, keep the current spelling of its name.
                let past = sets.entry(key).or_insert(PastSet { name, kind, set: set.clone() });
                past.set = set;
            }
            None => drop(sets.remove(&key)),
        }
    }
    Ok(Some(PastPage { sets: sets.into_values().collect(), next }))
}

/// The name keys of the DS sets on a page that were managed at generation `at`.
pub async fn managed_ds_at(
    tx: &mut dyn Tx,
    zone: &Zone,
    at: Generation,
    page: &PastPage,
) -> Result<HashSet<String>, StoreError> {
    let keys = Vec::from_iter(
        page.sets.iter().filter(|past| past.kind == RecordType::DS).map(|past| past.name.key()),
    );
    if keys.is_empty() {
        return Ok(HashSet::new());
    }
    let mut current = Query::new("SELECT name_key, managed FROM ");
    current.recordsets_at(tx.dialect(), zone.id, keys.clone()).push(" WHERE kind = ").bind(RecordType::DS);
    let mut changes = Query::new(&format!(
        "SELECT lower(name) AS name_key, {} AS managed FROM zone_journal WHERE zone_id = ",
        journal::IS_MANAGED
    ));
    changes.bind(zone.id).push(" AND generation > ").bind(at).push(" AND kind = ").bind(RecordType::DS);
    changes.push(" AND lower(name) IN ").bind_set(keys.into_iter().map(Value::from).collect());
    changes.push(" ORDER BY generation DESC, seq DESC");
    // The oldest change comes last, and describes the recordset as it was at the generation.
    let mut managed = HashMap::new();
    for query in [current, changes] {
        for mut row in tx.rows(query.sql, query.args).await? {
            managed.insert(row.text("name_key")?, row.bool("managed")?);
        }
    }
    Ok(managed.into_iter().filter_map(|(key, is_managed)| is_managed.then_some(key)).collect())
}

fn present(mut row: Row) -> Result<(RecordsetKey, PastSet), StoreError> {
    let (name, kind) = (row.name("name")?, row.record_type("kind")?);
    let set = RrSet { ttl: row.ttl_opt("ttl")?, records: row.json("records")? };
    Ok((RecordsetKey::of(&name, kind), PastSet { name, kind, set }))
}
