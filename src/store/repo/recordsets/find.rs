//! Paginated recordset lists.
//!
//! Invariants:
//! - A recordset is listed once, even if several of its records match.
//! - Listing one zone does not join `zones`, so that PostgreSQL reads in index order. With the join it assumes that a
//!   new zone is small, and reads and sorts all of it for each page.

use super::super::list::{List, owned};
use super::row::{self, COLUMNS, OWN_COLUMNS};
use crate::domain::ids::ZoneId;
use crate::domain::page::{Page, PageRequest, RecordsetFilter, RecordsetSortKey, Scope};
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::driver::{Dialect, Tx};
use crate::store::error::StoreError;
use crate::store::repo::zones;
use crate::store::row::Row;
use crate::store::sql::Query;
use crate::store::value::Value;

/// Pages of up to this many rows, read in index order, count as small reads.
const SMALL_PAGE_ROWS: u64 = 100;

/// The set of recordsets to list.
#[derive(Debug, Clone, Copy)]
pub enum Within<'a> {
    /// Those of one zone, which must have been read in this transaction.
    Zone(&'a Zone),
    /// Those owned by the projects in the scope, in any zone.
    Owned(&'a Scope),
}

/// Returns a page of recordsets. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    within: Within<'_>,
    filter: &RecordsetFilter,
    page: &PageRequest<RecordsetSortKey>,
) -> Result<Page<Recordset>, StoreError> {
    let list = list(within, page.sort_key);
    let scope = list.former.clone();
    let (rows, total) = match within {
        // Sum the per-zone counters, to avoid counting every row for each page.
        Within::Owned(Scope::AllProjects) if *filter == RecordsetFilter::default() => {
            let total = "SELECT CAST(COALESCE(SUM(z.recordset_count), 0) AS BIGINT) AS n FROM zones z \
                         WHERE z.deleted = '0'";
            let rows = list.rows(tx, scope.clone(), scope, page).await?;
            (rows, tx.count(total, Vec::new()).await?)
        }
        _ => {
            let dialect = tx.dialect();
            list.page(tx, scope, page, |query| matching(query, dialect, within, filter)).await?
        }
    };
    Ok(Page { items: read(within, rows)?, total: Some(total) })
}

/// Like [`find`], but the recordsets whose name equals the name filter precede those that match it as a pattern.
pub async fn find_exact_first(
    tx: &mut dyn Tx,
    within: Within<'_>,
    filter: &RecordsetFilter,
    page: &PageRequest<RecordsetSortKey>,
) -> Result<Page<Recordset>, StoreError> {
    let name = Value::Text(filter.name.as_deref().unwrap_or_default().to_ascii_lowercase());
    let (by_name, list) = (list(within, RecordsetSortKey::Name), list(within, page.sort_key));
    let mut all = list.former.clone();
    matching(&mut all, tx.dialect(), within, filter);
    let only = |operator: &str| {
        let mut query = all.clone();
        query.push(" AND r.name_key").push(operator).bind(name.clone());
        query
    };
    let is_past_exact = match page.marker {
        Some(marker) => by_name.former_key(tx, marker).await? != name,
        None => false,
    };
    let (mut rows, mut rest) = (Vec::new(), page.clone());
    if !is_past_exact {
        rows = list.rows(tx, list.former.clone(), only(" = "), page).await?;
        (rest.marker, rest.limit) = (None, page.limit - rows.len() as u64);
    }
    rows.extend(list.rows(tx, list.former.clone(), only(" <> "), &rest).await?);
    let total = tx.count(format!("SELECT count(*) AS n FROM {}{}", list.from, all.sql), all.args).await?;
    Ok(Page { items: read(within, rows)?, total: Some(total) })
}

/// The list of a set of recordsets. Its `former` also selects the current ones.
fn list(within: Within<'_>, key: RecordsetSortKey) -> List {
    match within {
        Within::Zone(zone) => of_zone(zone.id, key),
        Within::Owned(scope) => List {
            columns: COLUMNS,
            from: "recordsets r JOIN zones z ON z.id = r.zone_id AND z.deleted = '0'",
            id: "r.id",
            sort: sort(key),
            former: owned("r.project_id", scope),
        },
    }
}

fn of_zone(zone: ZoneId, key: RecordsetSortKey) -> List {
    let mut former = Query::new(" WHERE r.zone_id = ");
    former.bind(zone);
    List { columns: OWN_COLUMNS, from: "recordsets r", id: "r.id", sort: sort(key), former }
}

fn read(within: Within<'_>, rows: Vec<Row>) -> Result<Vec<Recordset>, StoreError> {
    let read = |row| match within {
        Within::Zone(zone) => row::of_zone(row, zone),
        Within::Owned(_) => row::recordset(row),
    };
    rows.into_iter().map(read).collect()
}

/// Like [`find`] for one zone. Returns `None` if the zone is not visible in `scope`. Without a filter, this takes one
/// round trip.
pub async fn find_in_zone(
    tx: &mut dyn Tx,
    zone: ZoneId,
    scope: &Scope,
    filter: &RecordsetFilter,
    page: &PageRequest<RecordsetSortKey>,
) -> Result<Option<Page<Recordset>>, StoreError> {
    if *filter != RecordsetFilter::default() {
        let Some(zone) = zones::get(tx, zone, scope).await? else { return Ok(None) };
        return find(tx, Within::Zone(&zone), filter, page).await.map(Some);
    }
    if page.limit <= SMALL_PAGE_ROWS && page.sort_key == RecordsetSortKey::CreatedAt {
        tx.expect_few();
    }
    let list = of_zone(zone, page.sort_key);
    let of_zone = list.former.clone();
    let Query { sql, args } = list.query(&of_zone, of_zone.clone(), page);
    let mut results = tx.query_all(vec![zones::get_query(zone), (sql.into(), args)]).await?.into_iter();
    let mut next = || results.next().unwrap_or_default();
    let (zone, rows) = (next().pop().map(zones::read).transpose()?, next());
    let Some(zone) = zones::seen_by(tx, zone, scope).await? else { return Ok(None) };
    let mut items = Vec::with_capacity(rows.len());
    for row in list.checked(tx, of_zone.clone(), of_zone, page, rows).await? {
        items.push(row::of_zone(row, &zone)?);
    }
    Ok(Some(Page { items, total: Some(zone.recordset_count) }))
}

/// Appends the filter's conditions.
fn matching(query: &mut Query, dialect: Dialect, within: Within<'_>, filter: &RecordsetFilter) {
    if let Some(status) = filter.status.as_deref() {
        let column = match within {
            Within::Zone(Zone { progress, .. }) => {
                row::status(&query.argument(progress.propagated), &query.argument(progress.failed))
            }
            Within::Owned(_) => row::status("z.propagated_generation", "z.failed_generation"),
        };
        query.and_text(dialect, &column, Some(status));
    }
    query
        .and_name(dialect, "r.name_key", filter.name.as_deref())
        .and_type(dialect, "r.kind", filter.kind.as_deref())
        .and_decimal(dialect, "r.ttl", filter.ttl.as_deref())
        .and_text(dialect, "r.description", filter.description.as_deref());
    if let Some(zone) = filter.zone_id {
        query.push(" AND r.zone_id = ").bind(zone);
    }
    if let Some(data) = filter.data.as_deref() {
        let each = dialect.each_text("r.records");
        query.push(" AND EXISTS (SELECT 1 FROM ").push(&each).push(" WHERE TRUE");
        query.and_text(dialect, "d.value", Some(data)).push(")");
    }
}

const fn sort(key: RecordsetSortKey) -> &'static str {
    match key {
        RecordsetSortKey::CreatedAt => "r.created_at",
        RecordsetSortKey::Id => "r.id",
        RecordsetSortKey::UpdatedAt => "COALESCE(r.updated_at, -1)",
        RecordsetSortKey::ZoneId => "r.zone_id",
        RecordsetSortKey::TenantId => "COALESCE(r.project_id, '')",
        RecordsetSortKey::Name => "r.name_key",
        RecordsetSortKey::Type => "r.kind",
        RecordsetSortKey::Ttl => "COALESCE(r.ttl, -1)",
    }
}
