//! Reads a page of recordsets that ends at the [budget of bytes](ordain_domain::page::cut).
//!
//! The list selects the size of every recordset, but only the records of small ones. Large recordsets are read in a
//! second step, if they fit the page.

use std::collections::HashMap;
use std::sync::LazyLock;

use ordain_domain::ids::RecordsetId;
use ordain_domain::page::{self, BoundedPage, MIN_ITEM_BYTES, Page};
use ordain_domain::zone::recordset::Recordset;

use super::{locate, row};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;

/// Even the longest page selects no more than its budget with records of this size.
const SMALL_BYTES: usize = MIN_ITEM_BYTES;
const IDS_PER_STATEMENT: usize = 1024;

pub(super) static COLUMNS: LazyLock<String> = LazyLock::new(|| without_large_records(row::COLUMNS));
pub(super) static OWN_COLUMNS: LazyLock<String> = LazyLock::new(|| without_large_records(row::OWN_COLUMNS));

fn without_large_records(columns: &str) -> String {
    // Neither engine reads a long value to tell its length.
    let bytes = "octet_length(r.records)";
    let records = format!("CASE WHEN {bytes} <= {SMALL_BYTES} THEN r.records ELSE '[]' END AS records");
    format!("{bytes} AS bytes, {}", columns.replace("r.records", &records))
}

/// Turns rows of [`COLUMNS`] or [`OWN_COLUMNS`] into a page.
pub(super) async fn read(
    tx: &mut dyn Tx,
    mut rows: Vec<Row>,
    total: u64,
    decode: impl Fn(Row) -> Result<Recordset, StoreError>,
) -> Result<BoundedPage<Recordset>, StoreError> {
    let sizes: Vec<usize> = rows.iter_mut().map(|row| row.number("bytes")).collect::<Result<_, _>>()?;
    let cut = page::cut(sizes.iter().map(|bytes| MIN_ITEM_BYTES + bytes));
    rows.truncate(cut.unwrap_or(usize::MAX));
    let listed: Vec<Recordset> = rows.into_iter().map(decode).collect::<Result<_, _>>()?;

    let large: Vec<RecordsetId> =
        listed.iter().zip(sizes).filter(|(_, bytes)| *bytes > SMALL_BYTES).map(|(set, _)| set.id).collect();
    let mut whole = HashMap::with_capacity(large.len());
    for ids in large.chunks(IDS_PER_STATEMENT) {
        whole.extend(locate(tx, ids).await?.into_iter().map(|located| (located.set.id, located.set)));
    }
    let items = listed.into_iter().map(|set| whole.remove(&set.id).unwrap_or(set)).collect();
    Ok(BoundedPage { page: Page { items, total: Some(total) }, is_cut: cut.is_some() })
}
