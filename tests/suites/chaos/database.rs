//! One process's fault-injecting driver for the shared database.
//!
//! Statements run synchronously, so the seed alone determines their order. Injected faults delay or refuse transactions
//! and lose COMMIT responses.
//!
//! Invariants:
//! - A killed process commits nothing and receives no results.
//! - Commits are reported to [`CommitOracle`] in order.

use std::borrow::Cow;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::executor::block_on;
use futures::future::BoxFuture;
use ordain::internal::testing::liveness::Liveness;
use ordain_store::driver::Timeline;
use ordain_store::{Dialect, Driver, Mode, Row, StoreError, Tx, Value, Vault};
use parking_lot::Mutex;
use tokio::task::unconstrained;
use tokio::time::sleep;

use super::commit_oracle::{CommitOracle, Writer};
use super::database_server::{DatabaseServer, Route};
use super::mutants::Mutant;
use super::schedule_rng::ScheduleRng;

/// Database fault rates. Probabilities are in percent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct DbFaults {
    /// Probability that a transaction is delayed.
    pub(super) slow: u32,
    /// Maximum delay.
    pub(super) longest: Duration,
    /// Probability that BEGIN fails.
    pub(super) refuses: u32,
    /// Probability that the COMMIT response is lost.
    pub(super) unsettled: u32,
}

impl DbFaults {
    /// Normal operation: occasional delays of a few milliseconds.
    pub(super) const CALM: Self =
        Self { slow: 30, longest: Duration::from_millis(4), refuses: 0, unsettled: 0 };
}

pub(super) struct Database {
    route: Route,
    life: Liveness,
    writer: Arc<Writer>,
    db_faults: Arc<Mutex<DbFaults>>,
    rng: Arc<Mutex<ScheduleRng>>,
    timeline: Timeline,
    /// The server, and its number of loads, to which the process has a connection.
    connected: Mutex<Option<(PathBuf, usize)>>,
}

struct ObservedTx {
    /// `None` once the process has been killed.
    inner: Option<Box<dyn Tx>>,
    mode: Mode,
    vault: Vault,
    life: Liveness,
    writer: Arc<Writer>,
    server: Arc<DatabaseServer>,
    mutant: Option<Mutant>,
    /// The fencing tokens that the transaction presented.
    claims: Vec<(String, i64)>,
    /// The arguments of the statements that claimed zones, which name the worker.
    zone_claims: Vec<Value>,
    wrote: bool,
    /// `Some` if the COMMIT response will be lost. The value is whether the commit takes effect.
    lost_commit: Option<bool>,
    pause: Duration,
}

impl fmt::Debug for Database {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Database").field("writer", &self.writer).finish_non_exhaustive()
    }
}

/// Runs a database-only future to completion without yielding to other tasks.
pub(super) fn run_sync<T>(work: impl Future<Output = T>) -> T {
    block_on(unconstrained(work))
}

impl Database {
    pub(super) fn new(
        route: &Route,
        life: &Liveness,
        writer: &Arc<Writer>,
        db_faults: &Arc<Mutex<DbFaults>>,
        rng: ScheduleRng,
    ) -> Self {
        Self {
            route: Arc::clone(route),
            life: life.clone(),
            writer: Arc::clone(writer),
            db_faults: Arc::clone(db_faults),
            rng: Arc::new(Mutex::new(rng)),
            timeline: Timeline::default(),
            connected: Mutex::default(),
        }
    }

    fn server(&self) -> Arc<DatabaseServer> {
        Arc::clone(&self.route.lock())
    }

    /// Decides whether to lose the COMMIT response (`Some`), and if so whether the commit takes effect.
    fn lost_commit(&self, db_faults: DbFaults) -> Option<bool> {
        let mut rng = self.rng.lock();
        let (lost, done) = (rng.percent(db_faults.unsettled), rng.percent(50));
        lost.then_some(done)
    }

    fn pause(&self) -> Duration {
        let (db_faults, mut rng) = (*self.db_faults.lock(), self.rng.lock());
        let fraction = rng.fraction();
        if rng.percent(db_faults.slow) { db_faults.longest.mul_f64(fraction) } else { Duration::ZERO }
    }
}

impl Driver for Database {
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>> {
        Box::pin(async move {
            let pause = self.pause();
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let db_faults = *self.db_faults.lock();
            if self.rng.lock().percent(db_faults.refuses) {
                return Err(StoreError::Unavailable { reason: "injected fault".to_owned() });
            }
            let server = self.server();
            let mut inner = self.life.while_alive(server.driver.begin(mode)).await?;
            // A restore or a fail-over ends the connections, and PostgreSQL's driver checks each new one.
            let connection = Some((server.file.clone(), server.loads.load(Ordering::Relaxed)));
            if *self.connected.lock() != connection {
                if !run_sync(self.timeline.admits(&mut *inner)) {
                    return Err(StoreError::Unavailable { reason: "the database has gone back".to_owned() });
                }
                *self.connected.lock() = connection;
            }
            let lost_commit = self.lost_commit(db_faults);
            Ok(Box::new(ObservedTx {
                inner: Some(inner),
                mode,
                vault: Vault::default(),
                life: self.life.clone(),
                writer: Arc::clone(&self.writer),
                mutant: server.oracle.mutant,
                server,
                claims: Vec::new(),
                zone_claims: Vec::new(),
                wrote: false,
                lost_commit,
                pause: self.pause(),
            }) as Box<dyn Tx>)
        })
    }

    fn timeline(&self) -> Option<&Timeline> {
        Some(&self.timeline)
    }

    fn is_remote(&self) -> bool {
        true
    }

    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(async move { self.life.while_alive(self.server().driver.migrate(token)).await })
    }

    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>> {
        Box::pin(async move {
            self.life.while_alive(async { run_sync(self.server().driver.schema_version()) }).await
        })
    }
}

impl ObservedTx {
    async fn alive(&mut self) -> Result<&mut Box<dyn Tx>, StoreError> {
        if self.life.is_dead() {
            // Release the connection for other processes.
            self.inner = None;
        }
        self.life.hang_if_dead().await;
        self.inner.as_mut().ok_or_else(|| StoreError::Unavailable { reason: "the process is dead".into() })
    }

    fn note_zone_claim(&mut self, sql: &str, args: &[Value]) {
        if sql.starts_with("INSERT INTO zone_claims") {
            self.zone_claims.extend_from_slice(args);
        }
    }

    /// Whether the active mutant fakes this statement's result instead of running it.
    fn is_faked(&self, sql: &str) -> bool {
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

impl Tx for ObservedTx {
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
            self.note_zone_claim(&sql, &args);
            if self.is_faked(&sql) {
                return Ok(Vec::new());
            }
            let sql = self.server.with_timeline(&sql).map_or(sql, Cow::Owned);
            run_sync(self.alive().await?.query(sql, args))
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
            self.note_zone_claim(&sql, &args);
            if self.is_faked(&sql) {
                return Ok(1);
            }
            if self.mutant == Some(Mutant::ClockSerial)
                && sql.starts_with("UPDATE zones SET feed_at = CASE WHEN serial <> $2 THEN")
                && let [Value::Int(now), serial, ..] = args.as_mut_slice()
            {
                *serial = Value::Int(*now / 1_000_000);
            }
            run_sync(self.alive().await?.execute(sql, args))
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
        Box::pin(async move { run_sync(self.alive().await?.insert_all(table, columns, rows)) })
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
                return run_sync(inner.commit());
            }
            let unsettled = || StoreError::Unsettled { reason: "connection lost".to_owned() };
            if self.lost_commit == Some(false) {
                drop(inner);
                return Err(unsettled());
            }
            let seen = if self.wrote && inner.doomed().is_none() {
                Some(run_sync(CommitOracle::read_zones(&mut *inner))?)
            } else {
                None
            };
            let stored_tokens = if seen.is_some() {
                run_sync(CommitOracle::stored_tokens(&mut *inner, &self.claims))?
            } else {
                Vec::new()
            };
            run_sync(inner.commit())?;
            self.server.oracle.committed(&self.writer, seen, &self.zone_claims, &self.claims, &stored_tokens);
            if !self.pause.is_zero() {
                sleep(self.pause).await;
            }
            self.life.hang_if_dead().await;
            if self.lost_commit == Some(true) { Err(unsettled()) } else { Ok(()) }
        })
    }

    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move { drop(self) })
    }
}
