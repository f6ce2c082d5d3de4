//! What a database engine must be able to do.
//!
//! Invariants: statements number their arguments `$1` to `$n`; a transaction that had a failure takes no more
//! statements and cannot be committed; one that is dropped, whenever that is, leaves no trace; a reading transaction
//! sees one state of the database from its first statement on; statements take effect in the order they were given in.

mod dialect;
mod postgres;
mod sqlite;

use std::any::Any;
use std::borrow::Cow;
use std::fmt::Debug;
use std::future::ready;

use futures::future::BoxFuture;

pub use self::dialect::Dialect;
pub use self::postgres::PostgresDriver;
pub(super) use self::postgres::failure;
pub use self::sqlite::SqliteDriver;
use super::error::StoreError;
use super::row::Row;
use super::sql::{Query, insert_many};
use super::value::Value;
use super::vault::Vault;

/// What a transaction is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Reads one unchanging state; statements that write are refused.
    Read,
    /// Reads and writes.
    Write,
}

/// What a statement has to do.
#[derive(Debug, Clone)]
pub struct Must {
    /// How many rows it changes, at least one.
    pub change: usize,
    /// What it means if it does not.
    pub otherwise: StoreError,
}

/// What somebody holds who keeps others from writing: they go on when it is dropped.
pub type Held = Box<dyn Any + Send>;

/// Waits until what was committed survives a crash. What is handed over is dropped before that, as soon as the disk is not busy with earlier
/// commits any more: whoever wrote sooner would wait for the same, and have fewer beside him.
pub type Kept = Box<dyn FnOnce(Held) -> BoxFuture<'static, Result<(), StoreError>> + Send>;

/// A database engine.
pub trait Driver: Send + Sync + Debug + 'static {
    /// Opens a transaction. It takes hold of a connection; locks and snapshots start with the first statement.
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>>;

    /// Brings the schema to this program's version; does nothing if it is there already. A token is kept, and refused if a
    /// greater one was kept before.
    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>>;

    /// True if each question and its answer travel to another process.
    fn is_remote(&self) -> bool;

    /// Sees to it that what is written can be kept.
    ///
    /// # Errors
    /// If that failed for good.
    fn expect_writable(&self) -> Result<(), StoreError> {
        Ok(())
    }

    /// The number of the last migration applied, `None` for an empty database.
    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>>;
}

/// A transaction.
pub trait Tx: Send {
    /// How this engine spells what the engines spell differently.
    fn dialect(&self) -> Dialect;

    /// Gives it the keys of secrets.
    fn entrust(&mut self, vault: Vault);

    /// The keys of secrets.
    fn vault(&self) -> &Vault;

    /// The next look is mostly the only one, and its queries need not share a state with each other or with a later one.
    fn expect_one(&mut self) {}

    /// The rows that are read are few and found by their keys: an embedded database does not leave that to another thread, and one
    /// that is not may answer on a connection that others use at the same time. A writer says so before its first statement, and of
    /// all of them: they need not be planned for their arguments.
    fn expect_few(&mut self) {}

    /// Runs a statement and gives its rows.
    fn query(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<Vec<Row>, StoreError>>;

    /// Runs a statement and gives the number of rows it changed.
    fn execute(&mut self, sql: Cow<'static, str>, args: Vec<Value>)
    -> BoxFuture<'_, Result<u64, StoreError>>;

    /// Runs queries of which none needs what another one found, and gives the rows of each. Each sees what those before it
    /// see, or later: a row that one of them locks is the newest for those after it.
    fn query_all(
        &mut self,
        queries: Vec<(Cow<'static, str>, Vec<Value>)>,
    ) -> BoxFuture<'_, Result<Vec<Vec<Row>>, StoreError>>;

    /// Inserts many rows into a table, each with a value for every one of the columns.
    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Runs a statement that nobody waits for: now or later, before the next one that is waited for or with the commit. If
    /// it changes fewer rows than it `must`, then that went wrong, and nothing is committed.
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

    /// Inserts a few rows as [`Self::later`] runs a statement; `insert` is the text up to VALUES.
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

    /// Why this transaction can only be rolled back, if it can.
    fn doomed(&self) -> Option<&StoreError>;

    /// Makes this transaction one that can only be rolled back.
    fn doom(&mut self, why: StoreError);

    /// Keeps what was done: once this is answered, it survives a crash.
    fn commit(self: Box<Self>) -> BoxFuture<'static, Result<(), StoreError>>;

    /// The same in two steps: answered as soon as the next may write what this one wrote, which is perhaps before it survives
    /// a crash.
    fn commit_soon(self: Box<Self>) -> BoxFuture<'static, Result<Kept, StoreError>> {
        let committed = self.commit();
        Box::pin(async move { committed.await.map(|()| kept()) })
    }

    /// Undoes what was done.
    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()>;
}

/// Of what survives a crash already.
fn kept() -> Kept {
    Box::new(|held| {
        drop(held);
        Box::pin(ready(Ok(())))
    })
}

/// Short forms for the repositories.
impl dyn Tx + '_ {
    pub(crate) async fn rows(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<Vec<Row>, StoreError> {
        self.query(sql.into(), args).await
    }

    /// The first row, if there is one.
    pub(crate) async fn row(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<Option<Row>, StoreError> {
        Ok(self.query(sql.into(), args).await?.into_iter().next())
    }

    /// The number in column `n` of the only row.
    pub(crate) async fn count(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<u64, StoreError> {
        match self.row(sql, args).await? {
            Some(mut row) => row.number("n"),
            None => Err(StoreError::corrupt("n", "no row")),
        }
    }

    pub(crate) async fn run(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<u64, StoreError> {
        self.execute(sql.into(), args).await
    }

    /// Runs a statement whose outcome nobody needs, at the latest with the commit.
    pub(crate) async fn soon(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
    ) -> Result<(), StoreError> {
        self.later(sql.into(), args, None).await
    }

    /// As [`Self::soon`], for a statement that changes no row only if `what` is not as it was read.
    pub(crate) async fn soon_unless_stale(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
        what: &str,
    ) -> Result<(), StoreError> {
        self.soon_unless_any_stale(sql, args, 1, what).await
    }

    /// The same for one that changes so many rows.
    pub(crate) async fn soon_unless_any_stale(
        &mut self,
        sql: impl Into<Cow<'static, str>> + Send,
        args: Vec<Value>,
        change: usize,
        what: &str,
    ) -> Result<(), StoreError> {
        self.later(sql.into(), args, Some(Must { change, otherwise: stale(what) })).await
    }

    /// Dooms the transaction because a row is not as it was read, and says so.
    pub(crate) fn stale(&mut self, what: &str) -> StoreError {
        let error = stale(what);
        self.doom(error.clone());
        error
    }
}

fn stale(what: &str) -> StoreError {
    StoreError::Retry { reason: format!("{what} was changed meanwhile") }
}
