//! Keyset pagination.
//!
//! Invariants:
//! - Rows are ordered by the sort expression and then by id, which is a total order.
//! - Sort expressions are never NULL, so key comparisons skip no rows.
//! - A page starts after the marker's position even if the marker no longer matches the filters.

use uuid::Uuid;

use crate::domain::page::{Direction, PageRequest};
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::row::Row;
use crate::store::sql::Query;

/// The SQL fragments of a paginated query.
#[derive(Debug, Clone, Copy)]
pub(super) struct List {
    pub(super) columns: &'static str,
    pub(super) from: &'static str,
    pub(super) id: &'static str,
    /// The leading sort expression, never NULL.
    pub(super) sort: &'static str,
}

impl List {
    /// Returns the rows of a page and the total number of matches. `scope` is a WHERE clause that selects the rows
    /// visible to the caller, and `filter` appends the caller's conditions.
    pub(super) async fn page<K>(
        self,
        tx: &mut dyn Tx,
        scope: Query,
        page: &PageRequest<K>,
        filter: impl FnOnce(&mut Query),
    ) -> Result<(Vec<Row>, u64), StoreError>
    where
        K: Sync,
    {
        let mut matching = scope.clone();
        filter(&mut matching);
        let count = format!("SELECT count(*) AS n FROM {}{}", self.from, matching.sql);
        let matched = matching.args.clone();
        let rows = self.rows(tx, scope, matching, page).await?;
        // A first page that is not full holds all matches, so no count query is needed.
        let found = rows.len() as u64;
        let is_all = page.marker.is_none() && found < page.limit;
        let total = if is_all { found } else { tx.count(count, matched).await? };
        Ok((rows, total))
    }

    /// Returns the rows of a page without counting. `matching` is `scope` plus the caller's conditions.
    pub(super) async fn rows<K>(
        self,
        tx: &mut dyn Tx,
        scope: Query,
        matching: Query,
        page: &PageRequest<K>,
    ) -> Result<Vec<Row>, StoreError>
    where
        K: Sync,
    {
        let Query { sql, args } = self.query(&scope, matching, page);
        let rows = tx.rows(sql, args).await?;
        self.checked(tx, scope, page.marker, rows).await
    }

    /// Builds the query for [`Self::rows`]. Pass its result to [`Self::checked`].
    pub(super) fn query<K>(self, scope: &Query, mut matching: Query, page: &PageRequest<K>) -> Query {
        let Self { columns, from, id, sort } = self;
        let (after, dir) = match page.direction {
            Direction::Ascending => (">", "ASC"),
            Direction::Descending => ("<", "DESC"),
        };
        if let Some(marker) = page.marker {
            // `matching` begins with the scope, so its arguments have the same numbers there.
            let marker = matching.argument(marker);
            let marker_key = format!("(SELECT {sort} FROM {from}{} AND {id} = {marker})", scope.sql);
            matching.push(&format!(" AND ({sort}, {id}) {after} ({marker_key}, {marker})"));
        }
        matching.push(&format!(" ORDER BY {sort} {dir}, {id} {dir} LIMIT ")).bind(page.limit);
        Query { sql: format!("SELECT {columns} FROM {from}{}", matching.sql), args: matching.args }
    }

    /// Distinguishes the end of the list from an unknown marker. Both produce an empty page.
    pub(super) async fn checked(
        self,
        tx: &mut dyn Tx,
        mut scope: Query,
        marker: Option<Uuid>,
        rows: Vec<Row>,
    ) -> Result<Vec<Row>, StoreError> {
        if let Some(marker) = marker.filter(|_| rows.is_empty()) {
            scope.push(" AND ").push(self.id).push(" = ").bind(marker);
            let sql = format!("SELECT 1 AS one FROM {}{}", self.from, scope.sql);
            tx.row(sql, scope.args).await?.ok_or(StoreError::MarkerNotFound)?;
        }
        Ok(rows)
    }
}
