//! A transaction on one SQLite connection.
//!
//! Some operations run inline, on the calling thread: a writer's short statements, an uncontended BEGIN, a small
//! COMMIT, and reads of a few rows by key. They take about 10 µs. A round trip to the blocking pool takes longer, much
//! longer under load, and all other writers would wait for it.
//!
//! Invariants:
//! - BEGIN runs with the first statement. Writers use IMMEDIATE, so locks are never upgraded.
//! - Anything that may wait for the disk, another process's lock or many rows runs on the blocking pool. The lease
//!   moves with it and rolls back if the caller is cancelled. A reader's statement is then interrupted.

use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rusqlite::types::{ToSql, ToSqlOutput, ValueRef};
use rusqlite::{Connection, Statement, params_from_iter};
use tokio::task::spawn_blocking;

use super::connection::CachedConnection;
use super::failure;
use super::interrupt::{self, Interrupt};
use super::pool::{Lease, PendingSync};
use crate::driver::{Dialect, Kept, Mode, Tx, already_durable};
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::insert_into;
use crate::value::Value;
use crate::vault::Vault;

/// Longer statements are multi-row inserts. They are large and rarely repeat, so they are not cached.
const MAX_CACHED_SQL_LEN: usize = 16 * 1024;

/// Rows per statement of a bulk insert.
const BULK_ROWS: usize = 64;

/// The row count assumed for a statement that may cascade.
const HEAVY_STATEMENT_ROWS: usize = 100;

/// Long values count as one more row for this many bytes, so that a few large rows also lead to a checkpoint.
const BYTES_PER_ROW: usize = 8 * 1024;

pub(super) struct SqliteTx {
    /// `None` after a statement was cancelled.
    lease: Option<Lease>,
    mode: Mode,
    /// Statements read a few rows by key.
    by_key: bool,
    /// The next read may run without a transaction.
    autocommit: bool,
    begun: bool,
    /// Approximate number of rows written.
    rows: usize,
    doomed: Option<StoreError>,
    vault: Vault,
}

impl SqliteTx {
    pub(super) fn new(lease: Lease, mode: Mode) -> Self {
        Self {
            lease: Some(lease),
            mode,
            by_key: false,
            autocommit: false,
            begun: false,
            rows: 0,
            doomed: None,
            vault: Vault::default(),
        }
    }

    async fn statement<T: Send + 'static>(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
        run: fn(&mut CachedConnection, &str, &[Value]) -> Result<T, rusqlite::Error>,
    ) -> Result<T, StoreError> {
        let is_quick = self.by_key || self.mode == Mode::Write && is_short(&sql);
        self.run(is_quick, move |connection| run(connection, &sql, &args)).await
    }

    /// Runs `work` inline if it is quick and cannot block, and on the blocking pool otherwise.
    async fn run<T: Send + 'static>(
        &mut self,
        is_quick: bool,
        work: impl FnOnce(&mut CachedConnection) -> Result<T, rusqlite::Error> + Send + 'static,
    ) -> Result<T, StoreError> {
        let autocommit = std::mem::take(&mut self.autocommit) && !self.begun;
        if self.doomed.is_none()
            && is_quick
            && let Some(lease) = &mut self.lease
            && (self.begun || if autocommit { lease.is_open() } else { lease.try_begin(begin(self.mode)) })
        {
            self.begun |= !autocommit;
            let done = lease.connection().and_then(work).map_err(|e| failure::read(&e));
            if let Err(error) = &done {
                self.doomed = Some(error.clone());
            }
            return done;
        }
        self.run_on_pool(work).await
    }

    /// Runs `work` on the blocking pool, inside the transaction.
    async fn run_on_pool<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut CachedConnection) -> Result<T, rusqlite::Error> + Send + 'static,
    ) -> Result<T, StoreError> {
        if self.doomed.is_some() {
            return Err(StoreError::Statement { reason: "transaction has already failed".into() });
        }
        let Some(mut lease) = self.lease.take() else {
            return Err(cancelled());
        };
        let begin = (!self.begun).then(|| begin(self.mode));
        let interrupt = Interrupt::default();
        let reader = (self.mode == Mode::Read).then(|| Arc::clone(&interrupt));
        let blocking = spawn_blocking(move || {
            let done = lease.connection().and_then(|connection| {
                if let Some(reader) = reader {
                    reader.get_or_init(|| connection.get_interrupt_handle());
                }
                if let Some(begin) = begin {
                    connection.prepare_cached(begin)?.raw_execute()?;
                }
                work(connection)
            });
            (lease, done)
        });
        let outcome = match interrupt::join(blocking, interrupt).await {
            Ok((lease, done)) => {
                self.lease = Some(lease);
                self.begun = true;
                done.map_err(|e| failure::read(&e))
            }
            Err(join_error) => Err(StoreError::Unavailable { reason: join_error.to_string() }),
        };
        if let Err(error) = &outcome {
            self.doomed = Some(error.clone());
        }
        outcome
    }
}

impl Tx for SqliteTx {
    fn entrust(&mut self, vault: Vault) {
        self.vault = vault;
    }

    fn vault(&self) -> &Vault {
        &self.vault
    }

    fn dialect(&self) -> Dialect {
        Dialect::Sqlite
    }

    fn expect_one(&mut self) {
        self.autocommit = self.mode == Mode::Read;
    }

    fn expect_few(&mut self) {
        self.by_key = self.mode == Mode::Read;
    }

    fn query(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<Vec<Row>, StoreError>> {
        Box::pin(self.statement(sql, args, query))
    }

    fn query_all(
        &mut self,
        queries: Vec<(Cow<'static, str>, Vec<Value>)>,
    ) -> BoxFuture<'_, Result<Vec<Vec<Row>>, StoreError>> {
        Box::pin(async move {
            if self.mode == Mode::Read {
                // Use at most one round trip to the blocking pool.
                let all = move |connection: &mut CachedConnection| {
                    queries.iter().map(|(sql, args)| query(connection, sql, args)).collect()
                };
                return self.run(self.by_key, all).await;
            }
            let mut found = Vec::with_capacity(queries.len());
            for (sql, args) in queries {
                found.push(self.query(sql, args).await?);
            }
            Ok(found)
        })
    }

    fn execute(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<u64, StoreError>> {
        Box::pin(async move {
            let is_short = is_short(&sql);
            self.rows = self.rows.saturating_add(extra_rows(&args));
            let rows = self.statement(sql, args, execute).await?;
            // The count excludes cascaded rows.
            let min_rows = if is_short || rows == 0 { 0 } else { HEAVY_STATEMENT_ROWS };
            let counted = usize::try_from(rows).unwrap_or(usize::MAX).max(min_rows);
            self.rows = self.rows.saturating_add(counted);
            Ok(rows)
        })
    }

    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            self.rows = self
                .rows
                .saturating_add(rows.len().max(HEAVY_STATEMENT_ROWS) + extra_rows(rows.iter().flatten()));
            self.run_on_pool(move |cached| insert_bulk(cached, &insert_into(table, columns), &rows)).await
        })
    }

    fn insert_later(
        &mut self,
        insert: Cow<'static, str>,
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        self.rows = self.rows.saturating_add(rows.len() + extra_rows(rows.iter().flatten()));
        Box::pin(
            self.run(rows.len() <= HEAVY_STATEMENT_ROWS, move |cached| insert_each(cached, &insert, &rows)),
        )
    }

    fn doomed(&self) -> Option<&StoreError> {
        self.doomed.as_ref()
    }

    fn doom(&mut self, why: StoreError) {
        self.doomed.get_or_insert(why);
    }

    fn commit(self: Box<Self>) -> BoxFuture<'static, Result<(), StoreError>> {
        Box::pin(async move { self.commit_soon().await?(Box::new(())).await })
    }

    fn commit_soon(mut self: Box<Self>) -> BoxFuture<'static, Result<Kept, StoreError>> {
        Box::pin(async move {
            match &self.doomed {
                Some(why) => Err(why.clone()),
                None if self.begun && self.mode == Mode::Write => match self.lease.take() {
                    Some(lease) => {
                        let pending = commit(lease, self.rows).await?;
                        Ok(Box::new(|held| pending.wait(held).boxed()) as Kept)
                    }
                    None => Err(cancelled()),
                },
                None => Ok(already_durable()),
            }
        })
    }

    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { drop(self) })
    }
}

const fn begin(mode: Mode) -> &'static str {
    match mode {
        Mode::Read => "BEGIN DEFERRED",
        Mode::Write => "BEGIN IMMEDIATE",
    }
}

/// Commits. The next writer can proceed while the sync is pending.
async fn commit(lease: Lease, rows: usize) -> Result<PendingSync, StoreError> {
    let committed = if lease.can_commit_inline(rows) {
        lease.commit(rows)
    } else {
        let blocking = spawn_blocking(move || lease.commit(rows)).await;
        blocking.map_err(|join_error| StoreError::Unsettled { reason: join_error.to_string() })?
    };
    committed.map_err(|e| failure::read(&e))
}

fn cancelled() -> StoreError {
    StoreError::Statement { reason: "an earlier statement of the transaction was cancelled".into() }
}

fn extra_rows<'a>(values: impl IntoIterator<Item = &'a Value>) -> usize {
    let bytes = |value: &Value| match value {
        Value::Text(text) => text.len(),
        Value::Bytes(octets) => octets.len(),
        _ => 0,
    };
    values.into_iter().map(|value| bytes(value) / BYTES_PER_ROW).sum()
}

/// True for statements that touch few rows. A DELETE may cascade, and a long statement is a multi-row insert.
fn is_short(sql: &str) -> bool {
    sql.len() <= MAX_CACHED_SQL_LEN && !sql.starts_with("DELETE")
}

fn query(cached: &mut CachedConnection, sql: &str, args: &[Value]) -> Result<Vec<Row>, rusqlite::Error> {
    let mut statement = prepared(&cached.connection, sql, args)?;
    let columns = cached.columns.of(sql, &statement);
    let mut rows = statement.raw_query();
    let mut found = Vec::new();
    while let Some(row) = rows.next()? {
        found.push(Row::read(&columns, |at| owned(at, row.get_ref(at)?))?);
    }
    Ok(found)
}

fn execute(connection: &mut CachedConnection, sql: &str, args: &[Value]) -> Result<u64, rusqlite::Error> {
    let mut statement = prepared(connection, sql, args)?;
    let changed = statement.raw_execute()?;
    if sql.len() > MAX_CACHED_SQL_LEN {
        statement.discard();
    }
    Ok(u64::try_from(changed).unwrap_or(u64::MAX))
}

/// Inserts [`BULK_ROWS`] rows per statement. A table with triggers needs the statement journal in any case, and rows of
/// one statement share its pages.
fn insert_bulk(connection: &Connection, insert: &str, rows: &[Vec<Value>]) -> Result<(), rusqlite::Error> {
    let (chunks, rest) = rows.as_chunks::<BULK_ROWS>();
    if let Some([first, ..]) = chunks.first() {
        let row = format!("({})", vec!["?"; first.len()].join(", "));
        let mut statement =
            connection.prepare_cached(&format!("{insert} {}", vec![row; BULK_ROWS].join(", ")))?;
        for chunk in chunks {
            statement.execute(params_from_iter(chunk.iter().flatten()))?;
        }
    }
    insert_each(connection, insert, rest)
}

/// Inserts row by row. For a multi-row INSERT, SQLite copies every changed page to a statement journal.
fn insert_each(connection: &Connection, insert: &str, rows: &[Vec<Value>]) -> Result<(), rusqlite::Error> {
    let Some(first) = rows.first() else { return Ok(()) };
    let mut statement =
        connection.prepare_cached(&format!("{insert} ({})", vec!["?"; first.len()].join(", ")))?;
    for row in rows {
        bind(&mut statement, row)?;
        statement.raw_execute()?;
    }
    Ok(())
}

/// Prepares a statement, using the connection's cache, and binds its arguments.
fn prepared<'c>(
    connection: &'c Connection,
    sql: &str,
    args: &[Value],
) -> Result<rusqlite::CachedStatement<'c>, rusqlite::Error> {
    let mut statement = connection.prepare_cached(&numbered(sql))?;
    bind(&mut statement, args)?;
    Ok(statement)
}

fn bind(statement: &mut Statement<'_>, args: &[Value]) -> Result<(), rusqlite::Error> {
    if statement.parameter_count() != args.len() {
        return Err(rusqlite::Error::InvalidParameterCount(args.len(), statement.parameter_count()));
    }
    for (at, value) in args.iter().enumerate() {
        statement.raw_bind_parameter(at + 1, value)?;
    }
    Ok(())
}

/// Rewrites `$n` to `?n` outside quotes. SQLite treats `$n` as a name and numbers it by first appearance.
fn numbered(sql: &str) -> String {
    let (mut out, mut quoted) = (String::with_capacity(sql.len()), false);
    for part in sql.split_inclusive('$') {
        quoted ^= part.bytes().filter(|octet| *octet == b'\'').count() % 2 == 1;
        match part.strip_suffix('$').filter(|_| !quoted) {
            Some(text) => out.extend([text, "?"]),
            None => out.push_str(part),
        }
    }
    out
}

impl ToSql for Value {
    fn to_sql(&self) -> Result<ToSqlOutput<'_>, rusqlite::Error> {
        Ok(ToSqlOutput::Borrowed(match self {
            Self::Null => ValueRef::Null,
            Self::Bool(truth) => ValueRef::Integer(i64::from(*truth)),
            Self::Int(number) => ValueRef::Integer(*number),
            Self::Text(text) => ValueRef::Text(text.as_bytes()),
            Self::Uuid(uuid) => ValueRef::Blob(uuid.as_bytes()),
            Self::Bytes(octets) => ValueRef::Blob(octets),
        }))
    }
}

fn owned(at: usize, value: ValueRef<'_>) -> Result<Value, rusqlite::Error> {
    Ok(match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(number) => Value::Int(number),
        ValueRef::Text(text) => Value::Text(std::str::from_utf8(text)?.to_owned()),
        ValueRef::Blob(octets) => Value::Bytes(octets.to_vec()),
        ValueRef::Real(_) => {
            return Err(rusqlite::Error::InvalidColumnType(at, String::new(), rusqlite::types::Type::Real));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_rewritten_outside_quotes() {
        assert_eq!(numbered("a = $2 AND b = '$1''$' AND c = $10"), "a = ?2 AND b = '$1''$' AND c = ?10");
    }
}
