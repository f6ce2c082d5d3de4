//! One process's way to the database that all share.
//!
//! A statement runs to its end before anybody else goes on, so the order in which things happen is that of the seed and not
//! of the machine's threads. Transactions begin late, are refused, or lose the answer to their COMMIT.
//!
//! Invariants: a dead process commits nothing and hears nothing; what is committed is shown to [`Truth`] in its order.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::unconstrained;
use tokio::time::sleep;

use super::commit_oracle::{Truth, Writer};
use super::liveness::Life;
use super::mutants::Mutant;
use super::schedule_rng::Dice;
use crate::store::driver::SqliteDriver;
use crate::store::{Dialect, Driver, Mode, Row, StoreError, Tx, Value, Vault};

/// How bad it is; chances are in percent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Sea {
    /// That a transaction begins late.
    pub(super) slow: u32,
    /// By how much at most.
    pub(super) longest: Duration,
    /// That none can be begun.
    pub(super) refuses: u32,
    /// That nobody hears whether a commit was done.
    pub(super) unsettled: u32,
}

impl Sea {
    /// An ordinary day: a few milliseconds now and then.
    pub(super) const CALM: Self =
        Self { slow: 30, longest: Duration::from_millis(4), refuses: 0, unsettled: 0 };
}

/// The way of one process to the database.
pub(super) struct Database {
    inner: Arc<SqliteDriver>,
    life: Life,
    writer: Arc<Writer>,
    truth: Arc<Truth>,
    sea: Arc<Mutex<Sea>>,
    dice: Arc<Mutex<Dice>>,
    mutant: Option<Mutant>,
}

/// A transaction on it.
struct Watched {
    /// `None` once its process is dead.
    inner: Option<Box<dyn Tx>>,
    mode: Mode,
    vault: Vault,
    life: Life,
    writer: Arc<Writer>,
    truth: Arc<Truth>,
    mutant: Option<Mutant>,
    /// The tokens that it showed.
    claims: Vec<(String, i64)>,
    wrote: bool,
    /// Whether the answer to its COMMIT is lost, and whether that was done.
    fate: Option<bool>,
    pause: Duration,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Database").field("writer", &self.writer).finish_non_exhaustive()
    }
}

/// Runs what waits for nothing but the database itself.
pub(super) fn at_once<T>(work: impl Future<Output = T>) -> T {
    block_on(unconstrained(work))
}

impl Database {
    pub(super) fn new(
        inner: &Arc<SqliteDriver>,
        life: &Life,
        writer: &Arc<Writer>,
        truth: &Arc<Truth>,
        sea: &Arc<Mutex<Sea>>,
        dice: Dice,
    ) -> Self {
        Self {
            inner: Arc::clone(inner),
            life: life.clone(),
            writer: Arc::clone(writer),
            truth: Arc::clone(truth),
            sea: Arc::clone(sea),
            dice: Arc::new(Mutex::new(dice)),
            mutant: truth.mutant,
        }
    }

    /// Whether a commit that nobody hears of is done; `None` for one that is answered.
    fn fate(&self, sea: Sea) -> Option<bool> {
        let mut dice = self.dice.lock();
        let (lost, done) = (dice.percent(sea.unsettled), dice.percent(50));
        lost.then_some(done)
    }

    fn pause(&self) -> Duration {
        let (sea, mut dice) = (*self.sea.lock(), self.dice.lock());
        let part = dice.part();
        if dice.percent(sea.slow) { sea.longest.mul_f64(part) } else { Duration::ZERO }
    }
}

impl Driver for Database {
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>> {
        Box::pin(async move {
            let pause = self.pause();
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let sea = *self.sea.lock();
            if self.dice.lock().percent(sea.refuses) {
                return Err(StoreError::Unavailable { reason: "the sea is rough".to_owned() });
            }
            let inner = self.life.does(self.inner.begin(mode)).await?;
            let fate = self.fate(sea);
            Ok(Box::new(Watched {
                inner: Some(inner),
                mode,
                vault: Vault::default(),
                life: self.life.clone(),
                writer: Arc::clone(&self.writer),
                truth: Arc::clone(&self.truth),
                mutant: self.mutant,
                claims: Vec::new(),
                wrote: false,
                fate,
                pause: self.pause(),
            }) as Box<dyn Tx>)
        })
    }

    fn is_remote(&self) -> bool {
        true
    }

    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(self.life.does(self.inner.migrate(token)))
    }

    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>> {
        Box::pin(async move { self.life.does(async { at_once(self.inner.schema_version()) }).await })
    }
}

impl Watched {
    async fn alive(&mut self) -> Result<&mut Box<dyn Tx>, StoreError> {
        if self.life.is_over() {
            // Others need the connection.
            self.inner = None;
        }
        self.life.goes_on().await;
        self.inner.as_mut().ok_or_else(|| StoreError::Unavailable { reason: "the process is dead".into() })
    }

    /// What a mutant answers instead of the database.
    fn forged(&self, sql: &str) -> bool {
        match self.mutant {
            Some(Mutant::NoFence) => sql.starts_with("INSERT INTO fences (resource, token) VALUES ($1, $2)"),
            Some(Mutant::NoClaim) => {
                sql.starts_with("INSERT INTO zone_claims")
                    || sql.starts_with("SELECT worker FROM zone_claims")
            }
            Some(Mutant::NoInbox) => sql.starts_with("INSERT INTO inbox"),
            _ => false,
        }
    }
}

impl Tx for Watched {
    fn dialect(&self) -> Dialect {
        Dialect::Sqlite
    }

    fn entrust(&mut self, vault: Vault) {
        self.vault = vault;
    }

    fn vault(&self) -> &Vault {
        &self.vault
    }

    fn query(
        &mut self,
        sql: Cow<'static, str>,
        args: Vec<Value>,
    ) -> BoxFuture<'_, Result<Vec<Row>, StoreError>> {
        Box::pin(async move {
            if self.forged(&sql) {
                return Ok(Vec::new());
            }
            at_once(self.alive().await?.query(sql, args))
        })
    }

    fn execute(
        &mut self,
        sql: Cow<'static, str>,
        mut args: Vec<Value>,
    ) -> BoxFuture<'_, Result<u64, StoreError>> {
        Box::pin(async move {
            self.wrote |= sql.contains(" zones") || sql.contains("fences");
            if let (true, [Value::Text(resource), Value::Int(token)]) =
                (sql.starts_with("INSERT INTO fences (resource, token)"), args.as_slice())
            {
                self.claims.push((resource.clone(), *token));
            }
            if self.forged(&sql) {
                return Ok(1);
            }
            if self.mutant == Some(Mutant::ClockSerial)
                && sql.starts_with("UPDATE zones SET feed_at = CASE WHEN serial <> $2 THEN")
                && let [Value::Int(now), serial, ..] = args.as_mut_slice()
            {
                *serial = Value::Int(*now / 1_000_000);
            }
            at_once(self.alive().await?.execute(sql, args))
        })
    }

    fn query_all(
        &mut self,
        queries: Vec<(Cow<'static, str>, Vec<Value>)>,
    ) -> BoxFuture<'_, Result<Vec<Vec<Row>>, StoreError>> {
        Box::pin(async move {
            let mut found = Vec::with_capacity(queries.len());
            for (sql, args) in queries {
                found.push(self.query(sql, args).await?);
            }
            Ok(found)
        })
    }

    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move { at_once(self.alive().await?.insert_all(table, columns, rows)) })
    }

    fn doomed(&self) -> Option<&StoreError> {
        self.inner.as_ref().and_then(|inner| inner.doomed())
    }

    fn doom(&mut self, why: StoreError) {
        if let Some(inner) = &mut self.inner {
            inner.doom(why);
        }
    }

    fn commit(mut self: Box<Self>) -> BoxFuture<'static, Result<(), StoreError>> {
        Box::pin(async move {
            self.alive().await?;
            let Some(mut inner) = self.inner.take() else { return Ok(()) };
            if self.mode == Mode::Read {
                return at_once(inner.commit());
            }
            let unsettled = || StoreError::Unsettled { reason: "the connection broke".to_owned() };
            if self.fate == Some(false) {
                drop(inner);
                return Err(unsettled());
            }
            let seen = if self.wrote && inner.doomed().is_none() {
                Some(at_once(Truth::look(&mut *inner))?)
            } else {
                None
            };
            let kept =
                if seen.is_some() { at_once(Truth::kept(&mut *inner, &self.claims))? } else { Vec::new() };
            at_once(inner.commit())?;
            self.truth.committed(&self.writer, seen, &self.claims, &kept);
            if !self.pause.is_zero() {
                sleep(self.pause).await;
            }
            self.life.goes_on().await;
            if self.fate == Some(true) { Err(unsettled()) } else { Ok(()) }
        })
    }

    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { drop(self) })
    }
}
