//! The zone files and reports of import jobs.
//!
//! Invariants: a file is stored in numbered parts, so that no statement or message holds a large one whole; its parts
//! are deleted with the job's outcome, with the job, or by [`discard_abandoned`].

use std::collections::HashMap;

use ordain_domain::dns::zonefile::Report;
use ordain_domain::ids::TaskId;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::Query;
use crate::value::{Value, args, json};

/// Stores one part of a file. Storing it again has no effect.
pub async fn add_part(
    tx: &mut dyn Tx,
    task: TaskId,
    part: u32,
    body: &[u8],
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO import_parts (task_id, part, created_at, body) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
    tx.run(sql, args![task, part, now, Value::Bytes(body.to_vec())]).await.map(drop)
}

/// Returns the number of stored parts and their total size in bytes.
pub async fn extent(tx: &mut dyn Tx, task: TaskId) -> Result<(u32, usize), StoreError> {
    let sql = "SELECT count(*) AS parts, CAST(COALESCE(SUM(length(body)), 0) AS BIGINT) AS size FROM import_parts \
               WHERE task_id = $1";
    let row = tx.row(sql, args![task]).await?;
    row.map_or(Ok((0, 0)), |mut row| Ok((row.number("parts")?, row.number("size")?)))
}

pub async fn part(tx: &mut dyn Tx, task: TaskId, part: u32) -> Result<Option<Vec<u8>>, StoreError> {
    let sql = "SELECT body FROM import_parts WHERE task_id = $1 AND part = $2";
    tx.row(sql, args![task, part]).await?.map(|mut row| row.bytes("body")).transpose()
}

/// Deletes a file, unless a pending job needs it.
pub async fn discard(tx: &mut dyn Tx, task: TaskId) -> Result<(), StoreError> {
    let sql = "DELETE FROM import_parts WHERE task_id = $1 \
               AND NOT EXISTS (SELECT 1 FROM tasks t WHERE t.id = $1 AND t.status = 'PENDING')";
    tx.run(sql, args![task]).await.map(drop)
}

/// Deletes the parts stored before `before` that no pending job needs.
pub async fn discard_abandoned(tx: &mut dyn Tx, before: Timestamp) -> Result<(), StoreError> {
    let sql = "DELETE FROM import_parts WHERE created_at < $1 \
               AND NOT EXISTS (SELECT 1 FROM tasks t WHERE t.id = import_parts.task_id AND t.status = 'PENDING')";
    tx.run(sql, args![before]).await.map(drop)
}

pub async fn set_report(tx: &mut dyn Tx, task: TaskId, report: &Report) -> Result<(), StoreError> {
    tx.run("UPDATE tasks SET report = $1 WHERE id = $2", args![json(report)?, task]).await.map(drop)
}

/// Returns the reports of those of the jobs that have one.
pub async fn reports(tx: &mut dyn Tx, tasks: &[TaskId]) -> Result<HashMap<TaskId, Report>, StoreError> {
    let mut query = Query::new("SELECT id, report FROM tasks WHERE report IS NOT NULL AND id IN ");
    query.bind_set(tasks.iter().copied().map(Value::from).collect());
    tx.rows(query.sql, query.args)
        .await?
        .into_iter()
        .map(|mut row| Ok((row.id("id")?, row.json("report")?)))
        .collect()
}
