//! Blacklist patterns that zone names must not match.

use ordain_domain::ids::BlacklistId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::tenancy::blacklist_entry::Blacklist;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::BoundQuery;
use crate::repo::list::{List, everything};
use crate::row::Row;
use crate::table::{self, columns};
use crate::value::args;

columns! {
    Blacklist in "blacklists" as "b", versioned "blacklist";
    fixed { version, created_at }
    mutable { pattern, description }
    selected { updated_at }
}

/// The unique constraint on the pattern.
pub const TAKEN: &str = "blacklists_pattern";

/// Builds the query for all patterns, sorted.
pub(crate) fn patterns_query() -> BoundQuery {
    ("SELECT pattern FROM blacklists ORDER BY pattern".into(), args![])
}

/// Decodes the result of [`patterns_query`].
pub(crate) fn read_patterns(rows: Vec<Row>) -> Result<Vec<String>, StoreError> {
    rows.into_iter().map(|mut row| row.text("pattern")).collect()
}

/// Inserts an entry. Violates [`TAKEN`] if the pattern already exists.
pub async fn insert(tx: &mut dyn Tx, entry: &Blacklist) -> Result<(), StoreError> {
    table::insert(tx, entry).await
}

pub async fn get(tx: &mut dyn Tx, id: BlacklistId) -> Result<Option<Blacklist>, StoreError> {
    table::get(tx, id.into()).await
}

/// Returns a page of entries. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    pattern: Option<&str>,
    page: &PageRequest<NamedSortKey>,
) -> Result<Page<Blacklist>, StoreError> {
    let dialect = tx.dialect();
    let list = List::named::<Blacklist>(page.sort_key, "b.pattern");
    list.items(tx, everything(), page, |query| query.and_caseless(dialect, "b.pattern", pattern)).await
}

/// Saves an entry, incrementing its version and setting `updated_at` to `now`.
///
/// # Errors
/// [`TAKEN`] if another entry has the pattern, [`StoreError::Retry`] if the row changed since it was read.
pub async fn update(tx: &mut dyn Tx, entry: &mut Blacklist, now: Timestamp) -> Result<(), StoreError> {
    table::update(tx, entry, now).await
}

/// Deletes an entry and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: BlacklistId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM blacklists WHERE id = $1", args![id]).await? > 0)
}
