//! Catalog zones and their members.
//!
//! A catalog is an ordinary zone whose recordsets the service writes, so that it is published, journaled and transferred
//! like any other.
//!
//! Invariants:
//! - A pool has at most one catalog.
//! - A catalog is locked after the member zones, and its members change only under its lock.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::catalog;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::recordsets::{self, RecordsetKey};
use crate::value::args;

const PAGE_SIZE: u32 = 2000;

/// A zone, with its name if it should be a member.
pub type Membership = (ZoneId, Option<Name>);

/// Returns the id and name of a pool's catalog.
pub async fn of_pool(tx: &mut dyn Tx, pool: PoolId) -> Result<Option<(ZoneId, Name)>, StoreError> {
    let sql = "SELECT id, name FROM zones WHERE pool_id = $1 AND kind = 'CATALOG' AND deleted = '0'";
    tx.row(sql, args![pool]).await?.map(|mut row| Ok((row.id("id")?, row.name("name")?))).transpose()
}

/// The member recordsets that a catalog has for these zones.
pub async fn members_among(
    tx: &mut dyn Tx,
    (id, name): (ZoneId, &Name),
    zones: &[Membership],
) -> Result<Vec<Recordset>, StoreError> {
    let keys = zones.iter().map(|(zone, _)| Ok(member_name(name, *zone)?.key()));
    let query = recordsets::select_at(tx.dialect(), id, keys.collect::<Result<Vec<_>, StoreError>>()?);
    tx.rows(query.sql, query.args).await?.into_iter().map(recordsets::read).collect()
}

/// All member recordsets of a catalog.
pub async fn all_members(tx: &mut dyn Tx, catalog: &Zone) -> Result<Vec<Recordset>, StoreError> {
    let mut stored = Vec::new();
    let mut after = None;
    loop {
        let page = recordsets::page_after(tx, catalog, after.as_ref(), PAGE_SIZE).await?;
        let Some(last) = page.last() else { return Ok(stored) };
        after = Some(RecordsetKey::of(&last.name, last.kind));
        stored.extend(page.into_iter().filter(|set| set.kind == RecordType::Ptr));
    }
}

/// Builds the recordsets for all members of a new catalog.
pub async fn first_members(
    tx: &mut dyn Tx,
    catalog: &Zone,
    now: Timestamp,
) -> Result<Vec<Recordset>, StoreError> {
    let zones = eligible(tx, catalog.pool_id).await?.into_iter();
    zones.filter_map(|(id, name)| Some(member(catalog, id, &name?, now))).collect()
}

/// The zones of a pool for which [`catalog::is_member`] holds.
pub async fn eligible(tx: &mut dyn Tx, pool: PoolId) -> Result<Vec<Membership>, StoreError> {
    let sql = "SELECT id, name FROM zones WHERE pool_id = $1 AND deleted = '0' AND action <> 'DELETE' \
               AND (kind = 'PRIMARY' OR (kind = 'SECONDARY' AND transferred_at IS NOT NULL))";
    let rows = tx.rows(sql, args![pool]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, Some(row.name("name")?)))).collect()
}

fn member(catalog: &Zone, id: ZoneId, name: &Name, now: Timestamp) -> Result<Recordset, StoreError> {
    let generation = catalog.progress.generation;
    let set = recordsets::generated(catalog, RecordType::Ptr, vec![name.to_string()], generation, now);
    Ok(Recordset { name: member_name(&catalog.name, id)?, ..set })
}

pub fn member_name(catalog: &Name, zone: ZoneId) -> Result<Name, StoreError> {
    catalog::member_name(catalog, zone).map_err(|error| StoreError::corrupt("name", &error))
}
