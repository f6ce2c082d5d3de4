//! A simulated database server. A run has a primary, a standby that may be promoted, and one for a copy.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ordain::internal::testing::liveness::Liveness;
use ordain::testing::Failure;
use ordain_store::driver::SqliteDriver;
use ordain_store::{Connections, Driver as _, Mode, Store};
use parking_lot::Mutex;
use rusqlite::{Connection, MAIN_DB};

use super::commit_oracle::CommitOracle;
use super::database::run_sync;
use super::region::Region;

/// The database URL of every process. Nothing connects to it.
pub(super) const URL: &str = "postgresql://db1.invalid,db2.invalid/ordain";

/// The server that a host's connections lead to at present.
pub(super) type Route = Arc<Mutex<Arc<DatabaseServer>>>;

#[derive(Debug)]
pub(super) struct DatabaseServer {
    pub(super) driver: SqliteDriver,
    pub(super) oracle: Arc<CommitOracle>,
    pub(super) file: PathBuf,
    /// How often its contents were replaced.
    pub(super) loads: AtomicUsize,
    timeline: u32,
}

impl DatabaseServer {
    /// Call this before any process runs: it waits for the blocking pool, whose timing no seed fixes.
    pub(super) async fn start(oracle: CommitOracle, timeline: u32) -> Result<Arc<Self>, Failure> {
        let driver = SqliteDriver::in_memory(Connections::default()).await?;
        let mut tx = driver.begin(Mode::Read).await?;
        let row = run_sync(tx.row("SELECT file FROM pragma_database_list WHERE name = 'main'", Vec::new()))?;
        let file = row.ok_or("no database")?.text("file")?.into();
        run_sync(tx.commit())?;
        Ok(Arc::new(Self { driver, oracle: Arc::new(oracle), file, loads: AtomicUsize::new(0), timeline }))
    }

    /// Replaces its contents by those of another SQLite file.
    pub(super) fn load(&self, file: &Path) -> Result<(), Failure> {
        Connection::open(&self.file)?.restore(MAIN_DB, file, None::<fn(_)>)?;
        self.loads.fetch_add(1, Ordering::Relaxed);
        self.oracle.forget();
        Ok(())
    }

    /// Rewrites the query for the database's identity, so that it shows a timeline as PostgreSQL's does.
    pub(super) fn with_timeline(&self, sql: &str) -> Option<String> {
        let rest = sql.strip_prefix("SELECT 'sqlite' AS actual")?;
        Some(format!("SELECT 'system 1, timeline {:08X}' AS actual{rest}", self.timeline))
    }
}

impl Region {
    /// The server that the first node uses.
    pub(super) fn current_server(&self) -> Arc<DatabaseServer> {
        Arc::clone(&self.nodes[0].route.lock())
    }

    /// Makes every node use this server.
    pub(super) fn lead_to(&self, server: &Arc<DatabaseServer>) {
        self.nodes.iter().for_each(|node| *node.route.lock() = Arc::clone(server));
    }

    /// A connection to the current server without faults.
    pub(super) fn operator_store(&self) -> Store {
        self.store_on(&self.current_server(), "operator", &Liveness::default())
    }
}
