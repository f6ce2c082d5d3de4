//! Database access, with one code path for all engines.
//!
//! Invariants:
//! - When `transact` returns `Ok`, the work is durable and was committed exactly once.
//! - The closure passed to `transact` must only run SQL, because it is rerun after a conflict.
//! - `read` sees a single snapshot.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

pub mod backup;
pub mod bulk;
mod connections;
pub mod contents;
pub mod copy;
mod disk_full;
pub mod driver;
mod error;
#[cfg(any(test, feature = "testing"))]
pub mod fixtures;
mod journal_growth;
pub mod key_check;
mod lock_waits;
mod merged;
mod migrate;
mod migration_files;
pub mod replication;
pub mod repo;
pub mod rights;
mod row;
mod slow_writes;
pub mod snapshot;
mod sql;
pub mod sqlite_file;
mod table;
mod tenant_reads;
mod trusted_time;
pub mod value;
pub mod vault;

use std::any::Any;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use ordain_domain::rng;
use ordain_domain::service::guards::fitness::{Activity, Permissions};
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::backoff::Backoff;
use ordain_runtime::telemetry::metrics::Samples;
use ordain_runtime::telemetry::operation;
use rand::RngExt as _;
use tokio::sync::watch;
use tokio::time::timeout_at;

pub use self::backup::backup_sqlite;
pub use self::connections::Connections;
use self::disk_full::DiskFull;
pub use self::disk_full::is_disk_full;
pub use self::driver::{Dialect, Driver, Mode, Must, Tx};
pub use self::error::StoreError;
use self::journal_growth::JournalGrowth;
use self::lock_waits::{LockWait, LockWaits, is_lock_timeout};
pub use self::row::Row;
use self::slow_writes::{SlowWrites, Timer};
use self::tenant_reads::TenantReads;
use self::trusted_time::TrustedTime;
pub use self::value::Value;
pub use self::vault::Vault;

/// Attempts per transaction before a conflict is returned to the caller.
const MAX_ATTEMPTS: u32 = 20;
const MAX_RETRY_DELAY: Duration = Duration::from_millis(100);

/// A handle to the database. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Store {
    driver: Arc<dyn Driver>,
    vault: Vault,
    disk_full: Arc<DiskFull>,
    slow_writes: Arc<SlowWrites>,
    tenant_reads: TenantReads,
    /// `None` for an engine with only one writer.
    lock_waits: Option<LockWaits>,
    pub journal_growth: JournalGrowth,
    /// What the process may do. `None` outside a deployment.
    permissions: Option<watch::Receiver<Permissions>>,
    /// The permission that this handle needs.
    activity: Activity,
    /// Set while a test keeps this handle and its clones from reading.
    is_paused: Arc<AtomicBool>,
    /// The clock of a simulated database server.
    simulated_clock: Option<Clock>,
    trusted_time: TrustedTime,
}

impl Store {
    /// Opens the database at `sqlite::memory:` (deleted with the last clone), `sqlite:PATH` or
    /// `postgresql://USER:PASSWORD@HOST/DATABASE`. Does not change the schema; see [`Self::migrate`].
    ///
    /// # Errors
    /// If the URL is invalid or the database cannot be opened.
    pub async fn open(url: &str) -> Result<Self, StoreError> {
        Self::open_with(url, Connections::default()).await
    }

    /// Like [`Self::open`], with custom connection limits. PostgreSQL connects lazily and need not be reachable yet.
    ///
    /// # Errors
    /// See [`Self::open`].
    pub async fn open_with(url: &str, connections: Connections) -> Result<Self, StoreError> {
        if url.starts_with("postgresql://") || url.starts_with("postgres://") {
            return Ok(Self::on(driver::PostgresDriver::open(url, connections)?, connections));
        }
        let path = url.strip_prefix("sqlite:").ok_or(StoreError::Url)?;
        let driver = match path.strip_prefix("//").unwrap_or(path) {
            "" => return Err(StoreError::Url),
            ":memory:" => driver::SqliteDriver::in_memory(connections).await?,
            path => driver::SqliteDriver::open(path, connections).await?,
        };
        Ok(Self::on(driver, connections))
    }

    /// Validates a PostgreSQL URL without connecting.
    ///
    /// # Errors
    /// [`StoreError::Url`] if it is invalid.
    pub fn check_url(url: &str) -> Result<(), StoreError> {
        driver::PostgresDriver::check_url(url).map_err(|_| StoreError::Url)
    }

    /// Says what is wrong with a PostgreSQL URL that [`Self::check_url`] rejects.
    #[must_use]
    pub fn url_problem(url: &str) -> Option<String> {
        driver::PostgresDriver::check_url(url).err()
    }

    /// Creates a store on the given driver.
    pub fn new(driver: impl Driver) -> Self {
        Self::on(driver, Connections::default())
    }

    fn on(driver: impl Driver, connections: Connections) -> Self {
        Self {
            tenant_reads: TenantReads::new(connections, driver.is_remote()),
            lock_waits: driver.is_remote().then(|| LockWaits::new(connections)),
            journal_growth: JournalGrowth::default(),
            driver: Arc::new(driver),
            vault: Vault::default(),
            disk_full: Arc::default(),
            slow_writes: Arc::default(),
            permissions: None,
            activity: Activity::Database,
            is_paused: Arc::default(),
            simulated_clock: None,
            trusted_time: TrustedTime::default(),
        }
    }

    /// Returns a handle that begins no transaction while the process may not use its database.
    pub fn with_permissions(self, permissions: watch::Receiver<Permissions>) -> Self {
        Self { permissions: Some(permissions), ..self }
    }

    /// Returns a handle for mdns, which also begins no transaction while the database is known to be away.
    pub fn for_dns(self) -> Self {
        Self { activity: Activity::DnsReads, ..self.with_own_pause() }
    }

    /// Returns a handle that is not paused together with this one.
    pub fn with_own_pause(self) -> Self {
        Self { is_paused: Arc::default(), ..self }
    }

    pub fn set_paused(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Relaxed);
    }

    pub fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Relaxed)
    }

    /// False while this handle begins no transaction.
    pub fn is_open(&self) -> bool {
        !self.is_paused() && self.allows(self.activity)
    }

    /// Waits until this handle begins no transaction.
    pub async fn closed(&self) {
        if let Some(mut permissions) = self.permissions.clone()
            && permissions.wait_for(|permissions| !permissions.allows(self.activity)).await.is_ok()
        {
            return;
        }
        std::future::pending::<()>().await;
    }

    pub const fn vault(&self) -> &Vault {
        &self.vault
    }

    pub const fn is_simulated(&self) -> bool {
        self.simulated_clock.is_some()
    }

    pub fn allows(&self, activity: Activity) -> bool {
        self.permissions.as_ref().is_none_or(|permissions| permissions.borrow().allows(activity))
    }

    #[cfg(feature = "testing")]
    pub fn with_simulated_clock(self, clock: Clock) -> Self {
        Self { simulated_clock: Some(clock), ..self }
    }

    /// Puts another driver in front of this store's.
    #[cfg(feature = "testing")]
    pub fn wrap_driver<D: Driver>(self, wrap: impl FnOnce(Arc<dyn Driver>) -> D) -> Self {
        Self { driver: Arc::new(wrap(self.driver)), ..self }
    }

    /// Sets the keys used to encrypt and decrypt secrets.
    #[must_use]
    pub fn with_vault(self, vault: Vault) -> Self {
        Self { vault, ..self }
    }

    /// Migrates the schema to [`Self::latest_version`], if it is not already there.
    ///
    /// # Errors
    /// If a migration fails or a newer release has migrated the database.
    pub async fn migrate(&self) -> Result<(), StoreError> {
        self.driver.migrate(None).await
    }

    /// Like [`Self::migrate`], fenced by the token of the coordinator's migration lock.
    ///
    /// # Errors
    /// As for [`Self::migrate`], and [`StoreError::Fenced`] if a newer token has been used.
    pub async fn migrate_under(&self, token: u64) -> Result<(), StoreError> {
        self.driver.migrate(Some(token)).await
    }

    /// Checks that the schema is at [`Self::latest_version`], without changing it.
    ///
    /// # Errors
    /// [`StoreError::Behind`] if it is older. If it is newer, [`StoreError::Ahead`] for a database that hosts share,
    /// and otherwise [`StoreError::Migration`].
    pub async fn expect_schema(&self) -> Result<(), StoreError> {
        let (found, wanted) = (self.schema_version().await?.unwrap_or(0), Self::latest_version());
        match found.cmp(&wanted) {
            std::cmp::Ordering::Less => Err(StoreError::Behind { found, wanted }),
            std::cmp::Ordering::Equal => Ok(()),
            std::cmp::Ordering::Greater if self.is_remote() => Err(StoreError::Ahead { found, wanted }),
            std::cmp::Ordering::Greater => {
                let reason = format!("schema version {found} is newer than the supported version {wanted}");
                Err(StoreError::Migration { reason })
            }
        }
    }

    /// Returns the schema version, or `None` before the first migration.
    ///
    /// # Errors
    /// If the database is unavailable.
    pub async fn schema_version(&self) -> Result<Option<u32>, StoreError> {
        self.driver.schema_version().await
    }

    /// The schema version that this build requires.
    #[must_use]
    pub fn latest_version() -> u32 {
        migration_files::latest()
    }

    /// Runs a health check query.
    ///
    /// # Errors
    /// If the database is unavailable, its disk is full, or it can no longer make writes durable.
    pub async fn check(&self) -> Result<(), StoreError> {
        self.driver.expect_writable()?;
        self.disk_full.check(&*self.driver).await?;
        self.read(|tx| Box::pin(async move { tx.rows("SELECT 1 AS n", Vec::new()).await.map(drop) })).await
    }

    /// Waits until a power cut cannot undo what earlier reads have returned. Call it before giving out something that
    /// must never go back, such as a zone's serial.
    pub async fn wait_for_syncs(&self) {
        self.driver.wait_for_syncs().await;
    }

    /// Reports the store's metrics.
    pub fn collect(&self, samples: &mut Samples) {
        self.slow_writes.collect(samples);
    }

    /// True if the database runs in a server, which has a clock of its own.
    pub fn is_remote(&self) -> bool {
        self.driver.is_remote()
    }

    /// What this store knows of PostgreSQL's primaries.
    pub fn timeline(&self) -> Option<&driver::Timeline> {
        self.driver.timeline()
    }

    /// True if batching reads pays off, because reading several rows costs little more than reading one.
    #[must_use]
    pub fn is_worth_sharing(&self) -> bool {
        self.driver.is_remote()
    }

    /// Opens a transaction explicitly, for example for a streaming read. Dropping it rolls back.
    ///
    /// # Errors
    /// If acquiring a connection times out.
    pub async fn begin(&self, mode: Mode) -> Result<Box<dyn Tx>, StoreError> {
        if !self.allows(Activity::Database) {
            let reason = String::from("it is empty or has gone back, and this host has served newer zones");
            return Err(StoreError::Unavailable { reason });
        }
        if !self.is_open() {
            return Err(StoreError::Unavailable { reason: String::from("it has not passed its last check") });
        }
        let mut tx = self.driver.begin(mode).await?;
        tx.entrust(self.vault.clone());
        Ok(tx)
    }

    /// Runs `work` in a transaction. Commits if it returns `Ok` and rolls back otherwise. `work` is rerun after a
    /// conflict, so it must have no side effects other than SQL. It may borrow from its environment:
    ///
    /// ```ignore
    /// store.transact(|tx| Box::pin(async move { zones::insert(tx, zone, now).await })).await
    /// ```
    ///
    /// # Errors
    /// The error from `work`, or from beginning or committing the transaction.
    pub async fn transact<'a, T, E, F>(&self, mut work: F) -> Result<T, E>
    where
        T: Send,
        E: From<StoreError> + Send,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, E>> + Send,
    {
        self.attempt(Box::new(()), &mut work).await
    }

    /// Like [`Self::transact`], for a caller that blocks other writers with `guard`. The guard is dropped once the
    /// commit is durable or, on SQLite, when its sync starts.
    ///
    /// # Errors
    /// See [`Self::transact`].
    pub async fn transact_within<'a, T, E, F>(&self, guard: impl Send + 'static, mut work: F) -> Result<T, E>
    where
        T: Send,
        E: From<StoreError> + Send,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, E>> + Send,
    {
        self.attempt(Box::new(guard), &mut work).await
    }

    /// Takes `work` as a trait object, so that callers with the same result type share this code.
    async fn attempt<'a, T: Send, E: From<StoreError> + Send>(
        &self,
        guard: Box<dyn Any + Send>,
        work: &mut Work<'a, '_, T, E>,
    ) -> Result<T, E> {
        let mut attempts = Attempts::new(self, guard);
        loop {
            let mut tx = self.begin_boxed(Mode::Write).await?;
            tx.give_way_after(attempts.lock_wait.as_ref().and_then(LockWait::limit));
            let timer = self.slow_writes.start();
            let outcome = self.journal_growth.count(work(&mut *tx)).await;
            if attempts.finish(tx, timer, outcome.is_ok()).await?.is_break() {
                return outcome;
            }
        }
    }

    /// Keeps the code of [`Self::begin`] out of the generic functions, which are compiled once per caller.
    #[inline(never)]
    fn begin_boxed(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>> {
        Box::pin(self.begin(mode))
    }

    /// Runs `work` on a read-only snapshot. `work` may borrow from its environment. Within a tenant's request, the read
    /// waits for the project's share of the connections, and stops at the deadline of a repeatable request.
    ///
    /// # Errors
    /// The error from `work`, or from beginning the transaction.
    pub async fn read<'a, T, E, F>(&self, work: F) -> Result<T, E>
    where
        T: Send,
        E: From<StoreError> + Send,
        F: for<'t> FnOnce(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, E>> + Send,
    {
        let tenant = operation::tenant();
        let _permit = match &tenant {
            Some(tenant) => Some(self.tenant_reads.permit(tenant).await?),
            None => None,
        };
        let mut tx = self.begin_boxed(Mode::Read).await?;
        let work = work(&mut *tx);
        let outcome = match tenant.and_then(|tenant| tenant.deadline) {
            // Dropping the transaction stops its statement in the database.
            Some(deadline) => timeout_at(deadline, work).await.map_err(|_| StoreError::deadline_passed())?,
            None => work.await,
        };
        tx.rollback().await;
        outcome
    }
}

/// The body of a transaction. Its futures may borrow for `'a`, and the closure itself for `'f`.
type Work<'a, 'f, T, E> = dyn for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, E>> + Send + 'f;

/// The attempts at one transaction. Not generic, so that it is compiled once.
struct Attempts<'a> {
    store: &'a Store,
    guard: Option<Box<dyn Any + Send>>,
    finished: u32,
    lock_wait: Option<LockWait<'a>>,
}

impl<'a> Attempts<'a> {
    fn new(store: &'a Store, guard: Box<dyn Any + Send>) -> Self {
        let lock_wait = store.lock_waits.as_ref().map(LockWaits::start);
        Self { store, guard: Some(guard), finished: 0, lock_wait }
    }

    /// Commits or rolls back. After a conflict it waits, and returns `Continue` for another attempt.
    #[inline(never)]
    fn finish<'s>(
        &'s mut self,
        tx: Box<dyn Tx>,
        timer: Timer<'s>,
        commit: bool,
    ) -> BoxFuture<'s, Result<ControlFlow<()>, StoreError>> {
        Box::pin(async move {
            let gives_way = tx.gives_way();
            let mut is_locked_out = tx.doomed().is_some_and(is_lock_timeout);
            let mut conflicted = tx.doomed().is_some_and(StoreError::is_retry);
            if let Some(error) = tx.doomed() {
                self.store.disk_full.record(error);
            }
            let mut failure = None;
            if commit {
                match tx.commit_soon().await {
                    Ok(wait_durable) => {
                        drop(timer);
                        let guard = self.guard.take().unwrap_or_else(|| Box::new(()));
                        return wait_durable(guard).await.map(ControlFlow::Break);
                    }
                    Err(error) => {
                        conflicted = error.is_retry();
                        is_locked_out = is_lock_timeout(&error);
                        self.store.disk_full.record(&error);
                        failure = Some(error);
                    }
                }
            } else {
                tx.rollback().await;
            }
            drop(timer);
            if let Some(wait) = self.lock_wait.as_mut().filter(|_| gives_way && is_locked_out)
                && wait.pause().await
            {
                return Ok(ControlFlow::Continue(()));
            }
            self.finished += 1;
            if !conflicted || self.finished == MAX_ATTEMPTS {
                return failure.map_or(Ok(ControlFlow::Break(())), Err);
            }
            tokio::time::sleep(retry_delay(self.finished)).await;
            Ok(ControlFlow::Continue(()))
        })
    }
}

/// Exponential backoff with jitter, so that conflicting transactions do not retry in lockstep.
fn retry_delay(attempt: u32) -> Duration {
    let max_delay = Backoff::new(Duration::from_millis(1), MAX_RETRY_DELAY).delay(attempt.min(7));
    rng::here().random_range(Duration::from_micros(100)..=max_delay)
}
