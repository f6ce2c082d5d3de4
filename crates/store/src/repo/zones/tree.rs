//! Finds the ancestor and descendant zones of a name.
//!
//! Invariants: queries span all projects and pools, and include zones that are being deleted. A catalog zone is no
//! descendant of any name, because it is not delegated.

use std::collections::BTreeSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::{Zone, ZoneKind};

use super::row::{self, COLUMNS, FROM};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::{BoundQuery, QueryResults};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// Rows per query when scanning descendants, after the first one has been found.
const BATCH_SIZE: usize = 100;

/// Returns the zones with this name, at most one per pool, oldest first.
pub async fn by_name(tx: &mut dyn Tx, name: &Name) -> Result<Vec<Zone>, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND z.name_key = $1 ORDER BY z.created_at, z.id"
    );
    read_all(tx.rows(sql, args![name.key()]).await?)
}

fn read_all(rows: Vec<Row>) -> Result<Vec<Zone>, StoreError> {
    rows.into_iter().map(row::zone).collect()
}

/// The existing zones at, above and below a name.
#[derive(Debug)]
pub struct Around {
    /// As returned by [`by_name`].
    pub same: Vec<Zone>,
    /// As returned by [`ancestors`].
    pub above: Vec<Zone>,
    /// All descendants.
    pub below: Vec<Zone>,
}

/// Builds the queries for the zones at, above and below each name.
pub(super) fn around_queries(names: &[&Name]) -> Vec<BoundQuery> {
    let above = names.iter().flat_map(|name| name.ancestors()).map(|name| name.key());
    let keys: BTreeSet<String> = above.chain(names.iter().map(|name| name.key())).collect();
    let mut queries = vec![named_query(keys)];
    queries.extend(names.iter().map(|name| DescendantScan::new(name).query()));
    queries
}

impl Around {
    /// Decodes the results of [`around_queries`] for each name, and fetches any remaining descendants.
    pub(super) async fn read(
        tx: &mut dyn Tx,
        names: &[&Name],
        results: &mut QueryResults,
    ) -> Result<Vec<Self>, StoreError> {
        let named = read_all(results.next().unwrap_or_default())?;
        let of = |is_one: &dyn Fn(&Zone) -> bool| named.iter().filter(|zone| is_one(zone)).cloned().collect();
        let mut around = Vec::with_capacity(names.len());
        for name in names {
            let mut below = DescendantScan::new(name);
            below.take(results.next().unwrap_or_default())?;
            around.push(Self {
                same: of(&|zone| zone.name == **name),
                above: of(&|zone| name.is_below(&zone.name)),
                below: below.all(tx, usize::MAX).await?,
            });
        }
        Ok(around)
    }
}

/// Returns the final serial of the last deleted, unpurged zone with this name. It searches all pools, because a moved
/// zone stays on its previous name servers.
pub async fn last_serial(tx: &mut dyn Tx, name: &Name) -> Result<Option<Serial>, StoreError> {
    let (sql, args) = last_serial_query(name);
    read_last_serial(tx.rows(sql, args).await?)
}

pub(super) fn last_serial_query(name: &Name) -> BoundQuery {
    let sql = "SELECT serial FROM zones WHERE name_key = $1 AND deleted <> '0' \
               ORDER BY deleted_at DESC, id LIMIT 1";
    (sql.into(), args![name.key()])
}

pub(super) fn read_last_serial(rows: Vec<Row>) -> Result<Option<Serial>, StoreError> {
    rows.into_iter().next().map(|mut row| Ok(Serial::new(row.number("serial")?))).transpose()
}

/// Returns the zones above this name, nearest first.
pub async fn ancestors(tx: &mut dyn Tx, name: &Name) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = named_query(name.ancestors().map(|name| name.key()));
    read_all(tx.rows(sql, args).await?)
}

/// Returns the zones at and above this name, in all pools, nearest first and then oldest first.
pub async fn enclosing(tx: &mut dyn Tx, name: &Name) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = named_query(name.ancestors().map(|name| name.key()).chain([name.key()]));
    read_all(tx.rows(sql, args).await?)
}

/// Like [`ancestors`], for the zones above any of `names`.
pub async fn ancestors_of_all(tx: &mut dyn Tx, names: Vec<&Name>) -> Result<Vec<Zone>, StoreError> {
    let keys: BTreeSet<String> = names.into_iter().flat_map(Name::ancestors).map(|name| name.key()).collect();
    let (sql, args) = named_query(keys);
    read_all(tx.rows(sql, args).await?)
}

/// Builds the query for the zones with these name keys, longest name first.
fn named_query(keys: impl IntoIterator<Item = String>) -> BoundQuery {
    let mut query =
        Query::new(&format!("SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND z.name_key IN "));
    query.bind_set(keys.into_iter().map(Value::from).collect());
    query.push(" ORDER BY length(z.name_key) DESC, z.created_at, z.id");
    (query.sql.into(), query.args)
}

/// Returns up to `limit` zones below this name, in no particular order.
pub async fn descendants(tx: &mut dyn Tx, name: &Name, limit: usize) -> Result<Vec<Zone>, StoreError> {
    DescendantScan::new(name).all(tx, limit).await
}

/// Scans the descendants of a name in batches, using the index on reversed names.
struct DescendantScan<'n> {
    name: &'n Name,
    /// The common prefix of their reversed keys.
    prefix: String,
    last: Option<(String, ZoneId)>,
    found: Vec<Zone>,
    complete: bool,
}

impl<'n> DescendantScan<'n> {
    fn new(name: &'n Name) -> Self {
        let prefix = if name.is_root() { ".".to_owned() } else { format!("{}.", name.reversed_key()) };
        Self { name, prefix, last: None, found: Vec::new(), complete: false }
    }

    /// Builds the query for the next batch. Pass its rows to [`Self::take`].
    fn query(&self) -> BoundQuery {
        let mut query =
            Query::new(&format!("SELECT {COLUMNS}, z.name_rev FROM {FROM} WHERE z.deleted = '0'"));
        query.and_starts("z.name_rev", &self.prefix);
        if let Some((rev, id)) = &self.last {
            query.push(" AND (z.name_rev, z.id) > (").bind(rev.as_str()).push(", ").bind(*id).push(")");
        }
        query.push(&format!(" ORDER BY z.name_rev, z.id LIMIT {}", self.batch()));
        (query.sql.into(), query.args)
    }

    /// Most names have no descendants, so the first query fetches one row. PostgreSQL caches that plan. With a larger
    /// limit it replans every time, which takes ten times as long as the query.
    const fn batch(&self) -> usize {
        if self.last.is_none() { 1 } else { BATCH_SIZE }
    }

    fn take(&mut self, rows: Vec<Row>) -> Result<(), StoreError> {
        self.complete = rows.len() < self.batch();
        for mut row in rows {
            let zone = row::read(&mut row)?;
            self.last = Some((row.text("name_rev")?, zone.id));
            // The range also matches unrelated names that have an escaped dot at the boundary.
            if zone.name.is_below(self.name) && zone.kind != ZoneKind::Catalog {
                self.found.push(zone);
            }
        }
        Ok(())
    }

    async fn all(mut self, tx: &mut dyn Tx, limit: usize) -> Result<Vec<Zone>, StoreError> {
        while !self.complete && self.found.len() < limit {
            let (sql, args) = self.query();
            self.take(tx.rows(sql, args).await?)?;
        }
        self.found.truncate(limit);
        Ok(self.found)
    }
}

/// Sets the parent of the given zones.
pub async fn reparent(
    tx: &mut dyn Tx,
    children: &[ZoneId],
    parent: Option<ZoneId>,
    now: Timestamp,
) -> Result<(), StoreError> {
    for chunk in children.chunks(1000) {
        let mut query = Query::new("UPDATE zones SET parent_id = ");
        query.bind(parent).push(", updated_at = ").bind(now);
        query.push(", version = version + 1 WHERE deleted = '0' AND id IN ").bind_list(chunk.iter().copied());
        tx.run(query.sql, query.args).await?;
    }
    Ok(())
}

/// Counts a zone's direct children.
pub async fn children_count(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    tx.count("SELECT count(*) AS n FROM zones z WHERE z.deleted = '0' AND z.parent_id = $1", args![zone])
        .await
}

/// Counts a zone's direct children that belong to `project`.
pub async fn children_of_project(
    tx: &mut dyn Tx,
    zone: ZoneId,
    project: &ProjectId,
) -> Result<u64, StoreError> {
    let sql = "SELECT count(*) AS n FROM zones z WHERE z.deleted = '0' AND z.parent_id = $1 \
               AND z.project_id = $2";
    tx.count(sql, args![zone, project]).await
}
