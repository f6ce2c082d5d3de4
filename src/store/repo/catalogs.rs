//! Catalog zones and their members.
//!
//! A catalog is an ordinary zone whose recordsets the service writes, so that it is published, journaled and transferred
//! like any other.
//!
//! Invariants:
//! - A pool has at most one catalog.
//! - A catalog is locked after the member zones, and its members change only under its lock.

use std::collections::HashMap;

use super::recordsets::{self, Place};
use super::{journal, zones};
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::{PoolId, ZoneId};
use crate::domain::pool::catalog;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::delta::{JournalEntry, RrSet};
use crate::domain::zone::recordset::Recordset;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::sql::Query;
use crate::store::value::{Value, args};

const PAGE_SIZE: u32 = 2000;

/// A zone, with its name if it should be a member.
pub(crate) type Membership = (ZoneId, Option<Name>);

/// Returns the id and name of a pool's catalog.
pub(crate) async fn of_pool(tx: &mut dyn Tx, pool: PoolId) -> Result<Option<(ZoneId, Name)>, StoreError> {
    let sql = "SELECT id, name FROM zones WHERE pool_id = $1 AND kind = 'CATALOG' AND deleted = '0'";
    tx.row(sql, args![pool]).await?.map(|mut row| Ok((row.id("id")?, row.name("name")?))).transpose()
}

/// Adds and removes members, whose zones the caller has locked. Returns true if the catalog changed.
pub(crate) async fn set_members(
    tx: &mut dyn Tx,
    (id, name): (ZoneId, &Name),
    wanted: &[Membership],
    now: Timestamp,
) -> Result<bool, StoreError> {
    let mut keys = Vec::with_capacity(wanted.len());
    for (zone, _) in wanted {
        keys.push(member_name(name, *zone)?.key());
    }
    // Most zones are members already, which needs no lock. A removal always takes it, to wait for `reconcile`.
    if wanted.iter().all(|(_, name)| name.is_some()) && members(tx, id, &keys).await?.len() == wanted.len() {
        return Ok(false);
    }
    let Some(catalog) = zones::lock(tx, id).await? else { return Ok(false) };
    let stored = members(tx, id, &keys).await?;
    apply(tx, catalog, stored, wanted, now).await
}

/// Takes a zone out of its pool's catalog, if there is one.
pub(crate) async fn remove_member(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let Some((id, name)) = of_pool(tx, zone.pool_id).await? else { return Ok(()) };
    set_members(tx, (id, &name), &[(zone.id, None)], now).await.map(drop)
}

/// Makes the members of a pool's catalog equal to its zones. Returns true if the catalog changed.
pub(crate) async fn reconcile(tx: &mut dyn Tx, pool: PoolId, now: Timestamp) -> Result<bool, StoreError> {
    let Some((id, _)) = of_pool(tx, pool).await? else { return Ok(false) };
    let Some(catalog) = zones::lock(tx, id).await? else { return Ok(false) };
    let (mut stored, mut after) = (Vec::new(), None);
    loop {
        let page = recordsets::page_after(tx, &catalog, after.as_ref(), PAGE_SIZE).await?;
        let Some(last) = page.last() else { break };
        after = Some(Place::of(&last.name, last.kind));
        stored.extend(page.into_iter().filter(|set| set.kind == RecordType::Ptr));
    }
    let wanted = eligible(tx, pool).await?;
    apply(tx, catalog, stored, &wanted, now).await
}

/// Builds the recordsets for all members of a new catalog.
pub(crate) async fn first_members(
    tx: &mut dyn Tx,
    catalog: &Zone,
    now: Timestamp,
) -> Result<Vec<Recordset>, StoreError> {
    let zones = eligible(tx, catalog.pool_id).await?.into_iter();
    zones.filter_map(|(id, name)| Some(member(catalog, id, &name?, now))).collect()
}

/// The zones of a pool for which [`catalog::is_member`] holds.
async fn eligible(tx: &mut dyn Tx, pool: PoolId) -> Result<Vec<Membership>, StoreError> {
    let sql = "SELECT id, name FROM zones WHERE pool_id = $1 AND deleted = '0' AND action <> 'DELETE' \
               AND (kind = 'PRIMARY' OR (kind = 'SECONDARY' AND transferred_at IS NOT NULL))";
    let rows = tx.rows(sql, args![pool]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, Some(row.name("name")?)))).collect()
}

async fn members(tx: &mut dyn Tx, catalog: ZoneId, keys: &[String]) -> Result<Vec<Recordset>, StoreError> {
    let mut query =
        Query::new(&format!("SELECT {} FROM {} AND r.zone_id = ", recordsets::COLUMNS, recordsets::FROM));
    query.bind(catalog).push(" AND r.name_key IN ");
    query.bind_set(keys.iter().map(|key| Value::from(key.as_str())).collect());
    tx.rows(query.sql, query.args).await?.into_iter().map(recordsets::read).collect()
}

/// Adds the wanted members that are not among `stored`, and removes those of `stored` that are not wanted.
async fn apply(
    tx: &mut dyn Tx,
    mut catalog: Zone,
    stored: Vec<Recordset>,
    wanted: &[Membership],
    now: Timestamp,
) -> Result<bool, StoreError> {
    catalog.progress = catalog.progress.changed();
    let mut surplus: HashMap<String, Recordset> =
        stored.into_iter().map(|set| (set.name.key(), set)).collect();
    let mut new = Vec::new();
    for (id, name) in wanted.iter().filter_map(|(id, name)| Some((*id, name.as_ref()?))) {
        let set = member(&catalog, id, name, now)?;
        if surplus.remove(&set.name.key()).is_none() {
            new.push(set);
        }
    }
    if new.is_empty() && surplus.is_empty() {
        return Ok(false);
    }
    let entry = |set: &Recordset, is_new: bool| {
        let content = Some(RrSet { ttl: None, records: set.records.clone() });
        let (before, after) = if is_new { (None, content) } else { (content, None) };
        let generation = catalog.progress.generation;
        JournalEntry { generation, name: set.name.clone(), kind: set.kind, before, after }
    };
    let removed = surplus.values().map(|set| entry(set, false));
    let entries: Vec<_> = removed.chain(new.iter().map(|set| entry(set, true))).collect();
    for set in surplus.values() {
        recordsets::delete_deferred(tx, set).await?;
    }
    recordsets::insert_many(tx, &new).await?;
    journal::append(tx, catalog.id, &entries, now).await?;
    catalog.recordset_count =
        (catalog.recordset_count + new.len() as u64).saturating_sub(surplus.len() as u64);
    zones::advance(tx, &mut catalog, now).await?;
    Ok(true)
}

fn member(catalog: &Zone, id: ZoneId, name: &Name, now: Timestamp) -> Result<Recordset, StoreError> {
    let generation = catalog.progress.generation;
    let set = recordsets::generated(catalog, RecordType::Ptr, vec![name.to_string()], generation, now);
    Ok(Recordset { name: member_name(&catalog.name, id)?, ..set })
}

fn member_name(catalog: &Name, zone: ZoneId) -> Result<Name, StoreError> {
    catalog::member_name(catalog, zone).map_err(|error| StoreError::corrupt("name", &error))
}
