//! Zone imports and exports as durable jobs.
//!
//! Invariants:
//! - A job is pending until its outcome is written, which happens once.
//! - A process leases a job while working on it. Another one may take over after the lease expires.
//! - Each lease has a greater fencing token than the previous one.

use std::time::Duration;

use ordain_domain::ids::{ProjectId, TaskId};
use ordain_domain::page::{Page, PageRequest, PlainSortKey, Scope, TaskFilter};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::task::{Task, TaskKind, TaskOutcome};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::{List, owned};
use crate::sql::Query;
use crate::table::{self, Table, columns};
use crate::value::args;

columns! {
    Task in "tasks" as "t";
    fixed { kind, project_id, zone_id, status, version, created_at }
    selected { message, location, updated_at }
    inserted(task) { progress = 0_i64, fence = 0_i64, expires_at = task.created_at }
}

const COLUMNS: &str = Task::COLUMNS;

/// Longer than any real lease. A lease that expires later than this was taken before the clock was set back.
const MAX_LEASE: Duration = Duration::from_secs(60);

/// A leased job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    pub task: Task,
    /// The job's input.
    pub body: String,
    /// The lease's fencing token, starting at 1.
    pub hold: u64,
    /// The progress saved under earlier leases.
    pub progress: u64,
}

/// Inserts a job with its input `body`.
pub async fn insert(tx: &mut dyn Tx, task: &Task, body: &str) -> Result<(), StoreError> {
    table::insert(tx, task).await?;
    if !body.is_empty() {
        tx.run("INSERT INTO task_orders (task_id, body) VALUES ($1, $2)", args![task.id, body]).await?;
    }
    Ok(())
}

/// Returns a job if it is visible in `scope`.
pub async fn get(
    tx: &mut dyn Tx,
    kind: TaskKind,
    id: TaskId,
    scope: &Scope,
) -> Result<Option<Task>, StoreError> {
    let mut query = visible(kind, scope);
    query.push(" AND t.id = ").bind(id);
    let sql = format!("SELECT {COLUMNS} FROM tasks t{}", query.sql);
    tx.row(sql, query.args).await?.map(table::read).transpose()
}

/// Returns a page of the jobs in `scope`. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    kind: TaskKind,
    scope: &Scope,
    filter: &TaskFilter,
    page: &PageRequest<PlainSortKey>,
) -> Result<Page<Task>, StoreError> {
    let dialect = tx.dialect();
    let list = List::plain::<Task>(page.sort_key, visible(kind, scope));
    list.items(tx, visible(kind, scope), page, |query| {
        query.and_ascii_caseless(dialect, "t.status", filter.status.as_deref());
        query.and_caseless(dialect, "t.message", filter.message.as_deref());
        match filter.zone_id {
            Some(zone) => query.push(" AND t.zone_id = ").bind(zone),
            None => query,
        }
    })
    .await
}

/// Deletes a job in any state and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: TaskId) -> Result<bool, StoreError> {
    let existed = tx.run("DELETE FROM tasks WHERE id = $1", args![id]).await? > 0;
    crate::repo::imports::discard(tx, id).await?;
    Ok(existed)
}

/// Returns up to `limit` pending jobs without a valid lease, longest expired first.
pub async fn free(tx: &mut dyn Tx, now: Timestamp, limit: u32) -> Result<Vec<TaskId>, StoreError> {
    Ok(free_with_projects(tx, now, limit).await?.into_iter().map(|(id, _)| id).collect())
}

/// Like [`free`], with the project of each job. Projects take turns, so that one's backlog cannot fill the list.
pub async fn free_with_projects(
    tx: &mut dyn Tx,
    now: Timestamp,
    limit: u32,
) -> Result<Vec<(TaskId, Option<ProjectId>)>, StoreError> {
    let sql = "SELECT id, project_id FROM tasks WHERE status = 'PENDING' AND (expires_at <= $1 OR expires_at > $2) \
               ORDER BY ROW_NUMBER() OVER (PARTITION BY project_id ORDER BY expires_at, id), expires_at, id LIMIT $3";
    let rows = tx.rows(sql, args![now, now.plus(MAX_LEASE), limit]).await?;
    rows.into_iter()
        .map(|mut row| Ok((row.id("id")?, row.text_opt("project_id")?.map(ProjectId::new))))
        .collect()
}

/// Leases a job until `until`. Returns `None` if it is already leased or no longer pending.
pub async fn hold(
    tx: &mut dyn Tx,
    id: TaskId,
    now: Timestamp,
    until: Timestamp,
) -> Result<Option<Held>, StoreError> {
    let sql = format!(
        "UPDATE tasks AS t SET expires_at = $1, fence = t.fence + 1 WHERE t.id = $2 AND t.status = 'PENDING' \
         AND (t.expires_at <= $3 OR t.expires_at > $4) RETURNING {}, body, fence, progress",
        COLUMNS.replace("t.", "")
    );
    let Some(mut row) = tx.row(sql, args![until, id, now, now.plus(MAX_LEASE)]).await? else {
        return Ok(None);
    };
    let order = tx.row("SELECT body FROM task_orders WHERE task_id = $1", args![id]).await?;
    // Jobs created before `task_orders` existed store the body in their own row.
    let body = order.map_or_else(|| row.text_opt("body"), |mut order| order.text_opt("body"))?;
    Ok(Some(Held {
        task: Task::decode(&mut row, ())?,
        body: body.unwrap_or_default(),
        hold: row.number("fence")?,
        progress: row.number("progress")?,
    }))
}

/// Extends a lease. Returns false if the fencing token `hold` is no longer current.
pub async fn extend_lease(
    tx: &mut dyn Tx,
    id: TaskId,
    hold: u64,
    until: Timestamp,
) -> Result<bool, StoreError> {
    let sql = "UPDATE tasks SET expires_at = $1 WHERE id = $2 AND fence = $3 AND status = 'PENDING'";
    Ok(tx.run(sql, args![until, id, hold]).await? > 0)
}

/// Saves progress and extends the lease. Returns false if the lease was lost, in which case the caller must not commit.
pub async fn save_progress(
    tx: &mut dyn Tx,
    id: TaskId,
    hold: u64,
    progress: u64,
    until: Timestamp,
) -> Result<bool, StoreError> {
    let sql =
        "UPDATE tasks SET progress = $1, expires_at = $2 WHERE id = $3 AND fence = $4 AND status = 'PENDING'";
    Ok(tx.run(sql, args![progress, until, id, hold]).await? > 0)
}

/// Writes a job's outcome and deletes its input. Returns `None` if the lease was lost, in which case the caller must
/// not commit.
pub async fn finish(
    tx: &mut dyn Tx,
    id: TaskId,
    hold: u64,
    outcome: &TaskOutcome,
    now: Timestamp,
) -> Result<Option<Task>, StoreError> {
    let sql = format!(
        "UPDATE tasks AS t SET status = $1, message = $2, zone_id = COALESCE($3, t.zone_id), location = $4, \
         body = NULL, updated_at = $5, version = t.version + 1 WHERE t.id = $6 AND t.fence = $7 \
         AND t.status = 'PENDING' RETURNING {}",
        COLUMNS.replace("t.", "")
    );
    let args = args![
        outcome.status.as_str(),
        outcome.message.as_deref(),
        outcome.zone_id,
        outcome.location.as_deref(),
        now,
        id,
        hold,
    ];
    let Some(row) = tx.row(sql, args).await? else { return Ok(None) };
    tx.run("DELETE FROM task_orders WHERE task_id = $1", args![id]).await?;
    crate::repo::imports::discard(tx, id).await?;
    table::read(row).map(Some)
}

fn visible(kind: TaskKind, scope: &Scope) -> Query {
    let mut query = owned("t.project_id", scope);
    query.push(" AND t.kind = ").bind(kind.as_str());
    query
}
