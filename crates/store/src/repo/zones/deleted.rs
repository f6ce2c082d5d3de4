//! Deleted zones that await their purge: finding them, and making them live again.
//!
//! Invariants:
//! - Catalog zones and the rows of unfinished imports are never returned.
//! - A zone is undeleted under the lock of its row, which [`super::empty`] also takes.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::{Page, PageRequest, Scope};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::deleted::{Contents, DeletedZone};

use super::super::list::{List, owned};
use super::NEXT_FEED_POSITION;
use super::row::{self, COLUMNS, FROM};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::zone_problems;
use crate::row::Row;
use crate::table::statement;
use crate::value::args;

/// Selects the zones that a project has created. A hidden zone has no name key.
const OF_A_PROJECT: &str = " AND z.name_key <> '' AND z.kind <> 'CATALOG' AND z.project_id IS NOT NULL";
const GET: &str = statement!("SELECT ", COLUMNS, " FROM ", FROM, " WHERE z.id = $1", OF_A_PROJECT);
/// Each new zone starts above the serial of the last deleted one, so the newest few include the highest.
const MAX_SAME_NAME_ZONES: u32 = 100;

/// Returns a zone whether or not it is deleted.
pub async fn get(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Zone>, StoreError> {
    tx.row(GET, args![id]).await?.map(row::zone).transpose()
}

/// Like [`get`], but locks the zone until the transaction ends.
pub async fn lock(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Zone>, StoreError> {
    let sql = [GET, tx.dialect().for_update()].concat();
    tx.row(sql, args![id]).await?.map(row::zone).transpose()
}

/// Returns a page of the deleted zones in `scope` whose purge has not begun, ordered by name. That order keeps a marker
/// valid after its zone is undeleted or purged.
pub async fn find(
    tx: &mut dyn Tx,
    scope: &Scope,
    name: Option<&str>,
    page: &PageRequest<()>,
) -> Result<Page<DeletedZone>, StoreError> {
    let visible = owned("z.project_id", scope);
    let mut matching = visible.clone();
    matching.push(" AND z.deleted <> '0' AND z.deleted_at IS NOT NULL AND z.recordset_count > 0");
    matching.push(OF_A_PROJECT).and_name(tx.dialect(), "z.name_key", name);
    let columns = statement!(COLUMNS, ", z.deleted_at");
    let list = List { columns, from: FROM, id: "z.id", sort: "z.name_key", former: visible.clone() };
    let (rows, total) = list.page(tx, visible, matching, page).await?;
    let read = |mut row: Row| {
        Ok::<_, StoreError>(DeletedZone { zone: row::read(&mut row)?, deleted_at: row.time("deleted_at")? })
    };
    Ok(Page { items: rows.into_iter().map(read).collect::<Result<_, _>>()?, total: Some(total) })
}

/// Measures a zone's stored recordsets.
pub async fn contents(tx: &mut dyn Tx, zone: ZoneId) -> Result<Contents, StoreError> {
    let sql = format!(
        "SELECT count(*) AS n, COALESCE(MAX(CASE WHEN NOT r.managed THEN (SELECT count(*) FROM {}) END), 0) AS largest \
         FROM recordsets r WHERE r.zone_id = $1",
        tx.dialect().each_text("r.records")
    );
    let mut row = tx.row(sql, args![zone]).await?.ok_or_else(|| StoreError::corrupt("n", "no row"))?;
    Ok(Contents { recordsets: row.number("n")?, largest_set: row.number("largest")? })
}

/// Returns the serials of the newest other zones of this name, live or deleted, in any pool.
pub async fn serials_of_same_name_zones(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<Serial>, StoreError> {
    let sql = "SELECT serial FROM zones WHERE name_key = $1 AND id <> $2 ORDER BY created_at DESC LIMIT $3";
    let rows = tx.rows(sql, args![zone.name.key(), zone.id, MAX_SAME_NAME_ZONES]).await?;
    rows.into_iter().map(|mut row| row.number("serial").map(Serial::new)).collect()
}

/// Whether any zone contains `name`, counting the deleted ones that are not purged yet.
#[cfg(feature = "testing")]
pub async fn any_contains(
    tx: &mut dyn Tx,
    name: &ordain_domain::dns::name::Name,
) -> Result<bool, StoreError> {
    let apexes = Vec::from_iter([name.clone()].into_iter().chain(name.ancestors()));
    for apex in apexes {
        if tx.row("SELECT id FROM zones WHERE name_key = $1 LIMIT 1", args![apex.key()]).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Makes a locked, deleted zone live and saves it. Other projects keep nothing in it: its recordsets go to the owner,
/// because its shares are gone, and an open transfer request is withdrawn.
///
/// # Errors
/// [`super::NAME_TAKEN`] if the pool has a zone with that name, [`StoreError::Retry`] if the zone is not deleted.
pub async fn undelete(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    let sql = "UPDATE recordsets SET project_id = $1, version = version + 1 WHERE zone_id = $2 AND project_id <> $1";
    tx.run(sql, args![zone.project_id.as_ref(), zone.id]).await?;
    let sql = "DELETE FROM zone_transfer_requests WHERE zone_id = $1 AND status = 'ACTIVE'";
    tx.run(sql, args![zone.id]).await?;
    zone_problems::clear(tx, &[zone.id]).await?;
    let sql = statement!(
        "UPDATE zones SET deleted = '0', deleted_at = NULL, attempts = 0, next_attempt_at = $1, feed_at = ",
        NEXT_FEED_POSITION,
        " WHERE id = $2 AND deleted <> '0'"
    );
    if tx.run(sql, args![now, zone.id]).await? == 0 {
        return Err(tx.stale("zone"));
    }
    super::update(tx, zone, now).await
}
