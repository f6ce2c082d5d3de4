//! Measures the journal by zone, and trims a zone by an amount.

use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::journal_share::{Excess, Usage, ZoneUsage};
use uuid::Uuid;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::journal::{self, ENTRY_BYTES};
use crate::row::Row;
use crate::value::args;

/// Zones per statement, so that no read of a large journal lasts long.
const PAGE_SIZE: u32 = 1000;

/// The columns for [`usage`] and the oldest generation, over a group of entries.
fn totals() -> String {
    format!(
        "count(*) AS entries, CAST(COALESCE(SUM(({ENTRY_BYTES} + 1023) / 1024), 0) AS BIGINT) AS kib, \
         COALESCE(MIN(generation), 0) AS oldest"
    )
}

fn usage(row: &mut Row) -> Result<Usage, StoreError> {
    Ok(Usage { entries: row.number("entries")?, kib: row.number("kib")? })
}

/// Measures the next zones that have entries, in the order of their ids. Each comes with its present owner.
pub async fn page(
    tx: &mut dyn Tx,
    after: Option<ZoneId>,
) -> Result<Vec<(Option<ProjectId>, ZoneUsage)>, StoreError> {
    let sql = format!(
        "SELECT c.zone_id, c.entries, c.kib, c.oldest, \
         (SELECT z.project_id FROM zones z WHERE z.id = c.zone_id) AS project_id \
         FROM (SELECT zone_id, {} FROM zone_journal WHERE zone_id > $1 \
         GROUP BY zone_id ORDER BY zone_id LIMIT $2) c ORDER BY c.zone_id",
        totals()
    );
    let rows = tx.rows(sql, args![after.unwrap_or_else(|| Uuid::nil().into()), PAGE_SIZE]).await?;
    let read = |mut row: Row| {
        let (zone, oldest) = (row.id("zone_id")?, row.generation("oldest")?);
        let held = ZoneUsage { zone, oldest, usage: usage(&mut row)? };
        Ok((row.text_opt("project_id")?.map(ProjectId::new), held))
    };
    rows.into_iter().map(read).collect()
}

/// [Trims](journal::trim) a zone's oldest published changes, until they make up the `excess` or the `batch`. Returns
/// what it has removed, and the generation that is then the oldest.
///
/// Returns `None` if no published change is left, or if another trim has been at the zone since it was measured. So
/// two trims do not both remove the same excess.
pub async fn trim_oldest(
    tx: &mut dyn Tx,
    excess: &Excess,
    batch: Usage,
) -> Result<Option<(Usage, Generation)>, StoreError> {
    let sql = format!(
        "SELECT generation, CAST({ENTRY_BYTES} AS BIGINT) AS bytes FROM zone_journal WHERE zone_id = $1 \
         AND generation <= (SELECT z.published_generation FROM zones z WHERE z.id = $1) \
         ORDER BY generation, seq LIMIT $2"
    );
    let (mut sum, mut upto) = (Usage::default(), None);
    for mut row in tx.rows(sql, args![excess.zone, excess.max_entries().min(batch.entries)]).await? {
        sum += Usage::of_entry(row.number("bytes")?);
        upto = Some(row.generation("generation")?);
        if excess.left_after(sum) == 0 || sum.kib >= batch.kib {
            break;
        }
    }
    let Some(upto) = upto else { return Ok(None) };
    let sql = format!(
        "SELECT {}, (SELECT COALESCE(MIN(j.generation), 0) FROM zone_journal j WHERE j.zone_id = $1 \
         AND j.generation > $2) AS following FROM zone_journal WHERE zone_id = $1 AND generation <= $2",
        totals()
    );
    let Some(mut row) = tx.row(sql, args![excess.zone, upto]).await? else { return Ok(None) };
    let removed = usage(&mut row)?;
    if removed.entries == 0 || row.generation("oldest")? != excess.oldest {
        return Ok(None);
    }
    // The history must not be left with a part of a change.
    for _ in 0..removed.entries.div_ceil(journal::MAX_TRIM_ENTRIES) {
        journal::trim(tx, excess.zone, upto).await?;
    }
    Ok(Some((removed, row.generation("following")?)))
}
