//! Pagination, sorting and filtering of list requests.
//!
//! Invariants: ties are broken by id, so the order is total and keyset pagination neither skips nor repeats rows.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// A page ends with the item that reaches this size, whatever its `limit`.
const PAGE_BYTES: usize = 4 << 20;
/// What a recordset takes in a response apart from its records, at the least.
pub const MIN_ITEM_BYTES: usize = 512;
/// More recordsets than this never fit a page.
pub const MAX_ITEMS: u64 = (PAGE_BYTES / MIN_ITEM_BYTES) as u64;
/// A page of at most this many items is not cut, because the limits on one item bound it.
pub const FEW_ITEMS: u64 = 32;
/// A page with more bytes of records than this is large, however few its items are.
const MAX_SMALL_BYTES: usize = 256 << 10;

/// Whether a page with records of these sizes is large.
pub fn is_large(sizes: impl IntoIterator<Item = usize>) -> bool {
    sizes.into_iter().sum::<usize>() > MAX_SMALL_BYTES
}

/// The number of items with which a page reaches its budget of bytes, or `None` if it does not reach it.
pub fn cut(sizes: impl IntoIterator<Item = usize>) -> Option<usize> {
    let mut bytes = 0;
    let last = sizes.into_iter().position(|size| {
        bytes += size;
        bytes >= PAGE_BYTES
    });
    last.map(|last| last + 1)
}

/// A request for one page of a list. `K` enumerates the sortable columns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PageRequest<K> {
    /// Maximum number of items.
    pub limit: u64,
    /// The page starts after the item with this id.
    pub marker: Option<Uuid>,
    /// The primary sort column.
    pub sort_key: K,
    /// Applies to both the sort column and the id.
    pub direction: Direction,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Direction {
    #[default]
    Ascending,
    Descending,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    /// The total number of matches, if requested.
    pub total: Option<u64>,
}

/// A page that may have ended at its budget of bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoundedPage<T> {
    pub page: Page<T>,
    /// More items may follow, although the page has fewer than its `limit`.
    pub is_cut: bool,
}

impl<T> From<Page<T>> for BoundedPage<T> {
    fn from(page: Page<T>) -> Self {
        Self { page, is_cut: false }
    }
}

/// The projects whose rows a list includes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scope {
    AllProjects,
    /// A single project. A caller without a project (`None`) sees only unowned rows.
    Project(Option<super::ids::ProjectId>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ZoneSortKey {
    CreatedAt,
    Id,
    /// Rows that were never updated sort first.
    UpdatedAt,
    Name,
    TenantId,
    Serial,
    Ttl,
    Status,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordsetSortKey {
    CreatedAt,
    Id,
    /// Rows that were never updated sort first.
    UpdatedAt,
    ZoneId,
    TenantId,
    Name,
    Type,
    /// Recordsets that inherit the zone's TTL sort first.
    Ttl,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServiceSortKey {
    CreatedAt,
    Id,
    UpdatedAt,
    Hostname,
    ServiceName,
    Status,
}

/// Sort keys for TLDs, TSIG keys, pools and blacklists. For blacklists, `Name` is the pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NamedSortKey {
    CreatedAt,
    Id,
    /// Rows that were never updated sort first.
    UpdatedAt,
    Name,
}

/// Sort keys for shares, transfers, imports and exports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlainSortKey {
    CreatedAt,
    Id,
    /// Rows that were never updated sort first.
    UpdatedAt,
}

/// Zone list filters. Strings must match the whole column; `*` is a wildcard. `kind` and `status` must be in upper
/// case, and the others ignore case.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneFilter {
    pub name: Option<String>,
    /// PRIMARY, SECONDARY or CATALOG.
    pub kind: Option<String>,
    pub email: Option<String>,
    pub status: Option<String>,
    pub description: Option<String>,
    /// Default TTL in decimal.
    pub ttl: Option<String>,
    /// Excludes catalog zones.
    pub hide_catalogs: bool,
}

/// Recordset list filters. Strings must match the whole column; `*` is a wildcard. `kind` and `status` must be in upper
/// case, and the others ignore case.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordsetFilter {
    pub name: Option<String>,
    pub kind: Option<String>,
    /// TTL in decimal.
    pub ttl: Option<String>,
    /// Must match at least one record.
    pub data: Option<String>,
    /// The status derived from the zone's generations.
    pub status: Option<String>,
    pub description: Option<String>,
    /// Only recordsets of this zone (`/v2/recordsets?zone_id=`).
    pub zone_id: Option<super::ids::ZoneId>,
}

/// Service status list filters. Strings must match the whole column; `*` is a wildcard.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceFilter {
    pub hostname: Option<String>,
    pub service_name: Option<String>,
    /// UP, DOWN, WARNING or STOPPED.
    pub status: Option<String>,
}

/// Import and export list filters. Strings must match the whole column; `*` is a wildcard.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskFilter {
    pub status: Option<String>,
    pub message: Option<String>,
    /// Only tasks for this zone.
    pub zone_id: Option<super::ids::ZoneId>,
}

impl TaskFilter {
    /// A filter that matches no task.
    #[must_use]
    pub fn nothing() -> Self {
        Self { zone_id: Some(Uuid::nil().into()), ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_ends_with_the_item_that_reaches_the_budget() {
        for (sizes, expected) in [
            (vec![], None),
            (vec![PAGE_BYTES - 2, 1], None),
            (vec![PAGE_BYTES - 1, 1, 1], Some(2)),
            (vec![2 * PAGE_BYTES, 1], Some(1)),
            (vec![MIN_ITEM_BYTES; 10_000], usize::try_from(MAX_ITEMS).ok()),
        ] {
            assert_eq!(cut(sizes), expected);
        }
    }

    #[test]
    fn bytes_and_not_items_make_a_page_large() {
        for (sizes, expected) in [(vec![16; 1000], false), (vec![65_000; 4], false), (vec![65_000; 5], true)]
        {
            assert_eq!(is_large(sizes), expected);
        }
    }
}
