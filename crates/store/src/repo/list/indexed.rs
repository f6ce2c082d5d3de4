//! Chooses how to read a page of zones or recordsets, whose tables may have millions of rows.
//!
//! If an index narrows the filter down to a few candidates, they are read and sorted. Otherwise the list is read in order
//! from one or more index ranges, which are merged. A list whose page or total takes more than that is a *search*.
//!
//! A recordset's `status` counts as indexed while the zones that are not ACTIVE have at most 1000 recordsets. If
//! `data` has a letter, each of its first 100 characters counts as a row, once for each stored spelling. An indexed
//! page of recordsets also reads those of deleted zones that sort before it, and a page of zones also reads the
//! shared ones. A page that takes more than 2 s therefore starts again as a search.
//!
//! A list in an indexed order is no search either if it filters only by `type`, `status=ACTIVE` or both, and at least
//! one row in 50 matches. Within a zone, that holds only for `status=ACTIVE`.
//!
//! Invariants: the choice changes the cost of a page and never its content.

use ordain_domain::page::PageRequest;
use thiserror::Error;

use super::List;
use super::range::{Candidates, Marker, PageQuery, Part};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::BoundQuery;
use crate::row::Row;
use crate::sql::Query;
use crate::value::Value;

/// A list may read this many rows beyond its page without being a search.
pub(in crate::repo) const FEW: u64 = 1000;
/// If at least one in this many rows matches, reading in order fills a page sooner than sorting the matches.
const DENSE: u64 = 50;
/// Rows per statement when the rows of a merged page are read by id.
const IDS_PER_STATEMENT: usize = 1024;

/// How much a list may read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effort {
    /// About as many rows as it returns.
    Indexed,
    /// All rows of its scope.
    Search,
}

/// Why a list returned no page.
#[derive(Debug, Error)]
pub enum ListError {
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The list needs [`Effort::Search`].
    #[error("the list needs a search")]
    NeedsSearch,
}

impl ListError {
    /// The error of a list that was allowed a search.
    pub fn into_store_error(self) -> StoreError {
        match self {
            Self::Store(error) => error,
            Self::NeedsSearch => StoreError::Statement { reason: self.to_string() },
        }
    }
}

/// A list with the indexes that can serve it.
#[derive(Debug, Clone)]
pub(in crate::repo) struct IndexedList {
    /// Its `from` has only the listed table.
    pub(in crate::repo) list: List,
    /// Joined to the listed table.
    pub(in crate::repo) join: String,
    /// The conditions for the rows that the caller may see.
    pub(in crate::repo) visible: Query,
    /// The caller's conditions, and those on the joined table.
    pub(in crate::repo) filter: Query,
    /// The number of visible rows.
    pub(in crate::repo) size: u64,
    /// The number of matches, if it is known without reading them.
    pub(in crate::repo) total: Option<u64>,
    /// Disjoint sets that together hold all visible rows.
    pub(in crate::repo) all: Vec<Candidates>,
    /// Alternatives to `all`, each of which holds all matches.
    pub(in crate::repo) narrower: Vec<Vec<Candidates>>,
    /// The visible rows as disjoint parts, or `None` if no index has the order.
    pub(in crate::repo) parts: Option<Vec<Part>>,
}

impl IndexedList {
    /// Returns the rows of a page and the total number of matches.
    pub(in crate::repo) async fn page<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        page: &PageRequest<K>,
        effort: Effort,
    ) -> Result<(Vec<Row>, u64), ListError> {
        let is_dense = |count: u64| count.saturating_mul(DENSE) >= self.size;
        let is_direct =
            self.parts.is_some() && self.total.is_some_and(|total| total > FEW && is_dense(total));
        let mut narrowest = if is_direct { None } else { self.narrowest(tx, FEW).await? };
        if narrowest.is_none() && !is_direct && self.size > FEW {
            if effort == Effort::Indexed {
                return Err(ListError::NeedsSearch);
            }
            narrowest = self.narrowest(tx, self.size).await?;
        }
        let candidates = narrowest.map_or(&self.all, |(candidates, _)| candidates);
        let is_sparse = narrowest.is_some_and(|(_, count)| count <= FEW || !is_dense(count));
        let rows = match self.parts.as_ref().filter(|_| !is_sparse) {
            Some(parts) => self.rows(tx, parts, page).await?,
            None => {
                let parts: Vec<_> = candidates.iter().cloned().map(Part::Unsorted).collect();
                self.rows(tx, &parts, page).await?
            }
        };
        // A first page that is not full holds all matches.
        let found = rows.len() as u64;
        let total = match self.total.or((page.marker.is_none() && found < page.limit).then_some(found)) {
            Some(total) => total,
            None => self.count(tx, candidates, page).await?,
        };
        Ok((rows, total))
    }

    /// Counts the matches, or returns `None` if that would be a search.
    pub(in crate::repo) async fn count_if_few<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        page: &PageRequest<K>,
    ) -> Result<Option<u64>, StoreError> {
        match self.narrowest(tx, FEW).await? {
            Some((candidates, _)) => self.count(tx, candidates, page).await.map(Some),
            None => Ok(None),
        }
    }

    /// The alternative with the fewest index entries and their number, if that is at most `max`.
    async fn narrowest(
        &self,
        tx: &mut dyn Tx,
        max: u64,
    ) -> Result<Option<(&Vec<Candidates>, u64)>, StoreError> {
        let probe = |candidates: &Candidates| {
            let mut query = Query::new("SELECT count(*) AS n FROM (");
            query.append(&candidates.entries).push(" LIMIT ").bind(max.saturating_add(1)).push(") probed");
            query
        };
        let mut counts = counts(tx, self.narrower.iter().flatten().map(probe).collect()).await?.into_iter();
        let sizes = self.narrower.iter().map(|sets| (sets, counts.by_ref().take(sets.len()).sum::<u64>()));
        Ok(sizes.filter(|(_, count)| *count <= max).min_by_key(|(_, count)| *count))
    }

    async fn count<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        candidates: &[Candidates],
        page: &PageRequest<K>,
    ) -> Result<u64, StoreError> {
        let query = self.query("", None, page);
        let queries = candidates.iter().map(|candidates| query.among("count(*) AS n", candidates)).collect();
        Ok(counts(tx, queries).await?.into_iter().sum())
    }

    /// Reads a page from the parts. Of several parts it reads ids first, and whole rows only for the page.
    async fn rows<K: Sync>(
        &self,
        tx: &mut dyn Tx,
        parts: &[Part],
        page: &PageRequest<K>,
    ) -> Result<Vec<Row>, StoreError> {
        let List { columns, from, id, sort, .. } = self.list;
        let marker = match page.marker {
            Some(id) => Some(Marker { key: self.list.marker_key(tx, &self.visible, id).await?, id }),
            None => None,
        };
        let is_merged = parts.len() != 1;
        let selected = match is_merged {
            true => format!("{id}, {sort} AS sort_key"),
            false => format!("{columns}, {sort} AS sort_key"),
        };
        let query = self.query(&selected, marker.as_ref(), page);
        let rows = all_rows(tx, parts.iter().map(|part| query.of(part)).collect()).await?;
        if !is_merged {
            return Ok(rows);
        }
        let keys = rows.into_iter().map(|mut row| Ok((row.value("sort_key")?, row.value("id")?)));
        let mut keys: Vec<(Value, Value)> = keys.collect::<Result<_, StoreError>>()?;
        keys.sort_by(|one, other| {
            query.compare(&one.0, &other.0).then_with(|| query.compare(&one.1, &other.1))
        });
        keys.truncate(usize::try_from(page.limit).unwrap_or(usize::MAX));
        let by_id = |keys: &[(Value, Value)]| {
            let mut rows = Query::new(&format!("SELECT * FROM {from} WHERE {id} IN "));
            rows.bind_set(keys.iter().map(|(_, id)| id.clone()).collect());
            let part = Part::Unsorted(Candidates { rows, entries: Query::default() });
            let unfiltered = &Query::default();
            PageQuery { columns, filter: unfiltered, visible: unfiltered, marker: None, ..query }.of(&part)
        };
        let queries = keys.chunks(IDS_PER_STATEMENT).map(by_id).collect();
        all_rows(tx, queries).await
    }

    fn query<'a, K>(
        &'a self,
        columns: &'a str,
        marker: Option<&'a Marker>,
        page: &'a PageRequest<K>,
    ) -> PageQuery<'a, K> {
        let Self { list, join, visible, filter, .. } = self;
        PageQuery { columns, alias: list.table().1, sort: list.sort, join, filter, visible, marker, page }
    }
}

/// Runs the queries in one round trip and concatenates their rows.
async fn all_rows(tx: &mut dyn Tx, queries: Vec<Query>) -> Result<Vec<Row>, StoreError> {
    if queries.is_empty() {
        return Ok(Vec::new());
    }
    let queries: Vec<BoundQuery> = queries.into_iter().map(|query| (query.sql.into(), query.args)).collect();
    Ok(tx.query_all(queries).await?.into_iter().flatten().collect())
}

/// Runs queries that each return one `n`.
async fn counts(tx: &mut dyn Tx, queries: Vec<Query>) -> Result<Vec<u64>, StoreError> {
    all_rows(tx, queries).await?.into_iter().map(|mut row| row.number("n")).collect()
}
