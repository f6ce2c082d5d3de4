//! A simulated database server. A run has a primary, a standby that may be promoted, and one for a copy.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use ordain::testing::Failure;
use ordain_store::driver::SqliteDriver;
use ordain_store::{Connections, Driver as _, Mode};
use parking_lot::Mutex;
use rusqlite::{Connection, MAIN_DB};

use super::commit_oracle::CommitOracle;
use super::database::run_sync;

/// The database URL of every process. Nothing connects to it.
pub(super) const URL: &str = "postgresql://db1.invalid,db2.invalid/ordain";

/// The server that a host's connections lead to at present.
pub(super) type Route = Arc<Mutex<Arc<DatabaseServer>>>;

#[derive(Debug)]
pub(super) struct DatabaseServer {
    pub(super) driver: SqliteDriver,
    pub(super) oracle: Arc<CommitOracle>,
    pub(super) file: PathBuf,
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
        Ok(Arc::new(Self { driver, oracle: Arc::new(oracle), file, timeline }))
    }

    /// Replaces its contents by those of another SQLite file.
    pub(super) fn load(&self, file: &Path) -> Result<(), Failure> {
        Connection::open(&self.file)?.restore(MAIN_DB, file, None::<fn(_)>)?;
        self.oracle.forget();
        Ok(())
    }

    /// Rewrites the query for the database's identity, so that it shows a timeline as PostgreSQL's does.
    pub(super) fn with_timeline(&self, sql: &str) -> Option<String> {
        let rest = sql.strip_prefix("SELECT 'sqlite' AS actual")?;
        Some(format!("SELECT 'system 1, timeline {:08X}' AS actual{rest}", self.timeline))
    }
}
