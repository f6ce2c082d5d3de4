//! Lists by pages.
//!
//! Invariants: the order is by the sort expression, then by id, so it is total; a sort expression is never NULL, so that
//! comparing keys finds every row; a page starts after its marker's place, even if filters no longer match the marker.

use uuid::Uuid;

use crate::domain::page::{Direction, PageRequest};
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::row::Row;
use crate::store::sql::Query;

/// What a list is made of.
#[derive(Debug, Clone, Copy)]
pub(super) struct List {
    /// The columns of an item.
    pub(super) columns: &'static str,
    /// The tables.
    pub(super) from: &'static str,
    /// The id column.
    pub(super) id: &'static str,
    /// The leading sort expression, never NULL.
    pub(super) sort: &'static str,
}

impl List {
    /// The rows of a page, and how many match in all. `scope` (from WHERE on) says which rows there are for the caller;
    /// `filter` appends what the caller asks for.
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
        // A first page with room left has them all.
        let found = rows.len() as u64;
        let is_all = page.marker.is_none() && found < page.limit;
        let total = if is_all { found } else { tx.count(count, matched).await? };
        Ok((rows, total))
    }

    /// The rows of a page alone; `matching` is `scope` and what the caller asks for.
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

    /// The query of [`Self::rows`]. What it finds is to be [`Self::checked`].
    pub(super) fn query<K>(self, scope: &Query, mut matching: Query, page: &PageRequest<K>) -> Query {
        let Self { columns, from, id, sort } = self;
        let (after, dir) = match page.direction {
            Direction::Ascending => (">", "ASC"),
            Direction::Descending => ("<", "DESC"),
        };
        if let Some(marker) = page.marker {
            // `matching` begins with the scope, so its arguments have the same numbers there.
            let marker = matching.argument(marker);
            let place = format!("(SELECT {sort} FROM {from}{} AND {id} = {marker})", scope.sql);
            matching.push(&format!(" AND ({sort}, {id}) {after} ({place}, {marker})"));
        }
        matching.push(&format!(" ORDER BY {sort} {dir}, {id} {dir} LIMIT ")).bind(page.limit);
        Query { sql: format!("SELECT {columns} FROM {from}{}", matching.sql), args: matching.args }
    }

    /// Tells the end of a list from a marker that is not in it: no rows come after either.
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
