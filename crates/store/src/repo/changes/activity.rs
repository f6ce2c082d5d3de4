//! Lists the changes of many zones from the journal, and marks a zone's creation and deletion there.
//!
//! A page is first looked for among the journal's newest entries. If those do not fill it, the caller's zones are read
//! one by one, as a search. Neither way reads more as other projects' journals grow.
//!
//! The newest entries are the next 5000 after the marker.
//!
//! Invariants:
//! - A change is listed by its first entry, which has its author. A partly trimmed change is therefore not listed.
//! - Any writer can reuse an edit's id, so an edit consists of the changes of its first author. An undo may have
//!   several authors, because a colleague can complete it.
//! - A marker has no records on either side, so transfers and earlier releases take it for an entry without effect.

use ordain_domain::auth::api_token::USER_PREFIX;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::page::Scope;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::activity::{Change, ChangeKind, Changes, OriginFilter, Position, Selection};
use ordain_domain::zone::edit_id::EditId;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{Author, UPDATE_KEY_PREFIX, fold};

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::list::range::{self, lookup};
use crate::repo::{Effort, ListError, journal, zones};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

const MAX_CHANGES: u64 = 100;
/// A page ends with the change that reaches this size, and a larger change is shortened.
const PAGE_BYTES: u64 = 1 << 20;
/// The size up to which a change can be undone. It must fit into a message.
const UNDO_BYTES: u64 = 28 << 20;
/// The journal entries that a list reads before it becomes a search.
const RECENT_ENTRIES: u64 = 5000;
/// The numbers that markers have in `after_ttl`. That column has no other meaning in an entry without records.
const MARKERS: [(ChangeKind, i64); 3] =
    [(ChangeKind::Created, 1), (ChangeKind::Deleted, 2), (ChangeKind::Undeleted, 3)];

/// Journals who has created, deleted or undeleted a zone. It must be the first entry of its generation.
pub async fn mark(
    tx: &mut dyn Tx,
    zone: &Zone,
    kind: ChangeKind,
    at: Timestamp,
    author: &Author,
) -> Result<(), StoreError> {
    let insert = "INSERT INTO zone_journal (zone_id, generation, seq, name, kind, after_ttl, at, request_id, user_id, \
                  project_id) VALUES";
    // A zone that is signed from the start is already in its second generation.
    let generation = if kind == ChangeKind::Created { Generation::FIRST } else { zone.progress.generation };
    let number = MARKERS.iter().find(|(marked, _)| *marked == kind).map(|(_, number)| *number);
    let (request, user, project) =
        (author.request.as_deref(), author.user.as_deref(), author.project.as_ref());
    let row =
        args![zone.id, generation, 0_i64, zone.name.as_str(), "TYPE0", number, at, request, user, project];
    tx.insert_later(insert.into(), vec![row]).await
}

/// The changes that a caller has asked for.
#[derive(Debug)]
pub struct Listing<'a> {
    pub scope: &'a Scope,
    /// The zones of the caller's token, if it has rules.
    pub among: Option<&'a [ZoneId]>,
    pub selection: &'a Selection,
    pub origin: OriginFilter,
}

impl Listing<'_> {
    /// Returns a page, and the zones of its changes.
    pub async fn page(&self, tx: &mut dyn Tx, effort: Effort) -> Result<(Changes, Vec<Zone>), ListError> {
        let limit = self.selection.limit.clamp(1, MAX_CHANGES);
        let (mut page, mut zones, mut bytes) = (Changes::default(), Vec::<Zone>::new(), 0);
        // One zone's change is read to undo it, which needs its records.
        let budget = if self.selection.zone_id.is_some() { UNDO_BYTES } else { PAGE_BYTES };
        let author = self.author_of_edit(tx, effort).await?;
        for mut first in self.first_entries(tx, limit + 1, effort, author.as_ref(), "DESC").await? {
            if page.items.len() as u64 == limit || bytes >= PAGE_BYTES {
                page.next = page.items.last().map(|last| last.position);
                break;
            }
            let zone = zones::read_from(&mut first)?;
            page.items.push(load(tx, &zone, first, budget, &mut bytes).await?);
            if zones.iter().all(|known| known.id != zone.id) {
                zones.push(zone);
            }
        }
        Ok((page, zones))
    }

    /// The author of the oldest change of the selected edit.
    async fn author_of_edit(&self, tx: &mut dyn Tx, effort: Effort) -> Result<Option<Author>, ListError> {
        if self.origin.edit.is_none_or(EditId::is_undo) {
            return Ok(None);
        }
        // The oldest change may be before the journal's newest entries.
        if effort == Effort::Indexed && self.selection.zone_id.is_none() {
            return Err(ListError::NeedsSearch);
        }
        let selection = &Selection { zone_id: self.selection.zone_id, ..Selection::default() };
        let mut oldest = Listing { selection, ..*self }.first_entries(tx, 1, effort, None, "ASC").await?;
        Ok(oldest.first_mut().map(read_author).transpose()?)
    }

    async fn first_entries(
        &self,
        tx: &mut dyn Tx,
        limit: u64,
        effort: Effort,
        author: Option<&Author>,
        direction: &str,
    ) -> Result<Vec<Row>, ListError> {
        let (dialect, Selection { zone_id, after, since, .. }) = (tx.dialect(), self.selection);
        let mut query = Query::new(&format!(
            "SELECT {}, c.* FROM (SELECT j.zone_id, j.generation AS number, j.at, j.request_id, j.user_id, \
             j.project_id AS author_project, CASE WHEN j.kind = 'TYPE0' THEN j.after_ttl END AS marker, j.unserved, \
             z.deleted <> '0' AS is_gone FROM ",
            zones::COLUMNS
        ));
        let (mut floor, mut source) = (None, Query::new("zone_journal j"));
        match (zone_id, effort, self.scope) {
            (Some(_), ..) => {}
            (None, Effort::Indexed, _) => {
                floor = start_of_recent(tx, *after).await?.filter(|floor| Some(*floor) > *since);
            }
            (None, Effort::Search, Scope::Project(Some(project))) => {
                range::configure(tx).await?;
                source = entries_of(dialect, project);
            }
            (None, Effort::Search, _) => {}
        }
        query.append(&source).push(&lookup(dialect, "zones", "z", "j.zone_id"));
        query.push(" WHERE j.seq = 0 AND (j.user_id IS NOT NULL OR j.project_id IS NOT NULL)");
        self.and_visible(&mut query);
        self.and_selected(&mut query, dialect);
        if let Some(Author { user, project, .. }) = author {
            query.and_equal("COALESCE(j.user_id, '')", user.as_deref().unwrap_or_default());
            query.and_equal("COALESCE(j.project_id, '')", project.as_ref().map_or("", ProjectId::as_str));
        }
        if let Some(start) = floor.or(*since) {
            query.push(" AND j.at >= ").bind(start);
        }
        let keys: &[&str] = if zone_id.is_some() { &["number"] } else { &["at", "zone_id", "number"] };
        let order = Vec::from_iter(keys.iter().map(|key| format!("{key} {direction}"))).join(", ");
        query.push(&format!(" ORDER BY {order} LIMIT ")).bind(limit);
        query.push(&format!(") c{} ORDER BY {order}", lookup(dialect, "zones", "z", "c.zone_id")));
        let rows = tx.rows(query.sql, query.args).await?;
        if floor.is_some() && (rows.len() as u64) < limit { Err(ListError::NeedsSearch) } else { Ok(rows) }
    }

    /// A share or a token's rule shows only what the zone's own history does: no creation, and no deleted zone.
    fn and_visible(&self, query: &mut Query) {
        const IN_HISTORY: &str = "j.generation > 1 AND z.deleted = '0'";
        if let Some(ids) = self.among {
            query
                .push(&format!(" AND {IN_HISTORY} AND z.id IN "))
                .bind_set(ids.iter().copied().map(Value::from).collect());
        }
        match self.scope {
            Scope::AllProjects => query,
            Scope::Project(None) => query.push(" AND z.project_id IS NULL"),
            Scope::Project(Some(project)) => {
                let project = query.argument(project);
                query.push(&format!(
                    " AND (z.project_id = {project} OR {IN_HISTORY} AND z.id IN \
                     (SELECT s.zone_id FROM shares s WHERE s.target_project_id = {project}))"
                ))
            }
        };
    }

    fn and_selected(&self, query: &mut Query, dialect: Dialect) {
        let Selection { zone_id, generation, user, name, after, .. } = self.selection;
        if let Some(zone) = zone_id {
            query.and_equal("j.zone_id", *zone);
        }
        if let Some(generation) = generation {
            query.and_equal("j.generation", *generation);
        }
        if let Some(user) = user {
            let ids = ["", USER_PREFIX, UPDATE_KEY_PREFIX].map(|prefix| format!("{prefix}{user}"));
            // A key's name may have been given with its final dot.
            let ids = ids.into_iter().chain([format!("{UPDATE_KEY_PREFIX}{user}.")]);
            query.push(" AND j.user_id IN ").bind_list(ids);
        }
        if self.origin.without_update_keys {
            query.push(&format!(" AND COALESCE(j.user_id, '') NOT LIKE '{UPDATE_KEY_PREFIX}%'"));
        }
        if let Some(edit) = self.origin.edit {
            query.and_starts("j.request_id", &edit.request_prefix());
        }
        if name.is_some() {
            query.push(" AND (SELECT count(*) FROM zone_journal e WHERE e.zone_id = j.zone_id");
            query.push(" AND e.generation = j.generation AND e.kind <> 'SOA'");
            query.and_name(dialect, "lower(e.name)", name.as_deref()).push(") > 0");
        }
        if let Some(after) = after {
            let at = query.argument(after.at);
            query.push(&format!(" AND j.at <= {at} AND (j.at < {at} OR (j.zone_id, j.generation) < ("));
            query.bind(after.zone_id).push(", ").bind(after.generation).push("))");
        }
    }
}

/// The time [`RECENT_ENTRIES`] before a page's start. `None` if the journal has fewer.
async fn start_of_recent(tx: &mut dyn Tx, after: Option<Position>) -> Result<Option<Timestamp>, StoreError> {
    let sql = format!(
        "SELECT at FROM zone_journal WHERE at <= $1 ORDER BY at DESC LIMIT 1 OFFSET {RECENT_ENTRIES}"
    );
    let start = after.map_or(i64::MAX, |after| after.at.micros());
    tx.row(sql, args![start]).await?.map(|mut row| row.time("at")).transpose()
}

/// The entries `j` of a project's live, deleted and shared zones, in a join that neither engine can reorder.
fn entries_of(dialect: Dialect, project: &ProjectId) -> Query {
    let mut query = Query::default();
    let project = query.argument(project);
    query.push(&format!(
        "(SELECT id FROM zones WHERE project_id = {project} AND deleted = '0' \
         UNION SELECT id FROM zones WHERE project_id = {project} AND deleted <> '0' \
         UNION SELECT zone_id FROM shares WHERE target_project_id = {project}) own CROSS JOIN "
    ));
    query.push(match dialect {
        Dialect::Sqlite => "zone_journal j ON j.zone_id = own.id",
        Dialect::Postgres => "LATERAL (SELECT * FROM zone_journal WHERE zone_id = own.id OFFSET 0) j",
    });
    query
}

/// Reads the change that starts with the entry `first`, and adds its size to `bytes`. It is shortened if it
/// exceeds `budget`.
async fn load(
    tx: &mut dyn Tx,
    zone: &Zone,
    mut first: Row,
    budget: u64,
    bytes: &mut u64,
) -> Result<Change, StoreError> {
    let position =
        Position { at: first.time("at")?, zone_id: zone.id, generation: first.generation("number")? };
    let source = "FROM zone_journal WHERE zone_id = $1 AND generation = $2 AND kind NOT IN ('SOA', 'TYPE0')";
    let sql = format!("SELECT CAST(COALESCE(SUM({}), 0) AS BIGINT) AS n {source}", journal::ENTRY_BYTES);
    let size = tx.count(sql, args![zone.id, position.generation]).await?;
    *bytes += size;
    let is_large = size > budget;
    let (columns, order) = if is_large {
        (journal::WITHOUT_RECORDS, format!("is_managed, seq LIMIT {}", journal::SHORTENED_ENTRIES))
    } else {
        (journal::WHOLE, "seq".to_owned())
    };
    let sql = format!("SELECT {columns}, {} AS is_managed {source} ORDER BY {order}", journal::IS_MANAGED);
    let (mut of_users, mut managed) = (Vec::new(), Vec::new());
    for mut row in tx.rows(sql, args![zone.id, position.generation]).await? {
        let entries = if row.bool("is_managed")? { &mut managed } else { &mut of_users };
        entries.push(journal::set_change(row)?.1);
    }
    let marker = first.int_opt("marker")?;
    let (kind, entries) = match MARKERS.iter().find(|(_, number)| Some(*number) == marker) {
        Some((kind, _)) => (*kind, Vec::new()),
        None if of_users.is_empty() => (ChangeKind::Settings, managed),
        None => (ChangeKind::Records, of_users),
    };
    // Without their records, most replacements would fold to nothing.
    let sets = if is_large { entries } else { fold(entries) };
    Ok(Change {
        position,
        zone_name: zone.name.clone(),
        is_zone_deleted: first.bool("is_gone")? || zone.progress.is_deleting(),
        author: read_author(&mut first)?,
        kind,
        is_shortened: is_large && !sets.is_empty(),
        sets,
        zone_ttl: journal::unserved(&mut first)?.zone_ttl,
    })
}

fn read_author(first: &mut Row) -> Result<Author, StoreError> {
    Ok(Author {
        request: first.text_opt("request_id")?,
        user: first.text_opt("user_id")?,
        project: first.text_opt("author_project")?.map(ProjectId::new),
    })
}
