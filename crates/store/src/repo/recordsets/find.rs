//! Paginated recordset lists.
//!
//! Invariants: a recordset is listed once, even if several of its records match.

use std::net::IpAddr;

use ordain_domain::ids::ZoneId;
use ordain_domain::page::{BoundedPage, Page, PageRequest, RecordsetFilter, RecordsetSortKey, Scope};
use ordain_domain::zone::Zone;
use ordain_domain::zone::mention::Mention;
use ordain_domain::zone::recordset::Recordset;

use super::super::list::counts::Counts;
use super::super::list::indexed::IndexedList;
use super::super::list::range::{self, lookup};
use super::super::list::{List, owned};
use super::super::{Effort, ListError};
use super::bounded;
use super::indexes::Indexes;
use super::row::{self, COLUMNS, OWN_COLUMNS};
use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::zones;
use crate::row::Row;
use crate::sql::{Query, exact_type};
use crate::value::Value;

/// Pages of up to this many rows, read in index order, count as small reads.
const SMALL_PAGE_ROWS: u64 = 100;
/// In a larger list, the search for one page of candidates could exceed a request's time. So none is left out there.
const MAX_SIFTED_ROWS: u64 = 1_000_000;

/// The set of recordsets to list.
#[derive(Debug, Clone, Copy)]
pub enum Within<'a> {
    /// Those of one zone, which must have been read in this transaction.
    Zone(&'a Zone),
    /// Those owned by the projects in the scope, in any zone.
    Owned(&'a Scope),
}

/// A request for a page of recordsets.
#[derive(Debug, Clone, Copy)]
pub struct Listing<'a> {
    pub filter: &'a RecordsetFilter,
    pub page: &'a PageRequest<RecordsetSortKey>,
    /// The recordsets whose name equals the name filter precede those that match it as a pattern.
    pub exact_first: bool,
    /// The page also ends at the budget of bytes.
    pub is_bounded: bool,
    pub effort: Effort,
    /// Recordsets that cannot have this value may be left out, and the page's total then means nothing.
    pub mentioning: Option<&'a Mention>,
}

/// Returns a page of recordsets. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    within: Within<'_>,
    filter: &RecordsetFilter,
    page: &PageRequest<RecordsetSortKey>,
) -> Result<Page<Recordset>, StoreError> {
    let listing = Listing::whole(filter, page);
    Ok(listing.within(tx, within).await.map_err(ListError::into_store_error)?.page)
}

/// Like [`find`] for one zone. Returns `None` if the zone is not visible in `scope`.
pub async fn find_in_zone(
    tx: &mut dyn Tx,
    zone: ZoneId,
    scope: &Scope,
    filter: &RecordsetFilter,
    page: &PageRequest<RecordsetSortKey>,
) -> Result<Option<Page<Recordset>>, StoreError> {
    let listing = Listing::whole(filter, page);
    let found = listing.in_zone(tx, zone, scope).await.map_err(ListError::into_store_error)?;
    Ok(found.map(|found| found.page))
}

impl<'a> Listing<'a> {
    const fn whole(filter: &'a RecordsetFilter, page: &'a PageRequest<RecordsetSortKey>) -> Self {
        Self { filter, page, exact_first: false, is_bounded: false, effort: Effort::Search, mentioning: None }
    }

    /// See [`find_in_zone`].
    pub async fn in_zone(
        self,
        tx: &mut dyn Tx,
        zone: ZoneId,
        scope: &Scope,
    ) -> Result<Option<BoundedPage<Recordset>>, ListError> {
        let is_unfiltered = *self.filter == RecordsetFilter::default() && self.mentioning.is_none();
        if is_unfiltered && self.page.sort_key == RecordsetSortKey::CreatedAt {
            return Ok(by_creation(tx, zone, scope, self).await?);
        }
        let Some(zone) = zones::get(tx, zone, scope).await? else { return Ok(None) };
        self.within(tx, Within::Zone(&zone)).await.map(Some)
    }

    /// See [`find`].
    pub async fn within(
        self,
        tx: &mut dyn Tx,
        within: Within<'_>,
    ) -> Result<BoundedPage<Recordset>, ListError> {
        range::configure(tx).await?;
        let (indexes, list) = self.plan(tx, within).await?;
        self.read(tx, within, &[indexes], list).await
    }

    /// Like [`Self::within`] for the recordsets that `scope` owns, as if only the zones `ids` existed.
    pub async fn among(
        self,
        tx: &mut dyn Tx,
        ids: &[ZoneId],
        scope: &Scope,
    ) -> Result<BoundedPage<Recordset>, ListError> {
        range::configure(tx).await?;
        let (Self { filter, page, .. }, dialect, within) = (self, tx.dialect(), Within::Owned(scope));
        let mut found = zones::get_all(tx, ids).await?;
        found.retain(|zone| filter.zone_id.is_none_or(|id| id == zone.id));
        let indexes: Vec<_> =
            found.iter().map(|zone| Indexes { dialect, zone: Some(zone.id), scope }).collect();
        let mut list = IndexedList {
            list: list(within, page.sort_key),
            join: lookup(dialect, "zones", "z", "r.zone_id"),
            visible: visible(within),
            filter: conditions(dialect, within, filter),
            size: found.iter().map(|zone| zone.recordset_count).sum(),
            total: None,
            all: indexes.iter().map(Indexes::all).collect(),
            narrower: Indexes::narrower_of_zones(&indexes, filter),
            parts: indexes.iter().map(|zone| zone.part(page.sort_key)).collect(),
        };
        // A query that reads an index range leaves out the `visible` conditions, because a range normally implies them.
        // These ranges select by zone, and a shared zone also has the recordsets of other projects. So the condition on
        // the project goes into `filter`, which every query applies.
        list.filter.append(&list.visible);
        let mut among = Query::new(" AND r.zone_id IN ");
        among.bind_set(ids.iter().copied().map(Value::from).collect());
        list.visible.append(&among);
        list.list.former.append(&among);
        self.read(tx, within, &indexes, list).await
    }

    /// Reads the page. `indexes` together hold the listed recordsets.
    async fn read(
        self,
        tx: &mut dyn Tx,
        within: Within<'_>,
        indexes: &[Indexes<'_>],
        mut list: IndexedList,
    ) -> Result<BoundedPage<Recordset>, ListError> {
        list.list = self.selecting(list.list);
        if let Some(value) = self.mentioning.filter(|_| list.size <= MAX_SIFTED_ROWS) {
            list.filter.append(&may_mention(tx.dialect(), value));
            list.total = Some(0);
        }
        let (rows, total) = match self.exact_first {
            true => self.exact_then_others(tx, indexes, list).await?,
            false => list.page(tx, self.page, self.effort).await?,
        };
        Ok(self.decode(tx, within, rows, total).await?)
    }

    /// The list with the columns that [`Self::decode`] expects.
    fn selecting(self, list: List) -> List {
        match list.columns {
            _ if !self.is_bounded => list,
            OWN_COLUMNS => List { columns: bounded::OWN_COLUMNS.as_str(), ..list },
            _ => List { columns: bounded::COLUMNS.as_str(), ..list },
        }
    }

    async fn decode(
        self,
        tx: &mut dyn Tx,
        within: Within<'_>,
        rows: Vec<Row>,
        total: u64,
    ) -> Result<BoundedPage<Recordset>, StoreError> {
        let read = |row| match within {
            Within::Zone(zone) => row::of_zone(row, zone),
            Within::Owned(_) => row::recordset(row),
        };
        if self.is_bounded {
            return bounded::read(tx, rows, total, read).await;
        }
        let items = rows.into_iter().map(read).collect::<Result<_, _>>()?;
        Ok(Page { items, total: Some(total) }.into())
    }

    /// Describes the list, with its total if the counters give it.
    async fn plan<'w>(
        self,
        tx: &mut dyn Tx,
        within: Within<'w>,
    ) -> Result<(Indexes<'w>, IndexedList), StoreError> {
        let Self { filter, page, .. } = self;
        let dialect = tx.dialect();
        // `counted` is the part of the filter that the counters cover, and `matches` their number for it.
        let mut counted = RecordsetFilter::default();
        let (indexes, size, matches) = match (within, filter.zone_id) {
            (Within::Zone(zone), _) => {
                let indexes = Indexes { dialect, zone: Some(zone.id), scope: &Scope::AllProjects };
                (indexes, zone.recordset_count, Some(zone.recordset_count))
            }
            (Within::Owned(scope), Some(zone)) => {
                let size = zones::get_any(tx, zone).await?.map_or(0, |zone| zone.recordset_count);
                (Indexes { dialect, zone: Some(zone), scope }, size, None)
            }
            (Within::Owned(scope), None) => {
                let counts = Counts::of(tx, "recordsets", scope).await?;
                let kind = filter.kind.as_deref().and_then(exact_type);
                counted.kind = filter.kind.clone().filter(|_| kind.is_some());
                let matches = counts.matching(|of| kind.as_ref().is_none_or(|kind| kind == of));
                (Indexes { dialect, zone: None, scope }, counts.total(), Some(matches))
            }
        };
        let mut list = IndexedList {
            list: list(within, page.sort_key),
            join: match within {
                Within::Zone(_) => String::new(),
                Within::Owned(_) => lookup(dialect, "zones", "z", "r.zone_id"),
            },
            visible: visible(within),
            filter: conditions(dialect, within, filter),
            size,
            total: matches.filter(|_| *filter == counted),
            all: vec![indexes.all()],
            narrower: indexes.narrower(filter),
            parts: indexes.part(page.sort_key).map(|part| vec![part]),
        };
        if let (Within::Owned(_), Some(_)) = (within, filter.zone_id) {
            // The ranges of a zone do not imply the project.
            list.filter.append(&list.visible);
        }
        if let Some(matches) = matches
            && *filter == (RecordsetFilter { status: Some("ACTIVE".into()), ..counted.clone() })
        {
            // ACTIVE recordsets are what the few others leave.
            let mut filter = conditions(dialect, within, &counted);
            let status = status(&mut filter, within);
            filter.push(&format!(" AND {status} <> 'ACTIVE'"));
            let others = IndexedList { filter, narrower: vec![vec![indexes.unpropagated()]], ..list.clone() };
            list.total = others.count_if_few(tx, page).await?.map(|others| matches.saturating_sub(others));
        }
        Ok((indexes, list))
    }

    async fn exact_then_others(
        self,
        tx: &mut dyn Tx,
        indexes: &[Indexes<'_>],
        mut others: IndexedList,
    ) -> Result<(Vec<Row>, u64), ListError> {
        let name = self.filter.name.as_deref().unwrap_or_default().to_ascii_lowercase();
        let named = indexes.iter().map(|indexes| indexes.named(&name)).collect();
        let mut exact = IndexedList { narrower: vec![named], ..others.clone() };
        exact.filter.push(" AND r.name_key = ").bind(name.as_str());
        others.filter.push(" AND r.name_key <> ").bind(name.as_str());
        let by_name = List { sort: sort(RecordsetSortKey::Name), ..others.list.clone() };
        let (mut first, mut rest) = (self.page.clone(), self.page.clone());
        match self.page.marker {
            Some(marker) if by_name.former_key(tx, marker).await? != Value::Text(name) => first.limit = 0,
            _ => rest.marker = None,
        }
        let (mut rows, exact) = exact.page(tx, &first, self.effort).await?;
        rest.limit -= rows.len() as u64;
        let (more, others) = others.page(tx, &rest, self.effort).await?;
        rows.extend(more);
        Ok((rows, exact + others))
    }
}

/// The list of a set of recordsets. Its `former` also selects the current ones.
fn list(within: Within<'_>, key: RecordsetSortKey) -> List {
    match within {
        Within::Zone(zone) => of_zone(zone.id, key),
        Within::Owned(scope) => List {
            columns: COLUMNS,
            from: "recordsets r",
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

/// The unfiltered list of a zone in its default order, in one round trip. It does not join `zones`: with the join,
/// PostgreSQL assumes that a new zone is small, and reads and sorts all of it for each page.
async fn by_creation(
    tx: &mut dyn Tx,
    zone: ZoneId,
    scope: &Scope,
    listing: Listing<'_>,
) -> Result<Option<BoundedPage<Recordset>>, StoreError> {
    let page = listing.page;
    if page.limit <= SMALL_PAGE_ROWS {
        tx.expect_few();
    }
    let list = listing.selecting(of_zone(zone, page.sort_key));
    let of_zone = list.former.clone();
    let Query { sql, args } = list.query(&of_zone, of_zone.clone(), page);
    let mut results = tx.query_all(vec![zones::get_query(zone), (sql.into(), args)]).await?.into_iter();
    let mut next = || results.next().unwrap_or_default();
    let (zone, rows) = (next().pop().map(zones::read).transpose()?, next());
    let Some(zone) = zones::seen_by(tx, zone, scope).await? else { return Ok(None) };
    let rows = list.checked(tx, of_zone.clone(), of_zone, page, rows).await?;
    listing.decode(tx, Within::Zone(&zone), rows, zone.recordset_count).await.map(Some)
}

fn visible(within: Within<'_>) -> Query {
    let mut query = Query::default();
    match within {
        Within::Zone(zone) => query.push(" AND r.zone_id = ").bind(zone.id),
        Within::Owned(scope) => query.and_owned("r.project_id", scope),
    };
    query
}

/// The SQL for a recordset's status. It binds its arguments in `query`.
fn status(query: &mut Query, within: Within<'_>) -> String {
    match within {
        Within::Zone(Zone { progress, .. }) => {
            row::status(&query.argument(progress.propagated), &query.argument(progress.failed))
        }
        Within::Owned(_) => row::status("z.propagated_generation", "z.failed_generation"),
    }
}

fn conditions(dialect: Dialect, within: Within<'_>, filter: &RecordsetFilter) -> Query {
    let mut query = Query::default();
    if let Within::Owned(_) = within {
        query.push(" AND z.deleted = '0'");
    }
    if let Some(wanted) = filter.status.as_deref() {
        let column = status(&mut query, within);
        query.and_text(dialect, &column, Some(wanted));
    }
    query
        .and_name(dialect, "r.name_key", filter.name.as_deref())
        .and_type(dialect, "r.kind", filter.kind.as_deref())
        .and_decimal(dialect, "r.ttl", filter.ttl.as_deref())
        .and_caseless(dialect, "r.description", filter.description.as_deref());
    if let Some(zone) = filter.zone_id {
        query.push(" AND r.zone_id = ").bind(zone);
    }
    if let Some(data) = filter.data.as_deref() {
        // Matching the JSON text first spares most rows the decoding. JSON escapes none of these characters.
        let is_plain = |c: char| c.is_ascii_graphic() && c != '"' && c != '\\';
        if let Some(longest) = data.split(|c| c == '*' || !is_plain(c)).max_by_key(|run| run.len()) {
            query.and_ascii_caseless(dialect, "r.records", Some(&format!("*{longest:.100}*")));
        }
        // Not EXISTS, which both engines may turn into a join that loses the order of the index.
        let each = dialect.each_text("r.records");
        query.push(" AND (SELECT count(*) FROM ").push(&each).push(" WHERE TRUE");
        query.and_ascii_caseless(dialect, "d.value", Some(data)).push(") > 0");
    }
    query
}

fn may_mention(dialect: Dialect, value: &Mention) -> Query {
    let mut query = Query::new(" AND r.kind NOT IN ");
    query.bind_list(value.absent_from().iter().copied());
    if let Mention::Address(IpAddr::V4(address)) = value {
        // An IPv4 address has one spelling, apart from the generic form, which begins with a backslash.
        query.push(" AND (r.kind <> 'A'");
        for literal in [address.to_string().as_str(), "\\"] {
            query
                .push(" OR r.records")
                .push(dialect.matches())
                .bind(dialect.pattern_around(&["", literal, ""]));
        }
        query.push(")");
    }
    query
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
