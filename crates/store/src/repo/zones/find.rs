//! Paginated zone lists.
//!
//! Invariants: a zone shared with the caller's project is listed once, like the project's own zones.

use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::page::{Page, PageRequest, Scope, ZoneFilter, ZoneSortKey};
use ordain_domain::zone::Zone;

use super::super::list::counts::Counts;
use super::super::list::indexed::IndexedList;
use super::super::list::range::{self, Candidates, Part, Range, ZONES_BY_ID, ZONES_BY_NAME, lookup};
use super::super::list::{List, owned};
use super::super::{Effort, ListError};
use super::row::{self, COLUMNS, FROM};
use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::sql::{Query, is_exact, name_has_prefix};
use crate::value::Value;

/// The condition of the indexes for lists. Every name satisfies it; V0016 says why it is there.
pub(in crate::repo) const LISTED: &str = " AND z.deleted = '0' AND z.name <> ''";
/// Selects the zones that are not ACTIVE as one index range: every other status sorts after it.
pub(in crate::repo) const NOT_ACTIVE: &str = " AND z.status > 'ACTIVE'";

/// Returns a page of the zones visible in `scope`. Fails with [`StoreError::MarkerNotFound`] for an unknown or
/// invisible marker.
pub async fn find(
    tx: &mut dyn Tx,
    scope: &Scope,
    filter: &ZoneFilter,
    page: &PageRequest<ZoneSortKey>,
) -> Result<Page<Zone>, StoreError> {
    list(tx, scope, filter, page, Effort::Search).await.map_err(ListError::into_store_error)
}

/// Like [`find`], with a limit on the effort.
pub async fn list(
    tx: &mut dyn Tx,
    scope: &Scope,
    filter: &ZoneFilter,
    page: &PageRequest<ZoneSortKey>,
    effort: Effort,
) -> Result<Page<Zone>, ListError> {
    range::configure(tx).await?;
    let dialect = tx.dialect();
    let own = Counts::of(tx, "zones", scope).await?;
    let mut indexes = Indexes { dialect, scope, shared_with: None };
    let mut shared = Counts::default();
    if let Scope::Project(Some(project)) = scope {
        let mut query = shared_zones(dialect, project, "z.kind, count(*) AS n");
        query.push(" GROUP BY z.kind");
        shared = Counts::read(tx, query).await?;
        indexes.shared_with = (shared.total() > 0).then_some(project);
    }
    let list = |filter: &ZoneFilter| IndexedList {
        list: List {
            columns: COLUMNS,
            from: FROM,
            id: "z.id",
            sort: sort(page.sort_key),
            former: former(scope),
        },
        join: String::new(),
        visible: indexes.visible(),
        filter: conditions(dialect, filter),
        size: own.total() + shared.total(),
        total: None,
        all: indexes.with_shared(Candidates::of(&indexes.by_creation(), &["z.created_at"])),
        narrower: indexes.narrower(filter),
        parts: indexes.parts(page.sort_key),
    };
    // The counters give the total if only the type is filtered. ACTIVE zones are what the few others leave of it.
    let kind = filter.kind.as_deref().filter(|kind| is_exact(kind));
    let by_kind = ZoneFilter {
        kind: kind.map(str::to_owned),
        hide_catalogs: filter.hide_catalogs,
        ..ZoneFilter::default()
    };
    let is_wanted =
        |of: &str| kind.is_none_or(|kind| kind == of) && !(filter.hide_catalogs && of == "CATALOG");
    let of_kind = own.matching(is_wanted) + shared.matching(is_wanted);
    let total = if *filter == by_kind {
        Some(of_kind)
    } else if *filter == (ZoneFilter { status: Some("ACTIVE".into()), ..by_kind.clone() }) {
        let mut others =
            IndexedList { narrower: vec![indexes.with_shared(indexes.not_active())], ..list(&by_kind) };
        others.filter.push(NOT_ACTIVE);
        others.count_if_few(tx, page).await?.map(|others| of_kind.saturating_sub(others))
    } else {
        None
    };
    let (rows, total) = IndexedList { total, ..list(filter) }.page(tx, page, effort).await?;
    let items = rows.into_iter().map(row::zone).collect::<Result<_, _>>()?;
    Ok(Page { items, total: Some(total) })
}

/// Like [`list`], as if only the zones `ids` existed.
pub async fn list_among(
    tx: &mut dyn Tx,
    ids: &[ZoneId],
    scope: &Scope,
    filter: &ZoneFilter,
    page: &PageRequest<ZoneSortKey>,
    effort: Effort,
) -> Result<Page<Zone>, ListError> {
    range::configure(tx).await?;
    let dialect = tx.dialect();
    let mut among = Query::new(" AND z.id IN ");
    among.bind_set(ids.iter().copied().map(Value::from).collect());
    let shared_with = match scope {
        Scope::Project(project) => project.as_ref(),
        Scope::AllProjects => None,
    };
    let (mut visible, mut former) = (Indexes { dialect, scope, shared_with }.visible(), former(scope));
    visible.append(&among);
    former.append(&among);
    let by_id = Range::new(dialect, "zones", "z", ZONES_BY_ID).and(|query| query.append(&among));
    let list = IndexedList {
        list: List { columns: COLUMNS, from: FROM, id: "z.id", sort: sort(page.sort_key), former },
        join: String::new(),
        visible,
        filter: conditions(dialect, filter),
        size: ids.len() as u64,
        total: None,
        all: vec![Candidates::of(&by_id, &["z.id"])],
        narrower: Vec::new(),
        parts: None,
    };
    let (rows, total) = list.page(tx, page, effort).await?;
    Ok(Page { items: rows.into_iter().map(row::zone).collect::<Result<_, _>>()?, total: Some(total) })
}

fn conditions(dialect: Dialect, filter: &ZoneFilter) -> Query {
    let mut query = Query::default();
    query
        .and_name(dialect, "z.name_key", filter.name.as_deref())
        .and_text(dialect, "z.kind", filter.kind.as_deref())
        .and_caseless(dialect, "z.email", filter.email.as_deref())
        .and_text(dialect, "z.status", filter.status.as_deref())
        .and_caseless(dialect, "z.description", filter.description.as_deref())
        .and_decimal(dialect, "z.ttl", filter.ttl.as_deref());
    if filter.hide_catalogs {
        query.push(" AND z.kind <> 'CATALOG'");
    }
    query
}

/// The indexes of the zones in a scope.
struct Indexes<'a> {
    dialect: Dialect,
    scope: &'a Scope,
    /// The scope's project, if other projects share zones with it.
    shared_with: Option<&'a ProjectId>,
}

impl Indexes<'_> {
    /// The conditions that a zone is owned by or shared with the scope's project.
    fn visible(&self) -> Query {
        let mut query = Query::new(" AND z.deleted = '0'");
        match self.shared_with {
            Some(project) => {
                let project = query.argument(project);
                query.push(&format!(
                    " AND (z.project_id = {project} OR (SELECT count(*) FROM shares s \
                     WHERE s.zone_id = z.id AND s.target_project_id = {project}) > 0)"
                ))
            }
            None => query.and_owned("z.project_id", self.scope),
        };
        query
    }

    /// All zones of an index, whatever the scope.
    fn whole(&self, index: &str) -> Range {
        Range::new(self.dialect, "zones", "z", index).and(|query| query.push(LISTED))
    }

    /// The scope's own zones, in the index for all projects or in the one that begins with the project.
    fn own(&self, of_all: &str, of_project: &str) -> Range {
        self.whole(if *self.scope == Scope::AllProjects { of_all } else { of_project }).owned_by(self.scope)
    }

    fn by_creation(&self) -> Range {
        self.own("zones_created", "zones_project")
    }

    fn by_name(&self) -> Range {
        self.own(ZONES_BY_NAME, "zones_project_name")
    }

    fn by_status(&self) -> Range {
        self.own("zones_status", "zones_project_status")
    }

    fn not_active(&self) -> Candidates {
        Candidates::of(&self.by_status().and(|query| query.push(NOT_ACTIVE)), &["z.status", "z.id"])
    }

    fn shared(&self) -> Option<Candidates> {
        let project = self.shared_with?;
        Some(Candidates::selected("z", |columns| shared_zones(self.dialect, project, columns)))
    }

    fn with_shared(&self, own: Candidates) -> Vec<Candidates> {
        std::iter::once(own).chain(self.shared()).collect()
    }

    /// The index ranges that the filter selects.
    fn narrower(&self, filter: &ZoneFilter) -> Vec<Vec<Candidates>> {
        let mut found = Vec::new();
        let name = filter.name.as_deref();
        if let Some(name) = name.filter(|name| name_has_prefix(name)) {
            let range = self.by_name().and(|query| query.and_name_range("z.name_key", name));
            found.push(self.with_shared(Candidates::of(&range, &["z.name_key"])));
        }
        if let Some(end) = name.and_then(reversed_suffix) {
            let range = self.whole("zones_name_rev").and(|query| query.and_starts("z.name_rev", &end));
            found.push(vec![Candidates::of(&range, &["z.name_rev"])]);
        }
        if let Some(status) = filter.status.as_deref().filter(|status| is_exact(status)) {
            let range = self.by_status().and(|query| query.and_equal("z.status", status));
            found.push(self.with_shared(Candidates::of(&range, &["z.status", "z.id"])));
        }
        let of_kind = |index, condition, column| {
            vec![Candidates::of(&self.whole(index).and(|query| query.push(condition)), &[column])]
        };
        found.extend(match filter.kind.as_deref() {
            Some("SECONDARY") => {
                Some(of_kind("zones_refresh", " AND z.kind = 'SECONDARY'", "z.transferred_at"))
            }
            Some("CATALOG") => Some(of_kind("zones_catalog", " AND z.kind = 'CATALOG'", "z.pool_id")),
            _ => None,
        });
        found
    }

    /// The visible zones in the order of `key`, or `None` if they must be sorted.
    fn parts(&self, key: ZoneSortKey) -> Option<Vec<Part>> {
        let own = match key {
            ZoneSortKey::CreatedAt => Part::Sorted(self.by_creation(), sort(key)),
            ZoneSortKey::Name => Part::Grouped(self.by_name(), sort(key)),
            ZoneSortKey::Status => Part::Sorted(self.by_status(), sort(key)),
            _ => return None,
        };
        Some(std::iter::once(own).chain(self.shared().map(Part::Unsorted)).collect())
    }
}

/// Selects `columns` of the zones that other projects share with `project`.
fn shared_zones(dialect: Dialect, project: &ProjectId, columns: &str) -> Query {
    let zones = lookup(dialect, "zones", "z", "s.zone_id");
    let mut query = Query::new(&format!("SELECT {columns} FROM shares s{zones} WHERE z.deleted = '0'"));
    let project = query.argument(project);
    query.push(&format!(
        " AND s.target_project_id = {project} AND (z.project_id IS NULL OR z.project_id <> {project})"
    ));
    query
}

/// Selects the zones that the caller's project owned, or that were recently shared with it.
fn former(scope: &Scope) -> Query {
    let Scope::Project(Some(project)) = scope else { return owned("z.project_id", scope) };
    let mut query = Query::new(" WHERE (z.project_id = ");
    query
        .bind(project)
        .push(" OR EXISTS (SELECT 1 FROM tombstones s WHERE s.source = 'shares' AND s.zone_id = z.id");
    query.push(" AND s.target_project_id = ").bind(project).push("))");
    query
}

/// Returns the reversed literal suffix after the last wildcard, which is a prefix of `name_rev` in all matches.
fn reversed_suffix(text: &str) -> Option<String> {
    let (_, end) = text.rsplit_once('*')?;
    (!end.is_empty()).then(|| end.chars().rev().map(|c| c.to_ascii_lowercase()).collect())
}

const fn sort(key: ZoneSortKey) -> &'static str {
    match key {
        ZoneSortKey::CreatedAt => "z.created_at",
        ZoneSortKey::Id => "z.id",
        ZoneSortKey::UpdatedAt => "COALESCE(z.updated_at, -1)",
        ZoneSortKey::Name => "z.name_key",
        ZoneSortKey::TenantId => "COALESCE(z.project_id, '')",
        ZoneSortKey::Serial => "z.serial",
        ZoneSortKey::Ttl => "z.ttl",
        ZoneSortKey::Status => "z.status",
    }
}
