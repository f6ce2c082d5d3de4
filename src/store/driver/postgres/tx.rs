//! A transaction on one PostgreSQL connection.
//!
//! Invariants: BEGIN travels with the first statement unless that writes; what need not be waited for travels with the next
//! statement that is waited for, or with COMMIT, and a failure among it makes the database roll back; a connection's
//! messages are answered in order, so a ROLLBACK that was sent is as good as done for whoever uses the connection next, and
//! nobody waits for it; a connection whose statement was cut off is closed, since nobody knows when that statement ends; a reader
//! takes a connection of its own when it needs one, which a look at a few rows does not.

use std::borrow::Cow;
use std::sync::Arc;

use deadpool_postgres::{Object, Pool};
use futures::FutureExt as _;
use futures::future::{BoxFuture, try_join};
use tokio_postgres::Error;

use super::batch::{self, Answer, Failed, Step};
use super::connect::by_keys;
use super::copy;
use super::readers::Readers;
use crate::store::driver::{Dialect, Mode, Must, Tx};
use crate::store::error::StoreError;
use crate::store::row::Row;
use crate::store::value::Value;
use crate::store::vault::Vault;

/// Statements that may wait to be sent together.
const MOST_WAITING: usize = 128;

/// Of a writer that finds all its rows by their keys.
const BEGIN_BY_KEYS: &str =
    concat!("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; ", by_keys!("SET LOCAL"));

/// A transaction.
pub(super) struct PostgresTx {
    /// `None` before a reader needs one of its own, and once it has ended.
    connection: Option<Object>,
    /// Where a reader takes connections from.
    sources: Option<(Pool, Arc<Readers>)>,
    mode: Mode,
    begun: bool,
    /// The next statements need no transaction if they only read.
    alone: bool,
    /// They read a few rows by their keys.
    few: bool,
    /// A statement is under way; if that is so between statements, its caller went away.
    busy: bool,
    doomed: Option<StoreError>,
    /// Not sent yet.
    waiting: Vec<Step>,
    vault: Vault,
}

impl PostgresTx {
    pub(super) fn writing(connection: Object) -> Self {
        Self::new(Mode::Write, Some(connection), None)
    }

    pub(super) fn reading(pool: Pool, readers: Arc<Readers>) -> Self {
        Self::new(Mode::Read, None, Some((pool, readers)))
    }

    fn new(mode: Mode, connection: Option<Object>, sources: Option<(Pool, Arc<Readers>)>) -> Self {
        Self {
            connection,
            sources,
            mode,
            begun: false,
            alone: false,
            few: false,
            busy: false,
            doomed: None,
            waiting: Vec::new(),
            vault: Vault::default(),
        }
    }

    /// Sends what waits and these statements, inside the transaction; the answers are those of the latter.
    async fn run(&mut self, steps: Vec<Step>) -> Result<Vec<Answer>, StoreError> {
        if self.doomed.is_some() {
            return Err(StoreError::Statement { reason: "the transaction failed before".into() });
        }
        let mut all = std::mem::take(&mut self.waiting);
        let before = all.len();
        all.extend(steps);
        let alone = std::mem::take(&mut self.alone) && !self.begun && all.iter().all(Step::only_reads);
        if let Some((pool, readers)) = self.sources.as_ref().filter(|_| self.connection.is_none()) {
            if alone
                && self.few
                && let Some(shared) = readers.next().await?
            {
                return among_others(&shared, &all).await;
            }
            self.connection = Some(super::lease(pool).await?);
        }
        let Some(connection) = self.connection.as_ref().filter(|_| !self.busy) else {
            return Err(cut_off());
        };
        let begin = (!self.begun && !alone).then_some(match self.mode {
            Mode::Read => "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
            Mode::Write if self.few => BEGIN_BY_KEYS,
            Mode::Write => "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE",
        });
        self.busy = true;
        self.begun |= !alone;
        // First statements that leave no trace need not wait for the answer to BEGIN.
        let harmless = self.mode == Mode::Read || all.iter().all(Step::only_reads);
        let outcome = async {
            let begin = async {
                match begin {
                    Some(begin) => connection.batch_execute(begin).await.map_err(Failed::Begin),
                    None => Ok(()),
                }
            };
            if harmless {
                let run = async { batch::run(connection, batch::prepare(connection, &all).await?).await };
                try_join(begin, run).await.map(|((), answers)| answers)
            } else {
                let ((), prepared) = try_join(begin, batch::prepare(connection, &all)).await?;
                batch::run(connection, prepared).await
            }
        }
        .await;
        self.busy = false;
        match outcome {
            Ok(mut answers) => Ok(answers.split_off(before.min(answers.len()))),
            Err(failed) => {
                let error = failed.read(&all, self.mode);
                self.doomed = Some(error.clone());
                Err(error)
            }
        }
    }

    /// Ends the transaction if it has not ended, and gives the connection back.
    fn end(&mut self) {
        let Some(connection) = self.connection.take() else { return };
        if self.busy {
            // Closes it: the database undoes what was not committed.
            drop(Object::take(connection));
        } else if self.begun {
            // The first poll sends it; the connection's task reads the answer away.
            let _answer = connection.batch_execute("ROLLBACK").now_or_never();
        }
    }

    /// Sends what waits, and COMMIT behind it.
    async fn finish(&mut self) -> Result<(), StoreError> {
        if let Some(why) = &self.doomed {
            return Err(why.clone());
        }
        if self.busy {
            return Err(cut_off());
        }
        if !self.begun && !self.waiting.is_empty() {
            // What writes does not travel with BEGIN.
            self.run(Vec::new()).await?;
        }
        if self.mode == Mode::Read || !self.begun {
            return Ok(());
        }
        let waiting = std::mem::take(&mut self.waiting);
        let Some(connection) = &self.connection else { return Ok(()) };
        // Until it is answered, nobody knows: a caller that goes away leaves a connection that is closed.
        self.busy = true;
        let prepared = batch::prepare(connection, &waiting).await;
        let committed = match prepared {
            Ok(prepared) => batch::commit(connection, prepared).await,
            Err(failed) => Err(failed),
        };
        self.busy = false;
        self.begun = committed.is_err();
        committed.map_err(|failed| failed.read(&waiting, self.mode))
    }
}

/// Runs statements that read on a connection that others use at the same time.
async fn among_others(connection: &Object, steps: &[Step]) -> Result<Vec<Answer>, StoreError> {
    let run = async { batch::run(connection, batch::prepare(connection, steps).await?).await };
    run.await.map_err(|failed| failed.read(steps, Mode::Read))
}

fn cut_off() -> StoreError {
    StoreError::Statement { reason: "a statement of the transaction was cut off".into() }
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
        self.alone = true;
    }

    fn expect_few(&mut self) {
        self.few = true;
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
            let mut answers = Vec::with_capacity(queries.len());
            let mut steps = queries.into_iter().map(|(sql, args)| Step::query(sql, args));
            loop {
                let some: Vec<Step> = steps.by_ref().take(MOST_WAITING / 2).collect();
                if some.is_empty() {
                    break;
                }
                answers.extend(self.run(some).await?);
            }
            let rows: Result<Vec<Vec<Row>>, Error> = answers.into_iter().map(Answer::rows).collect();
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
            let answers = self.run(vec![Step::execute(sql, args)]).await?;
            Ok(answers.first().map_or(0, Answer::changed))
        })
    }

    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move {
            // What came before, and BEGIN.
            self.run(Vec::new()).await?;
            let Some(connection) = &self.connection else { return Err(cut_off()) };
            self.busy = true;
            let copied = copy::rows_into(connection, table, columns, &rows).await;
            self.busy = false;
            copied.map_err(|failed| {
                let error = failed.read(&[], self.mode);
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
                return Err(StoreError::Statement { reason: "the transaction failed before".into() });
            }
            self.waiting.push(Step::later(sql, args, must));
            if self.waiting.len() >= MOST_WAITING {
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
        Box::pin(async move { self.finish().await })
    }

    fn rollback(mut self: Box<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.end() })
    }
}
