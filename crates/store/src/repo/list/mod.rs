//! Keyset pagination.
//!
//! Invariants:
//! - Rows are ordered by the sort expression and then by id, which is a total order.
//! - Sort expressions are never NULL, so key comparisons skip no rows.
//! - A page starts after the marker's position even if the marker no longer matches the filters or has been deleted.
//!
//! `repo/list/indexed.rs` chooses how to read a page, and `range.rs` forces the index. For a search the store returns
//! `NeedsSearch`, and central runs the list again within its limits. Indexes that could mislead the planner in other
//! statements require `name <> ''`, which only lists state. `tests/support/lists` compares every way of reading with
//! a plain filter and sort, and checks that the work which the engine counts does not grow with the tables.
//!
//! Triggers maintain two tables, so that imports, purges, copies and processes of an older release need not know
//! them:
//!
//! | Table | Holds | Why |
//! |---|---|---|
//! | `list_counts` | The numbers of zones and recordsets per project and type | Totals. On PostgreSQL each transaction adds to a row that no other running one uses, so writers never wait for a counter. |
//! | `record_keys` | The first 100 characters of each record; of an SOA record, its first field | The `data` filter, which ignores case by following the stored spellings letter by letter. Publishing a serial changes no key. |
//!
//! Every index costs each write a few microseconds, and on SQLite a WAL frame on the only write connection, so only
//! the common lists have one. A new recordset writes eight index entries, a search key for each record, and two
//! counter updates. No index has a column that a change of a recordset's records or TTL sets. Such a change writes
//! only search keys, and PostgreSQL can update the row in place (HOT).
//!
//! A page has a size limit. `repo/recordsets/bounded.rs` reads the sizes of large recordsets first, and loads only
//! those that fit. Other lists are cut in the API, after they are read.
//!
//! Lists page by key (`repo/list/`). Triggers copy the sort keys of deleted rows to `tombstones`, so that a page can
//! follow a deleted marker; `inbox_trim` removes them after a day. A new list or sort key needs its columns there.
//!
//! A tool that loads rows with triggers disabled, as with `session_replication_role = replica`, must load
//! `list_counts`, `record_keys` and `record_targets` too. On PostgreSQL, the view `zone_updates` serves only processes of release
//! 0.2.0, and the server notices a dropped read through `client_connection_check_interval`.

pub(super) mod counts;
pub(super) mod indexed;
pub(super) mod range;
pub mod tombstones;

use ordain_domain::page::{Direction, NamedSortKey, Page, PageRequest, PlainSortKey, Scope};
use uuid::Uuid;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::table::{self, Table};
use crate::value::Value;

/// The SQL fragments of a paginated query.
#[derive(Debug, Clone)]
pub(super) struct List {
    pub(super) columns: &'static str,
    /// Begins with the listed table and its alias.
    pub(super) from: &'static str,
    pub(super) id: &'static str,
    /// The leading sort expression, never NULL.
    pub(super) sort: &'static str,
    /// A WHERE clause for the deleted rows that the caller could see. It and `sort` may only use columns that
    /// `tombstones` keeps.
    pub(super) former: Query,
}

/// A WHERE clause that selects all rows.
pub(super) fn everything() -> Query {
    Query::new(" WHERE TRUE")
}

/// A WHERE clause that selects the rows whose `column` is the scope's project.
pub(super) fn owned(column: &str, scope: &Scope) -> Query {
    let mut query = everything();
    query.and_owned(column, scope);
    query
}

impl List {
    /// The list of a table in the order of one of the keys that most lists have.
    pub(super) fn plain<T: Table>(key: PlainSortKey, former: Query) -> Self {
        let [id, created_at, updated_at] = T::SORT_KEYS;
        let sort = match key {
            PlainSortKey::CreatedAt => created_at,
            PlainSortKey::Id => id,
            PlainSortKey::UpdatedAt => updated_at,
        };
        Self { columns: T::COLUMNS, from: T::FROM, id, sort, former }
    }

    /// The list of a table whose rows every caller may see. `name` is the expression that sorts by name.
    pub(super) fn named<T: Table>(key: NamedSortKey, name: &'static str) -> Self {
        let by = |key| Self::plain::<T>(key, everything());
        match key {
            NamedSortKey::CreatedAt => by(PlainSortKey::CreatedAt),
            NamedSortKey::Id => by(PlainSortKey::Id),
            NamedSortKey::UpdatedAt => by(PlainSortKey::UpdatedAt),
            NamedSortKey::Name => Self { sort: name, ..by(PlainSortKey::Id) },
        }
    }

    /// Returns a page with its total. `scope` is a WHERE clause that selects the rows visible to the caller, and
    /// `filter` appends the caller's conditions.
    pub(super) async fn items<T: Table<Given: Default>, K: Sync>(
        &self,
        tx: &mut dyn Tx,
        scope: Query,
        page: &PageRequest<K>,
        filter: impl FnOnce(&mut Query) -> &mut Query,
    ) -> Result<Page<T>, StoreError> {
        let mut matching = scope.clone();
        filter(&mut matching);
        let (rows, total) = self.page(tx, scope, matching, page).await?;
        Ok(Page { items: rows.into_iter().map(table::read).collect::<Result<_, _>>()?, total: Some(total) })
    }

    /// Returns the rows of a page and the total number of matches. `matching` is `scope` plus the caller's conditions.
    pub(super) async fn page<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        scope: Query,
        matching: Query,
        page: &PageRequest<K>,
    ) -> Result<(Vec<Row>, u64), StoreError> {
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
    pub(super) async fn rows<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        scope: Query,
        matching: Query,
        page: &PageRequest<K>,
    ) -> Result<Vec<Row>, StoreError> {
        let Query { sql, args } = self.query(&scope, matching.clone(), page);
        let rows = tx.rows(sql, args).await?;
        self.checked(tx, scope, matching, page, rows).await
    }

    /// Builds the query for [`Self::rows`]. Pass its result to [`Self::checked`].
    pub(super) fn query<K>(&self, scope: &Query, matching: Query, page: &PageRequest<K>) -> Query {
        let Self { from, id, sort, .. } = self;
        // `matching` begins with the scope, so its arguments have the same numbers there.
        self.after(matching, page, |_, marker| {
            format!("(SELECT {sort} FROM {from}{} AND {id} = {marker})", scope.sql)
        })
    }

    /// Completes a query. `key` returns the SQL for the marker's sort key, given the marker's placeholder.
    fn after<K>(
        &self,
        mut matching: Query,
        page: &PageRequest<K>,
        key: impl FnOnce(&mut Query, &str) -> String,
    ) -> Query {
        let Self { columns, from, id, sort, .. } = self;
        let (after, dir) = match page.direction {
            Direction::Ascending => (">", "ASC"),
            Direction::Descending => ("<", "DESC"),
        };
        if let Some(marker) = page.marker {
            let marker = matching.argument(marker);
            let key = key(&mut matching, &marker);
            matching.push(&format!(" AND ({sort}, {id}) {after} ({key}, {marker})"));
        }
        matching.push(&format!(" ORDER BY {sort} {dir}, {id} {dir} LIMIT ")).bind(page.limit);
        Query { sql: format!("SELECT {columns} FROM {from}{}", matching.sql), args: matching.args }
    }

    /// Resolves an empty page after a marker: the list has ended, or the marker is deleted or unknown.
    pub(super) async fn checked<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        scope: Query,
        matching: Query,
        page: &PageRequest<K>,
        rows: Vec<Row>,
    ) -> Result<Vec<Row>, StoreError> {
        let Some(marker) = page.marker.filter(|_| rows.is_empty()) else { return Ok(rows) };
        if self.key_in(tx, self.from, scope, marker).await?.is_some() {
            return Ok(rows);
        }
        let key = self.former_key(tx, marker).await?;
        let Query { sql, args } = self.after(matching, page, |query, _| query.argument(key));
        tx.rows(sql, args).await
    }

    /// The sort key of a marker that may have left the list: from its row, which outlives a zone's deletion, or else
    /// from its tombstone.
    pub(super) async fn former_key(&self, tx: &mut dyn Tx, marker: Uuid) -> Result<Value, StoreError> {
        let (table, alias) = self.table();
        if let Some(key) = self.key_in(tx, &format!("{table} {alias}"), self.former.clone(), marker).await? {
            return Ok(key);
        }
        let mut former = self.former.clone();
        former.push(&format!(" AND {alias}.source = ")).bind(table);
        self.key_in(tx, &format!("tombstones {alias}"), former, marker)
            .await?
            .ok_or(StoreError::MarkerNotFound)
    }

    /// The sort key of a marker that satisfies the conditions `visible`, or that has left the list.
    async fn marker_key(&self, tx: &mut dyn Tx, visible: &Query, marker: Uuid) -> Result<Value, StoreError> {
        let mut scope = everything();
        scope.append(visible);
        match self.key_in(tx, self.from, scope, marker).await? {
            Some(key) => Ok(key),
            None => self.former_key(tx, marker).await,
        }
    }

    /// The listed table and its alias.
    fn table(&self) -> (&'static str, &'static str) {
        let mut words = self.from.split(' ');
        (words.next().unwrap_or_default(), words.next().unwrap_or_default())
    }

    async fn key_in(
        &self,
        tx: &mut dyn Tx,
        from: &str,
        mut scope: Query,
        marker: Uuid,
    ) -> Result<Option<Value>, StoreError> {
        scope.push(" AND ").push(self.id).push(" = ").bind(marker);
        let sql = format!("SELECT {} AS sort_key FROM {from}{}", self.sort, scope.sql);
        tx.row(sql, scope.args).await?.map(|mut row| row.value("sort_key")).transpose()
    }
}
