//! Zone shares.
//!
//! Invariants: a zone is shared with each project at most once.

use ordain_domain::ids::{ProjectId, ShareId, ZoneId};
use ordain_domain::page::{Page, PageRequest, PlainSortKey, Scope};
use ordain_domain::tenancy::share::Share;
use ordain_domain::time::Timestamp;
use uuid::Uuid;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::List;
use crate::sql::Query;
use crate::table::{self, Table, columns};
use crate::value::args;

columns! {
    Share in "shares" as "s";
    fixed { zone_id, project_id, target_project_id, created_at, updated_at }
}

const COLUMNS: &str = Share::COLUMNS;
const FROM: &str = "shares s JOIN zones z ON z.id = s.zone_id";
/// The unique constraint on zone and target project.
pub const TAKEN: &str = "shares_zone_id_target_project_id";

/// Shares a zone of `owner` with `target`. Violates [`TAKEN`] if that share already exists.
pub async fn insert(
    tx: &mut dyn Tx,
    id: Uuid,
    zone: ZoneId,
    owner: &ProjectId,
    target: &ProjectId,
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO shares (id, zone_id, project_id, target_project_id, created_at) \
               VALUES ($1, $2, $3, $4, $5)";
    tx.run(sql, args![id, zone, owner, target, now]).await?;
    Ok(())
}

pub async fn is_shared_with(tx: &mut dyn Tx, zone: ZoneId, project: &ProjectId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS one FROM shares WHERE zone_id = $1 AND target_project_id = $2";
    Ok(tx.row(sql, args![zone, project]).await?.is_some())
}

/// Deletes all shares of a zone and returns their number.
pub async fn delete_all(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    tx.run("DELETE FROM shares WHERE zone_id = $1", args![zone]).await
}

/// True if a zone is shared with any project.
pub async fn has_any(tx: &mut dyn Tx, zone: ZoneId) -> Result<bool, StoreError> {
    Ok(tx.row("SELECT 1 AS one FROM shares WHERE zone_id = $1 LIMIT 1", args![zone]).await?.is_some())
}

/// Returns a share if the caller's project is its target or owns the zone.
pub async fn get(
    tx: &mut dyn Tx,
    zone: ZoneId,
    id: ShareId,
    scope: &Scope,
) -> Result<Option<Share>, StoreError> {
    let mut query = visible(zone, scope);
    query.push(" AND s.id = ").bind(id);
    let sql = format!("SELECT {COLUMNS} FROM {FROM}{}", query.sql);
    tx.row(sql, query.args).await?.map(table::read).transpose()
}

/// Returns a page of the zone's shares visible in `scope`. Fails with [`StoreError::MarkerNotFound`] for an unknown
/// marker.
pub async fn find(
    tx: &mut dyn Tx,
    zone: ZoneId,
    scope: &Scope,
    target: Option<&str>,
    page: &PageRequest<PlainSortKey>,
) -> Result<Page<Share>, StoreError> {
    let dialect = tx.dialect();
    let mut former = Query::new(" WHERE s.zone_id = ");
    former.bind(zone);
    if let Scope::Project(project) = scope {
        let project = former.argument(project.as_ref());
        former.push(&format!(
            " AND (s.target_project_id = {project} \
             OR (SELECT z.project_id FROM zones z WHERE z.id = s.zone_id) = {project})"
        ));
    }
    let list = List { from: FROM, ..List::plain::<Share>(page.sort_key, former) };
    list.items(tx, visible(zone, scope), page, |query| {
        query.and_ascii_caseless(dialect, "s.target_project_id", target)
    })
    .await
}

/// Deletes a share and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: ShareId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM shares WHERE id = $1", args![id]).await? > 0)
}

/// Deletes the zone's share with `target`, if any.
pub async fn delete_with(tx: &mut dyn Tx, zone: ZoneId, target: &ProjectId) -> Result<(), StoreError> {
    let sql = "DELETE FROM shares WHERE zone_id = $1 AND target_project_id = $2";
    tx.run(sql, args![zone, target]).await?;
    Ok(())
}

fn visible(zone: ZoneId, scope: &Scope) -> Query {
    let mut query = Query::new(" WHERE z.deleted = '0' AND s.zone_id = ");
    query.bind(zone);
    match scope {
        Scope::AllProjects => {}
        Scope::Project(None) => {
            query.push(" AND z.project_id IS NULL");
        }
        Scope::Project(Some(project)) => {
            query.push(" AND (s.target_project_id = ").bind(project);
            query.push(" OR z.project_id = ").bind(project).push(")");
        }
    }
    query
}
