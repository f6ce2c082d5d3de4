//! Traits that a database engine implements.
//!
//! Invariants:
//! - Statements use the placeholders `$1` to `$n` and take effect in the order they were issued.
//! - After an error, a transaction rejects further statements and cannot be committed.
//! - A transaction dropped at any point is rolled back.
//! - A read transaction sees a single snapshot, taken at its first statement.

mod dialect;
mod postgres;
mod sqlite;

use std::any::Any;
use std::borrow::Cow;
use std::fmt::Debug;
use std::future::ready;
use std::time::Duration;

use futures::future::BoxFuture;

pub use self::dialect::Dialect;
pub(super) use self::postgres::failure;
pub use self::postgres::url as postgres_url;
pub use self::postgres::{PostgresDriver, Primary, Replacement, Timeline};
pub use self::sqlite::SqliteDriver;
use super::error::StoreError;
use super::row::Row;
use super::sql::{Query, insert_many};
use super::value::Value;
use super::vault::Vault;

/// Access mode of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Reads from a snapshot. Writes are rejected.
    Read,
    /// Reads and writes.
    Write,
}

/// The row count that a deferred statement must reach.
#[derive(Debug, Clone)]
pub struct Must {
    /// Minimum number of rows changed. At least 1.
    pub change: usize,
    /// The error to return if fewer rows change.
    pub otherwise: StoreError,
}

/// A guard that blocks other writers until it is dropped.
pub type Held = Box<dyn Any + Send>;

/// Waits until a commit is durable. The guard is dropped earlier, as soon as the disk has finished syncing previous
/// commits. Dropping it any sooner would only make the next writer wait for the same sync, with a smaller batch.
pub type Kept = Box<dyn FnOnce(Held) -> BoxFuture<'static, Result<(), StoreError>> + Send>;

/// A database engine.
pub trait Driver: Send + Sync + Debug + 'static {
    /// Opens a transaction and acquires a connection. Locks and snapshots start with the first statement.
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>>;

    /// Applies pending migrations, if any. Records the fencing token, and fails if a greater one is already recorded.
    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>>;

    /// True if each query is a round trip to another process.
    fn is_remote(&self) -> bool;

    /// This driver, for the backups that only PostgreSQL's makes.
    fn postgres(&self) -> Option<&PostgresDriver> {
        None
    }

    /// Decides which servers get connections. Only an engine with standbys has one.
    fn timeline(&self) -> Option<&Timeline> {
        None
    }

    /// Checks that writes can still be made durable.
    ///
    /// # Errors
    /// If storage has failed permanently.
    fn expect_writable(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// Waits until this process's commits that readers can have seen are durable, or their sync has failed. Only an
    /// engine that shows a commit before it is on the disk has to wait.
    fn wait_for_syncs(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }

    /// The version of the last applied migration, or `None` for an empty database.
    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>>;
}

/// A transaction.
pub trait Tx: Send {
    /// The engine's SQL dialect.
    fn dialect(&self) -> Dialect;

    /// Sets the keys used to encrypt and decrypt secrets.
    fn entrust(&mut self, vault: Vault);

    /// The keys used to encrypt and decrypt secrets.
    fn vault(&self) -> &Vault;

    /// Hints that the next read is usually the only one. Its queries need not share a snapshot with each other or with
    /// later reads.
    fn expect_one(&mut self) {}

    /// Hints that queries read a few rows by key. An embedded engine runs them on the calling thread, and a remote one
    /// may use a shared connection. A writer must call this before its first statement. The hint then covers all its
    /// statements and allows generic query plans.
    fn expect_few(&mut self) {}

    /// Shortens a writer's waits for locks, after which the store tries again. Call this before the first statement.
    /// `None` says, at any time, that the transaction has set a limit of its own, and so wants the error.
    fn give_way_after(&mut self, _limit: Option<Duration>) {}

    /// Whether the limit of [`Self::give_way_after`] is in force. It never is for an engine with only one writer.
    fn gives_way(&self) -> bool {
        false
    }

    /// Runs a statement and returns its rows.
    fn query(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<Vec<Row>, StoreError>>;

    /// Runs a statement and returns the number of rows changed.
    fn execute(&mut self, sql: Cow<'static, str>, args: Vec<Value>)
    -> BoxFuture<'_, Result<u64, StoreError>>;

    /// Runs independent queries and returns the rows of each. A query never sees an older state than those before it,
    /// so a row locked by one query is current for the following ones.
    fn query_all(
        &mut self,
        queries: Vec<(Cow<'static, str>, Vec<Value>)>,
    ) -> BoxFuture<'_, Result<Vec<Vec<Row>>, StoreError>>;

    /// Bulk-inserts rows into a table. Each row has one value per column.
    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Runs a statement that may be deferred until the next awaited statement or the commit. If it changes fewer rows
    /// than `must` requires, the transaction fails.
    fn later(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
        must: Option<Must>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            let changed = self.execute(sql, args).await?;
            match must.filter(|must| changed < must.change as u64) {
                Some(Must { otherwise, .. }) => {
                    self.doom(otherwise.clone());
                    Err(otherwise)
                }
                None => Ok(()),
            }
        })
    }

    /// Inserts a few rows, possibly deferred as in [`Self::later`]. `insert` is the SQL up to and including `VALUES`.
    fn insert_later(
        &mut self,
        insert: Cow<'static, str>,
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            for Query { sql, args } in insert_many(&insert, rows) {
                self.later(sql.into(), args, None).await?;
            }
            Ok(())
        })
    }

    /// The error that made this transaction rollback-only, if any.
    fn doomed(&self) -> Option<&StoreError>;

    /// Marks this transaction as rollback-only.
    fn doom(&mut self, why: StoreError);

    /// Commits. The changes are durable once this returns `Ok`.
    fn commit(self: Box<Self>) -> BoxFuture<'static, Result<(), StoreError>>;

    /// Commits in two steps. Returns as soon as the next writer may change the same rows, which can be before the
    /// commit is durable. The returned [`Kept`] waits for durability.
    fn commit_soon(self: Box<Self>) -> BoxFuture<'static, Result<Kept, StoreError>> {
        let committed = self.commit();
        Box::pin(async move { committed.await.map(|()| already_durable()) })
    }

    /// Rolls the transaction back.
    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()>;
}

/// The [`Kept`] for a commit that is already durable.
fn already_durable() -> Kept {
    Box::new(|held| {
        drop(held);
        Box::pin(ready(Ok(())))
    })
}

/// Convenience methods for the repositories.
impl dyn Tx + '_ {
    pub async fn rows(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<Vec<Row>, StoreError> {
        self.query(sql.into(), args).await
    }

    /// Returns the first row, if any.
    pub async fn row(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<Option<Row>, StoreError> {
        Ok(self.query(sql.into(), args).await?.into_iter().next())
    }

    /// Returns column `n` of a single-row result.
    pub async fn count(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<u64, StoreError> {
        match self.row(sql, args).await? {
            Some(mut row) => row.number("n"),
            None => Err(StoreError::corrupt("n", "no row")),
        }
    }

    pub async fn run(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<u64, StoreError> {
        self.execute(sql.into(), args).await
    }

    /// Runs a statement whose result is not needed. It may be deferred until the commit.
    pub async fn defer(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<(), StoreError> {
        self.later(sql.into(), args, None).await
    }

    /// Like [`Self::defer`], but fails with a conflict if no row changes, meaning that `what` changed since it was
    /// read.
    pub(crate) async fn defer_checked(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
        what: &str,
    ) -> Result<(), StoreError> {
        self.defer_checked_rows(sql, args, 1, what).await
    }

    /// Like [`Self::defer_checked`], for a statement that must change at least `change` rows.
    pub(crate) async fn defer_checked_rows(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
        change: usize,
        what: &str,
    ) -> Result<(), StoreError> {
        self.later(sql.into(), args, Some(Must { change, otherwise: stale(what) })).await
    }

    /// Marks the transaction rollback-only because a row changed since it was read, and returns the error.
    pub fn stale(&mut self, what: &str) -> StoreError {
        let error = stale(what);
        self.doom(error.clone());
        error
    }
}

fn stale(what: &str) -> StoreError {
    StoreError::Retry { reason: format!("{what} was modified concurrently") }
}
