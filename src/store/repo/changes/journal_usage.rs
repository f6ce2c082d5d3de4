//! Counts the journal's entries by zone, and trims a zone by a number of entries.

use uuid::Uuid;

use crate::domain::ids::{ProjectId, ZoneId};
use crate::domain::zone::journal_share::Entries;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::repo::journal;
use crate::store::row::Row;
use crate::store::value::args;

/// Zones per statement, so that no read of a large journal lasts long.
const PAGE_SIZE: u32 = 1000;

/// Counts the entries of the next zones that have any, in the order of their ids. Each comes with its present owner.
pub(crate) async fn page(
    tx: &mut dyn Tx,
    after: Option<ZoneId>,
) -> Result<Vec<(Option<ProjectId>, Entries)>, StoreError> {
    let sql = "SELECT c.zone_id, c.n, (SELECT z.project_id FROM zones z WHERE z.id = c.zone_id) AS project_id \
               FROM (SELECT zone_id, count(*) AS n FROM zone_journal WHERE zone_id > $1 \
               GROUP BY zone_id ORDER BY zone_id LIMIT $2) c ORDER BY c.zone_id";
    let rows = tx.rows(sql, args![after.unwrap_or_else(|| Uuid::nil().into()), PAGE_SIZE]).await?;
    let read = |mut row: Row| {
        Ok((row.text_opt("project_id")?.map(ProjectId::new), (row.id("zone_id")?, row.number("n")?)))
    };
    rows.into_iter().map(read).collect()
}

/// [Trims](journal::trim) the changes that hold a zone's oldest `count` published entries. Returns the number of
/// entries of those changes, which is less than `count` if no published one is left.
pub(crate) async fn trim_oldest(tx: &mut dyn Tx, zone: ZoneId, count: u64) -> Result<u64, StoreError> {
    let sql = "SELECT count(*) AS n, MAX(generation) AS upto FROM zone_journal WHERE zone_id = $1 AND generation <= \
               (SELECT MAX(o.generation) FROM (SELECT j.generation FROM zone_journal j WHERE j.zone_id = $1 \
               AND j.generation <= (SELECT z.published_generation FROM zones z WHERE z.id = $1) \
               ORDER BY j.generation, j.seq LIMIT $2) o)";
    let Some(mut row) = tx.row(sql, args![zone, count]).await? else { return Ok(0) };
    let entries: u64 = row.number("n")?;
    if entries > 0 {
        let upto = row.generation("upto")?;
        // The history must not be left with a part of a change.
        for _ in 0..entries.div_ceil(journal::MAX_TRIM_ENTRIES) {
            journal::trim(tx, zone, upto).await?;
        }
    }
    Ok(entries)
}
