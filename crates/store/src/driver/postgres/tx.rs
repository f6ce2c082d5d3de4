//! A transaction on one PostgreSQL connection.
//!
//! Invariants:
//! - BEGIN is pipelined with the first statement, unless that statement writes.
//! - Deferred statements are sent with the next awaited statement or with COMMIT. If one fails, the server rolls back.
//! - ROLLBACK is not awaited. The server processes messages in order, so it completes before the next user's
//!   statements.
//! - A connection whose statement was cancelled is closed, because the statement may still be running.
//! - A cancelled commit keeps its connection and its permit until the server answers. Closing the connection would not
//!   end a wait for the standby, so the server's processes would pile up.
//! - A reader acquires a dedicated connection lazily. A single read of a few rows does not need one.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use deadpool_postgres::{Object, Pool};
use futures::FutureExt as _;
use futures::future::{BoxFuture, try_join};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::sync::OwnedSemaphorePermit;
use tokio_postgres::Error;

use super::batch::{self, Failed, StatementResult, Step};
use super::connect::{Connector, by_keys};
use super::readers::Readers;
use super::writers::Writers;
use super::{copy, progress};
use crate::driver::{Dialect, Mode, Must, Tx};
use crate::error::StoreError;
use crate::row::Row;
use crate::value::Value;
use crate::vault::Vault;

/// Maximum number of deferred statements before they are flushed.
const MAX_DEFERRED: usize = 128;

/// BEGIN for a writer that finds all its rows by key.
const BEGIN_BY_KEYS: &str =
    concat!("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; ", by_keys!("SET LOCAL"));

pub(super) struct PostgresTx {
    /// `None` until a reader needs a dedicated connection, and after the transaction has ended.
    connection: Option<Object>,
    /// The pools that a reader acquires connections from.
    sources: Option<(Pool, Arc<Readers>)>,
    connector: Arc<Connector>,
    /// Held by a writer.
    permit: Option<OwnedSemaphorePermit>,
    /// Set for a writer.
    writers: Option<Arc<Writers>>,
    mode: Mode,
    begun: bool,
    /// The next statements may run without a transaction if they only read.
    autocommit: bool,
    /// Statements read a few rows by key.
    by_key: bool,
    /// Replaces the session's `lock_timeout`.
    lock_wait: Option<Duration>,
    /// A statement is in flight. If still set between statements, the caller's future was dropped.
    busy: bool,
    /// COMMIT may have been sent.
    committing: bool,
    /// A statement must change a row, or the transaction fails.
    surely_writes: bool,
    doomed: Option<StoreError>,
    /// Statements not yet sent.
    deferred: Vec<Step>,
    vault: Vault,
}

impl PostgresTx {
    pub(super) fn writing(
        connector: Arc<Connector>,
        connection: Object,
        permit: OwnedSemaphorePermit,
        writers: Arc<Writers>,
    ) -> Self {
        let mut tx = Self::new(connector, Mode::Write, Some(connection), None);
        tx.permit = Some(permit);
        tx.writers = Some(writers);
        tx
    }

    pub(super) fn reading(connector: Arc<Connector>, pool: Pool, readers: Arc<Readers>) -> Self {
        Self::new(connector, Mode::Read, None, Some((pool, readers)))
    }

    fn new(
        connector: Arc<Connector>,
        mode: Mode,
        connection: Option<Object>,
        sources: Option<(Pool, Arc<Readers>)>,
    ) -> Self {
        Self {
            connection,
            sources,
            connector,
            permit: None,
            writers: None,
            mode,
            begun: false,
            autocommit: false,
            by_key: false,
            lock_wait: None,
            busy: false,
            committing: false,
            surely_writes: false,
            doomed: None,
            deferred: Vec::new(),
            vault: Vault::default(),
        }
    }

    /// Sends the deferred statements followed by `steps`, and returns the results of `steps`.
    async fn run(&mut self, mut steps: Vec<Step>) -> Result<Vec<StatementResult>, StoreError> {
        let connector = Arc::clone(&self.connector);
        // The first statements of a reader fix all that it sees.
        let takes_snapshot = self.mode == Mode::Read && !self.begun && !steps.is_empty();
        let tracked = connector.progress.as_ref().filter(|tracked| takes_snapshot && tracked.is_known());
        if tracked.is_some() {
            steps.push(Step::query(progress::LSN.into(), Vec::new()));
        }
        let outcome = connector.watch(self.exchange(steps)).await;
        if let (Some(tracked), Err(error)) = (tracked, &outcome) {
            tracked.forget_if_denied(error);
        }
        let mut results = outcome?;
        if let Some(tracked) = tracked
            && let Some(lsn) = results.pop().and_then(lsn_of)
        {
            tracked.advance(lsn);
        }
        Ok(results)
    }

    async fn exchange(&mut self, steps: Vec<Step>) -> Result<Vec<StatementResult>, StoreError> {
        if self.doomed.is_some() {
            return Err(StoreError::Statement { reason: "transaction has already failed".into() });
        }
        let mut all = std::mem::take(&mut self.deferred);
        let before = all.len();
        all.extend(steps);
        let autocommit =
            std::mem::take(&mut self.autocommit) && !self.begun && all.iter().all(Step::only_reads);
        if let Some((pool, readers)) = self.sources.as_ref().filter(|_| self.connection.is_none()) {
            if autocommit
                && self.by_key
                && let Some(shared) = readers.next().await?
            {
                return run_shared(&shared, &all).await;
            }
            self.connection = Some(super::lease(pool).await?);
        }
        let Some(connection) = self.connection.as_ref().filter(|_| !self.busy) else {
            return Err(cancelled());
        };
        let begin = (!self.begun && !autocommit).then_some(match self.mode {
            Mode::Read => "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
            Mode::Write if self.by_key => BEGIN_BY_KEYS,
            Mode::Write => "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE",
        });
        let begin = begin.map(|begin| match self.lock_wait {
            // Zero would mean no limit.
            Some(limit) => {
                let millis = limit.as_millis().clamp(1, i32::MAX as u128);
                Cow::Owned(format!("{begin}; SET LOCAL lock_timeout = {millis}"))
            }
            None => Cow::Borrowed(begin),
        });
        self.busy = true;
        self.begun |= !autocommit;
        // Read-only statements need not wait for the response to BEGIN.
        let read_only = self.mode == Mode::Read || all.iter().all(Step::only_reads);
        let outcome = async {
            let begin = async {
                match begin {
                    Some(begin) => connection.batch_execute(&begin).await.map_err(Failed::Begin),
                    None => Ok(()),
                }
            };
            if read_only {
                let run = async { batch::run(connection, batch::prepare(connection, &all).await?).await };
                try_join(begin, run).await.map(|((), results)| results)
            } else {
                let ((), prepared) = try_join(begin, batch::prepare(connection, &all)).await?;
                batch::run(connection, prepared).await
            }
        }
        .await;
        self.busy = false;
        match outcome {
            Ok(mut results) => Ok(results.split_off(before.min(results.len()))),
            Err(failed) => {
                let error = self.error_of(failed, &all);
                self.doomed = Some(error.clone());
                Err(error)
            }
        }
    }

    fn error_of(&self, failed: Failed, steps: &[Step]) -> StoreError {
        if failed.is_read_only(self.mode) {
            self.connector.expiry.expire_all();
        }
        failed.into_store_error(steps, self.mode)
    }

    /// Ends the transaction if it is still open, and releases the connection.
    fn end(&mut self) {
        let Some(connection) = self.connection.take() else { return };
        if self.busy && self.committing {
            let (connector, permit) = (Arc::clone(&self.connector), self.permit.take());
            self.connector.runtime.spawn_boxed(async move {
                // The server answers this after the commit.
                let _answer = connector.watch(connection.check_connection()).await;
                drop(Object::take(connection));
                drop(permit);
            });
        } else if self.busy {
            // Closing the connection makes the server roll back.
            drop(Object::take(connection));
        } else if self.begun {
            // The first poll sends the statement. The connection task discards the response.
            let _answer = connection.batch_execute("ROLLBACK").now_or_never();
        }
    }

    /// Sends the deferred statements followed by COMMIT.
    async fn finish(&mut self) -> Result<(), StoreError> {
        if let Some(why) = &self.doomed {
            return Err(why.clone());
        }
        if self.busy {
            return Err(cancelled());
        }
        if !self.begun && !self.deferred.is_empty() {
            // Writes are never pipelined with BEGIN.
            self.run(Vec::new()).await?;
        }
        if self.mode == Mode::Read || !self.begun {
            return Ok(());
        }
        let deferred = std::mem::take(&mut self.deferred);
        let Some(connection) = &self.connection else { return Ok(()) };
        // The outcome is unknown until the response arrives.
        self.busy = true;
        self.committing = true;
        let prepared = batch::prepare(connection, &deferred).await;
        let committed = match prepared {
            Ok(prepared) => batch::commit(connection, prepared, self.surely_writes).await,
            Err(failed) => Err(failed),
        };
        self.busy = false;
        self.begun = committed.is_err();
        committed.map_err(|failed| self.error_of(failed, &deferred))
    }
}

/// Runs read-only statements on a shared connection.
async fn run_shared(connection: &Object, steps: &[Step]) -> Result<Vec<StatementResult>, StoreError> {
    let run = async { batch::run(connection, batch::prepare(connection, steps).await?).await };
    run.await.map_err(|failed| failed.into_store_error(steps, Mode::Read))
}

/// The answer to [`progress::LSN`].
fn lsn_of(result: StatementResult) -> Option<u64> {
    result.rows().ok()?.pop()?.text("lsn").ok()?.parse().ok()
}

fn cancelled() -> StoreError {
    StoreError::Statement { reason: "an earlier statement of the transaction was cancelled".into() }
}

impl Drop for PostgresTx {
    fn drop(&mut self) {
        self.end();
    }
}

impl Tx for PostgresTx {
    fn entrust(&mut self, vault: Vault) {
        self.vault = vault;
    }

    fn vault(&self) -> &Vault {
        &self.vault
    }

    fn expect_one(&mut self) {
        self.autocommit = true;
    }

    fn expect_few(&mut self) {
        self.by_key = true;
    }

    fn give_way_after(&mut self, limit: Option<Duration>) {
        self.lock_wait = limit;
    }

    fn gives_way(&self) -> bool {
        self.lock_wait.is_some()
    }

    fn dialect(&self) -> Dialect {
        Dialect::Postgres
    }

    fn query(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<Vec<Row>, StoreError>> {
        Box::pin(async move {
            let mut found = self.query_all(vec![(sql, args)]).await?;
            Ok(found.pop().unwrap_or_default())
        })
    }

    fn query_all(
        &mut self,
        queries: Vec<(Cow<'static, str>, Vec<Value>)>,
    ) -> BoxFuture<'_, Result<Vec<Vec<Row>>, StoreError>> {
        Box::pin(async move {
            let mut results = Vec::with_capacity(queries.len());
            let mut steps = queries.into_iter().map(|(sql, args)| Step::query(sql, args));
            loop {
                let some: Vec<Step> = steps.by_ref().take(MAX_DEFERRED / 2).collect();
                if some.is_empty() {
                    break;
                }
                results.extend(self.run(some).await?);
            }
            let rows: Result<Vec<Vec<Row>>, Error> = results.into_iter().map(StatementResult::rows).collect();
            rows.map_err(|error| {
                let error = StoreError::Statement { reason: error.to_string() };
                self.doom(error.clone());
                error
            })
        })
    }

    fn execute(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<u64, StoreError>> {
        Box::pin(async move {
            let results = self.run(vec![Step::execute(sql, args)]).await?;
            Ok(results.first().map_or(0, StatementResult::changed))
        })
    }

    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            // Send BEGIN and any deferred statements first.
            self.run(Vec::new()).await?;
            let Some(connection) = &self.connection else { return Err(cancelled()) };
            self.busy = true;
            let copied = self.connector.watch(copy::rows_into(connection, table, columns, &rows)).await;
            self.busy = false;
            copied.map_err(|failed| {
                let error = self.error_of(failed, &[]);
                self.doom(error.clone());
                error
            })
        })
    }

    fn later(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
        must: Option<Must>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            if self.doomed.is_some() {
                return Err(StoreError::Statement { reason: "transaction has already failed".into() });
            }
            self.surely_writes |= must.is_some();
            self.deferred.push(Step::later(sql, args, must));
            if self.deferred.len() >= MAX_DEFERRED {
                self.run(Vec::new()).await?;
            }
            Ok(())
        })
    }

    fn doomed(&self) -> Option<&StoreError> {
        self.doomed.as_ref()
    }

    fn doom(&mut self, why: StoreError) {
        self.doomed.get_or_insert(why);
    }

    fn commit(mut self: Box<Self>) -> BoxFuture<'static, Result<(), StoreError>> {
        Box::pin(async move {
            let connector = Arc::clone(&self.connector);
            let writers = self.writers.take();
            let commit = std::pin::pin!(connector.watch(self.finish()));
            match writers {
                Some(writers) => writers.await_commit(commit).await,
                None => commit.await,
            }
        })
    }

    fn rollback(mut self: Box<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.end() })
    }
}
