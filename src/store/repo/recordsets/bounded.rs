//! Reads a page of recordsets in two steps, so that it ends at the [budget of bytes](crate::domain::page::cut).
//!
//! The list selects only [`SIZES`]. Whole rows are then read for the recordsets that fit.

use std::collections::HashMap;

use super::locate;
use crate::domain::ids::RecordsetId;
use crate::domain::page::{self, BoundedPage, MIN_ITEM_BYTES, Page};
use crate::domain::zone::recordset::Recordset;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::row::Row;

/// Neither engine reads a long value to tell its length.
pub(super) const SIZES: &str = "r.id, octet_length(r.records) AS bytes";
const IDS_PER_STATEMENT: usize = 1024;

/// Turns rows of [`SIZES`] into a page.
pub(super) async fn read(
    tx: &mut dyn Tx,
    rows: Vec<Row>,
    total: u64,
) -> Result<BoundedPage<Recordset>, StoreError> {
    let sizes = rows.into_iter().map(|mut row| Ok((row.id("id")?, row.number("bytes")?)));
    let mut sizes: Vec<(RecordsetId, usize)> = sizes.collect::<Result<_, StoreError>>()?;
    let cut = page::cut(sizes.iter().map(|(_, bytes)| MIN_ITEM_BYTES + bytes));
    sizes.truncate(cut.unwrap_or(usize::MAX));

    let mut found = HashMap::with_capacity(sizes.len());
    for chunk in sizes.chunks(IDS_PER_STATEMENT) {
        let ids: Vec<RecordsetId> = chunk.iter().map(|(id, _)| *id).collect();
        found.extend(locate(tx, &ids).await?.into_iter().map(|located| (located.set.id, located.set)));
    }
    let items = sizes.iter().filter_map(|(id, _)| found.remove(id)).collect();
    Ok(BoundedPage { page: Page { items, total: Some(total) }, is_cut: cut.is_some() })
}
