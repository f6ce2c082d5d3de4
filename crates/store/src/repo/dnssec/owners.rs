//! The published signatures of zones by owner name, and their changes by generation.
//!
//! Invariant: the rows are those of the zone's published version. They change in the transaction that publishes.

use std::collections::BTreeSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::owner::Owner;
use ordain_domain::dnssec::signer::Change;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::{Query, insert_into, statement_chunks};
use crate::value::{Value, args};

const SELECT: &str = "SELECT place, name, has_data, sets FROM dnssec_owners WHERE zone_id = ";
const COLUMNS: [&str; 7] = ["zone_id", "place", "name", "has_data", "linked", "expires_at", "sets"];
const JOURNAL_COLUMNS: [&str; 5] = ["zone_id", "generation", "name", "before_sets", "after_sets"];
/// Keys or queries per round trip.
pub(super) const LOOKUP_BATCH: usize = 512;
const BULK_INSERT_ROWS: usize = 4096;
/// Fewer rows are inserted with deferred statements, which need no round trip of their own.
const MIN_BULK_ROWS: usize = 64;

/// An owner with its position in canonical order.
pub(crate) type Placed = (String, Owner);

fn select(zone: ZoneId) -> Query {
    let mut query = Query::new(SELECT);
    query.bind(zone);
    query
}

fn owner(row: &mut Row, name: Name, has_data: bool, column: &str) -> Result<Owner, StoreError> {
    let sets = Owner::decode_sets(&row.bytes(column)?);
    Ok(Owner { name, has_data, sets: sets.ok_or_else(|| StoreError::corrupt(column, "is cut short"))? })
}

pub(in crate::repo) fn read(mut row: Row) -> Result<Placed, StoreError> {
    let (place, name, has_data) = (row.text("place")?, row.name("name")?, row.bool("has_data")?);
    Ok((place, owner(&mut row, name, has_data, "sets")?))
}

async fn read_all(tx: &mut dyn Tx, queries: Vec<Query>) -> Result<Vec<Placed>, StoreError> {
    let (mut queries, mut found) = (queries.into_iter().peekable(), Vec::new());
    while queries.peek().is_some() {
        let batch = queries.by_ref().take(LOOKUP_BATCH).map(|query| (query.sql.into(), query.args)).collect();
        for row in tx.query_all(batch).await?.into_iter().flatten() {
            found.push(read(row)?);
        }
    }
    Ok(found)
}

/// The owners at `places`, and below each name in `witnesses` the given number of owners that have data.
pub async fn around(
    tx: &mut dyn Tx,
    zone: ZoneId,
    places: &[String],
    witnesses: &[(&str, usize)],
) -> Result<Vec<Placed>, StoreError> {
    let at = places.chunks(LOOKUP_BATCH).map(|places| {
        let mut query = select(zone);
        query.push(" AND place IN ").bind_set(places.iter().map(|place| place.as_str().into()).collect());
        query
    });
    let below = witnesses.iter().map(|(place, count)| {
        let mut query = select(zone);
        query.and_starts("place", place).push(" AND has_data ORDER BY place LIMIT ").bind(*count);
        query
    });
    read_all(tx, at.chain(below).collect()).await
}

/// The member of the chain before each place, and the last one, which precedes the first.
pub async fn predecessors(
    tx: &mut dyn Tx,
    zone: ZoneId,
    places: &[String],
) -> Result<Vec<Placed>, StoreError> {
    let before = |place: Option<&String>| {
        let mut query = select(zone);
        query.push(" AND linked = ").bind(true);
        if let Some(place) = place {
            query.push(" AND place < ").bind(place.as_str());
        }
        query.push(" ORDER BY linked DESC, place DESC LIMIT 1");
        query
    };
    let last = (!places.is_empty()).then_some(None);
    read_all(tx, places.iter().map(Some).chain(last).map(before).collect()).await
}

/// Up to `limit` owners after a place, in canonical order.
pub(crate) async fn page(
    tx: &mut dyn Tx,
    zone: ZoneId,
    after: Option<&str>,
    limit: u32,
) -> Result<Vec<Placed>, StoreError> {
    let mut query = select(zone);
    if let Some(after) = after {
        query.push(" AND place > ").bind(after);
    }
    query.push(" ORDER BY place LIMIT ").bind(limit);
    read_all(tx, vec![query]).await
}

async fn names(tx: &mut dyn Tx, query: Query) -> Result<Vec<Name>, StoreError> {
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.name("name")).collect()
}

/// The names at and below a place that have data.
pub async fn names_within(tx: &mut dyn Tx, zone: ZoneId, place: &str) -> Result<Vec<Name>, StoreError> {
    let mut query = Query::new("SELECT name FROM dnssec_owners WHERE has_data AND zone_id = ");
    query.bind(zone).and_starts("place", place);
    names(tx, query).await
}

/// Up to `limit` names with a signature that expires before `before`, earliest first.
pub async fn expiring(
    tx: &mut dyn Tx,
    zone: ZoneId,
    before: Timestamp,
    limit: u32,
) -> Result<Vec<Name>, StoreError> {
    let sql =
        "SELECT name FROM dnssec_owners WHERE zone_id = $1 AND expires_at < $2 ORDER BY expires_at LIMIT $3";
    names(tx, Query { sql: sql.to_owned(), args: args![zone, before, limit] }).await
}

/// When the zone's first signature expires.
pub async fn expiry(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<Timestamp>, StoreError> {
    let sql = "SELECT expires_at FROM dnssec_owners WHERE zone_id = $1 AND expires_at IS NOT NULL \
               ORDER BY expires_at LIMIT 1";
    tx.row(sql, args![zone]).await?.map(|mut row| row.time("expires_at")).transpose()
}

/// The latest time at which the first signature of an owner expires.
pub async fn latest_expiry(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<Timestamp>, StoreError> {
    let sql = "SELECT expires_at FROM dnssec_owners WHERE zone_id = $1 AND expires_at IS NOT NULL \
               ORDER BY expires_at DESC LIMIT 1";
    tx.row(sql, args![zone]).await?.map(|mut row| row.time("expires_at")).transpose()
}

/// Replaces all owners of a zone, and deletes its journal of them.
pub async fn replace(tx: &mut dyn Tx, zone: ZoneId, changes: &[Change]) -> Result<(), StoreError> {
    tx.defer("DELETE FROM dnssec_owners WHERE zone_id = $1", args![zone]).await?;
    tx.defer("DELETE FROM dnssec_journal WHERE zone_id = $1", args![zone]).await?;
    add(tx, zone, changes).await
}

/// Applies the changes of one generation, and journals them.
pub async fn apply(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
    changes: &[Change],
) -> Result<(), StoreError> {
    let old: Vec<&str> =
        changes.iter().filter(|one| one.before.is_some()).map(|one| one.position.as_str()).collect();
    for places in statement_chunks(&old, LOOKUP_BATCH) {
        let mut query = Query::new("DELETE FROM dnssec_owners WHERE zone_id = ");
        query.bind(zone).push(" AND place IN ").bind_list(places.iter().copied());
        tx.defer(query.sql, query.args).await?;
    }
    add(tx, zone, changes).await?;
    let sets =
        |owner: &Option<Owner>| Value::Bytes(owner.as_ref().map(Owner::encode_sets).unwrap_or_default());
    let entry = |Change { before, after, .. }: &Change| {
        let name = &before.as_ref().or(after.as_ref())?.name;
        Some(args![zone, generation, name.key(), sets(before), sets(after)])
    };
    insert(tx, "dnssec_journal", &JOURNAL_COLUMNS, changes, entry).await
}

async fn add(tx: &mut dyn Tx, zone: ZoneId, changes: &[Change]) -> Result<(), StoreError> {
    let row = |Change { position, after, .. }: &Change| {
        let (owner, place) = (after.as_ref()?, position.as_str());
        let sets = Value::Bytes(owner.encode_sets());
        Some(args![zone, place, owner.name.key(), owner.has_data, owner.is_linked(), owner.expiry(), sets])
    };
    insert(tx, "dnssec_owners", &COLUMNS, changes, row).await
}

async fn insert(
    tx: &mut dyn Tx,
    table: &'static str,
    columns: &'static [&'static str],
    changes: &[Change],
    row: impl Fn(&Change) -> Option<Vec<Value>> + Send + Sync,
) -> Result<(), StoreError> {
    for changes in changes.chunks(BULK_INSERT_ROWS) {
        let rows: Vec<_> = changes.iter().filter_map(&row).collect();
        match rows.len() {
            0 => {}
            1..MIN_BULK_ROWS => {
                tx.insert_later(insert_into(table, columns).into(), rows).await?;
            }
            _ => tx.insert_all(table, columns, rows).await?,
        }
    }
    Ok(())
}

/// The served RRsets that one change affects.
pub(in crate::repo) fn entries(mut row: Row) -> Result<Vec<JournalEntry>, StoreError> {
    let (generation, name) = (row.generation("generation")?, row.name("name")?);
    let mut served = |column| {
        let owner = owner(&mut row, name.clone(), false, column)?;
        let sets = owner.served().map(|(kind, ttl, records)| (kind, RrSet { ttl: Some(ttl), records }));
        Ok::<Vec<_>, StoreError>(sets.collect())
    };
    let (before, after) = (served("before_sets")?, served("after_sets")?);
    let entry = |kind| {
        let [before, after] = [&before, &after]
            .map(|sets| sets.iter().find(|(other, _)| *other == kind).map(|(_, set)| set.clone()));
        (before != after).then(|| JournalEntry { generation, name: name.clone(), kind, before, after })
    };
    let kinds: BTreeSet<_> = before.iter().chain(&after).map(|(kind, _)| *kind).collect();
    Ok(kinds.into_iter().filter_map(entry).collect())
}
