//! The SQL that reads a part of one index.
//!
//! Invariants: the engine has no choice of index, so a plan does not depend on statistics. SQLite is given `INDEXED BY`.
//! PostgreSQL has no such hint: it is forbidden to sort, and asked for an order that only the intended index has.

use std::cmp::Ordering;

use ordain_domain::page::{Direction, PageRequest, Scope};
use uuid::Uuid;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::sql::Query;
use crate::value::Value;

// SQLite numbers the indexes of a table's constraints in the order of its CREATE TABLE statement (V0001).
/// The index of the primary key of `zones`.
pub(in crate::repo) const ZONES_BY_ID: &str = "sqlite_autoindex_zones_1";
/// The index of `UNIQUE (name_key, pool_id, deleted)`.
pub(in crate::repo) const ZONES_BY_NAME: &str = "sqlite_autoindex_zones_2";
/// The index of `UNIQUE (zone_id, name_key, kind)`.
pub(in crate::repo) const RECORDSETS_BY_ZONE_AND_NAME: &str = "sqlite_autoindex_recordsets_2";

/// Ends a subquery that must run on its own: neither engine moves conditions across a LIMIT.
const FENCE: &str = " LIMIT 9223372036854775807";

/// The first setting makes the server abandon a search sooner once Ordain has closed its connection. The second keeps a
/// search on one core.
const POSTGRES_SETTINGS: &str = "SELECT set_config('client_connection_check_interval', '100', TRUE), \
     set_config('max_parallel_workers_per_gather', '0', TRUE), set_config('jit', 'off', TRUE), \
     set_config('enable_seqscan', 'off', TRUE), set_config('enable_sort', 'off', TRUE), \
     set_config('enable_incremental_sort', 'off', TRUE), set_config('plan_cache_mode', 'force_generic_plan', TRUE)";

/// Prepares the rest of a transaction for the statements of this module.
pub(in crate::repo) async fn configure(tx: &mut dyn Tx) -> Result<(), StoreError> {
    match tx.dialect() {
        Dialect::Sqlite => Ok(()),
        Dialect::Postgres => tx.defer(POSTGRES_SETTINGS, Vec::new()).await,
    }
}

/// Joins the row of `table` whose id is `key`, looking it up for each row on the left. The primary key must be the
/// table's first constraint.
pub(in crate::repo) fn lookup(dialect: Dialect, table: &str, alias: &str, key: &str) -> String {
    match dialect {
        // For an equality, SQLite would first read the whole table into a Bloom filter if someone has run ANALYZE.
        Dialect::Sqlite => format!(
            " CROSS JOIN {table} {alias} INDEXED BY sqlite_autoindex_{table}_1 ON {alias}.id BETWEEN {key} AND {key}"
        ),
        Dialect::Postgres => format!(
            " CROSS JOIN LATERAL (SELECT * FROM {table} {alias} WHERE {alias}.id = {key} OFFSET 0) {alias}"
        ),
    }
}

/// The entries of an index that belong to one project or zone, or all of them.
#[derive(Debug, Clone)]
pub(in crate::repo) struct Range {
    dialect: Dialect,
    alias: &'static str,
    /// The FROM clause.
    from: String,
    /// A WHERE clause on the columns of the index.
    condition: Query,
    /// What each ORDER BY clause begins with.
    leading: String,
}

impl Range {
    /// A whole index. `index` is its name in SQLite.
    pub(in crate::repo) fn new(dialect: Dialect, table: &str, alias: &'static str, index: &str) -> Self {
        let from = match dialect {
            Dialect::Sqlite => format!("{table} {alias} INDEXED BY {index}"),
            Dialect::Postgres => format!("{table} {alias}"),
        };
        Self { dialect, alias, from, condition: Query::new(" WHERE TRUE"), leading: String::new() }
    }

    /// Restricts the first column of the index to one value.
    pub(in crate::repo) fn within(mut self, column: &str, value: Value) -> Self {
        let column = format!("{}.{column}", self.alias);
        self.condition.push(" AND ").push(&column);
        match (self.dialect, &value) {
            (_, Value::Null) => self.condition.push(" IS NULL"),
            (Dialect::Sqlite, _) => self.condition.push(" = ").bind(value),
            // After a plain `=`, the planner would drop the column from ORDER BY and consider other indexes.
            (Dialect::Postgres, Value::Uuid(_)) => {
                self.condition.push(" = ANY (ARRAY[").bind(value).push("::uuid])")
            }
            (Dialect::Postgres, _) => self.condition.push(" = ANY (ARRAY[").bind(value).push("::text])"),
        };
        if self.dialect == Dialect::Postgres {
            self.leading = column;
        }
        self
    }

    /// Restricts an index that begins with `project_id` to the scope's project, if it has one.
    pub(in crate::repo) fn owned_by(self, scope: &Scope) -> Self {
        match scope {
            Scope::AllProjects => self,
            Scope::Project(project) => self.within("project_id", project.as_ref().into()),
        }
    }

    /// Adds conditions.
    pub(in crate::repo) fn and(mut self, conditions: impl FnOnce(&mut Query) -> &mut Query) -> Self {
        conditions(&mut self.condition);
        self
    }

    /// A query for `columns` of these rows. `next` are the columns of the index after the one given to
    /// [`Self::within`].
    pub(in crate::repo) fn select(&self, columns: &str, next: &[&str]) -> Query {
        let mut query = Query::new(&format!("SELECT {columns} FROM {}", self.from));
        query.append(&self.condition).push(&self.order_by(next, "ASC"));
        query
    }

    fn order_by(&self, columns: &[&str], direction: &str) -> String {
        let all = std::iter::once(self.leading.as_str()).chain(columns.iter().copied());
        let terms: Vec<_> =
            all.filter(|column| !column.is_empty()).map(|column| format!("{column} {direction}")).collect();
        format!(" ORDER BY {}", terms.join(", "))
    }
}

/// A set of rows that an index finds, in no useful order.
#[derive(Debug, Clone)]
pub(in crate::repo) struct Candidates {
    /// Returns each row once, with all columns of the listed table.
    pub(in crate::repo) rows: Query,
    /// Returns at least as many rows, and can stop after any of them.
    pub(in crate::repo) entries: Query,
}

impl Candidates {
    /// The rows of a range. See [`Range::select`].
    pub(in crate::repo) fn of(range: &Range, next: &[&str]) -> Self {
        Self {
            rows: range.select(&format!("{}.*", range.alias), next),
            entries: range.select("1 AS one", next),
        }
    }

    /// The rows that `select` returns for a list of columns.
    pub(in crate::repo) fn selected(alias: &str, select: impl Fn(&str) -> Query) -> Self {
        Self { rows: select(&format!("{alias}.*")), entries: select("1 AS one") }
    }
}

/// A part of a list.
#[derive(Debug, Clone)]
pub(in crate::repo) enum Part {
    /// A range whose index continues with this sort key and the id.
    Sorted(Range, &'static str),
    /// A range whose index continues with the sort key alone. Rows with equal keys are read together and sorted.
    Grouped(Range, &'static str),
    /// Rows that are all read and sorted.
    Unsorted(Candidates),
}

/// The position after which a page starts.
#[derive(Debug, Clone)]
pub(super) struct Marker {
    pub(super) key: Value,
    pub(super) id: Uuid,
}

/// What the statements for the parts of one page have in common.
#[derive(Debug)]
pub(super) struct PageQuery<'a, K> {
    /// Must include `id` and `sort_key`.
    pub(super) columns: &'a str,
    pub(super) alias: &'a str,
    pub(super) sort: &'a str,
    pub(super) join: &'a str,
    /// The conditions that a range does not imply.
    pub(super) filter: &'a Query,
    /// The conditions that a range implies and candidates do not.
    pub(super) visible: &'a Query,
    pub(super) marker: Option<&'a Marker>,
    pub(super) page: &'a PageRequest<K>,
}

impl<K> PageQuery<'_, K> {
    /// The statement for the first rows of a part.
    pub(super) fn of(&self, part: &Part) -> Query {
        let id = &format!("{}.id", self.alias);
        let (_, direction) = self.direction();
        let mut query = match part {
            Part::Sorted(range, key) => {
                let mut query = self.in_range(range);
                self.and_after(&mut query, key, id);
                query.push(&range.order_by(&[key, id], direction));
                query
            }
            Part::Grouped(range, key) => self.grouped(range, key, id),
            Part::Unsorted(candidates) => {
                let mut query = self.among(self.columns, candidates);
                self.and_after(&mut query, self.sort, id);
                query.push(&format!(" ORDER BY {} {direction}, {id} {direction}", self.sort));
                query
            }
        };
        query.push(" LIMIT ").bind(self.page.limit);
        query
    }

    /// Selects `columns` of the candidates that are in the list.
    pub(super) fn among(&self, columns: &str, candidates: &Candidates) -> Query {
        let mut query = Query::new(&format!("SELECT {columns} FROM ("));
        query.append(&candidates.rows).push(&format!("{FENCE}) {}{} WHERE TRUE", self.alias, self.join));
        query.append(self.visible).append(self.filter);
        query
    }

    const fn direction(&self) -> (&'static str, &'static str) {
        match self.page.direction {
            Direction::Ascending => (">", "ASC"),
            Direction::Descending => ("<", "DESC"),
        }
    }

    fn in_range(&self, range: &Range) -> Query {
        let mut query = Query::new(&format!("SELECT {} FROM {}{}", self.columns, range.from, self.join));
        query.append(&range.condition).append(self.filter);
        query
    }

    fn and_after(&self, query: &mut Query, key: &str, id: &str) {
        if let Some(marker) = self.marker {
            query.push(&format!(" AND ({key}, {id}) {} ", self.direction().0));
            query.bind_list([marker.key.clone(), marker.id.into()]);
        }
    }

    fn grouped(&self, range: &Range, key: &str, id: &str) -> Query {
        let (after, direction) = self.direction();
        let mut query = self.in_range(range);
        if let Some(marker) = self.marker {
            let at = query.argument(marker.key.clone());
            let marker = query.argument(marker.id);
            query.push(&format!(" AND {key} {after}= {at} AND ({key} <> {at} OR {id} {after} {marker})"));
        }
        if range.dialect == Dialect::Sqlite {
            query.push(&range.order_by(&[key, id], direction));
            return query;
        }
        query.push(&range.order_by(&[key], direction)).push(" FETCH FIRST (").bind(self.page.limit);
        let mut sorted = Query::new("SELECT * FROM (");
        sorted.append(&query).push("::bigint) ROWS WITH TIES) tied");
        sorted.push(&format!(" ORDER BY sort_key {direction}, id {direction}"));
        sorted
    }

    /// Compares two sort keys or ids in the order of the page. Both engines compare text and ids by octets.
    pub(super) fn compare(&self, one: &Value, other: &Value) -> Ordering {
        fn comparable(value: &Value) -> (i64, &[u8]) {
            match value {
                Value::Null | Value::Bool(_) => (0, &[]),
                Value::Int(number) => (*number, &[]),
                Value::Text(text) => (0, text.as_bytes()),
                Value::Uuid(uuid) => (0, uuid.as_bytes()),
                Value::Bytes(octets) => (0, octets),
            }
        }
        let ascending = comparable(one).cmp(&comparable(other));
        if self.page.direction == Direction::Ascending { ascending } else { ascending.reverse() }
    }
}
