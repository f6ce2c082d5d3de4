//! Staging rows for zones that are being imported in chunks.
//!
//! Invariants: a hidden zone is marked deleted but has no deletion time and no name key. It is therefore invisible, is
//! not purged, and does not reserve its name. [`reveal`] makes it a zone atomically, and [`discard`] makes it
//! purgeable.

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;

use super::{insert, insert_query};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::table::Table;
use crate::value::args;

/// Inserts a hidden zone. Violates [`super::NAME_TAKEN`] if the pool has a zone with that name.
pub async fn hide(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    insert(tx, zone, now).await?;
    let sql = "UPDATE zones SET deleted = $1, name_key = '', name_rev = '' WHERE id = $2";
    tx.run(sql, args![zone.id.uuid().as_simple().to_string(), zone.id]).await?;
    Ok(())
}

/// Inserts a zone, replacing the hidden zone with the same id if there is one.
///
/// # Errors
/// [`super::NAME_TAKEN`] if the pool has a zone with that name, [`StoreError::Retry`] if the id belongs to a zone that
/// is not hidden.
pub async fn reveal(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let mut query = insert_query(&[zone], now)?;
    let columns = Zone::INSERTED.iter().filter(|column| **column != "id").chain(&["feed_at", "deleted"]);
    let columns: Vec<_> = columns.map(|column| format!("{column} = excluded.{column}")).collect();
    query.push(" ON CONFLICT (id) DO UPDATE SET ").push(&columns.join(", "));
    query.push(" WHERE zones.deleted <> '0' AND zones.deleted_at IS NULL");
    if tx.run(query.sql, query.args).await? == 0 {
        return Err(tx.stale("zone"));
    }
    Ok(())
}

/// Abandons a hidden zone, so that it is purged like a deleted one. Has no effect on other zones.
pub async fn discard(tx: &mut dyn Tx, id: ZoneId, now: Timestamp) -> Result<(), StoreError> {
    let sql = "UPDATE zones SET deleted_at = $1 WHERE id = $2 AND deleted <> '0' AND deleted_at IS NULL";
    tx.run(sql, args![now, id]).await?;
    Ok(())
}
