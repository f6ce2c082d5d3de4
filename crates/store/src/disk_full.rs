//! Remembers that a write failed on a full disk, and finds out when there is space again.
//!
//! Invariants:
//! - The probe runs only after such a failure, and is always rolled back.
//! - Only the probe ends the failure, not a successful write: a small one may fit into pages that are allocated.

use parking_lot::Mutex;

use super::driver::{Dialect, Driver, Mode};
use super::error::StoreError;

/// Exceeds the writer's page cache by about 1 MiB, which goes to the WAL before any commit.
const SQLITE_PROBE: &str = "CREATE TABLE disk_probe AS SELECT zeroblob(4194304) AS filler";
/// Allocates about 1 MiB. The rows of a temporary table are not written to the WAL, and the rollback deletes its file.
const POSTGRES_PROBE: &str =
    "CREATE TEMPORARY TABLE disk_probe AS SELECT repeat('x', 1024) AS filler FROM generate_series(1, 1024)";

/// How the engines' messages for a full disk end. SQLite reports an exceeded quota, and a WAL index that cannot grow,
/// as an I/O error.
const MESSAGES: [&str; 3] = ["database or disk is full", "disk I/O error", "(53100)"];

/// The error of the first write that found the disk full.
#[derive(Debug, Default)]
pub(super) struct DiskFull(Mutex<Option<StoreError>>);

impl DiskFull {
    /// Records the error of a write transaction if it is due to a full disk.
    pub(super) fn record(&self, error: &StoreError) {
        if is_disk_full(error) {
            self.0.lock().get_or_insert_with(|| error.clone());
        }
    }

    /// Returns the recorded error for as long as a probe finds the disk full.
    pub(super) async fn check(&self, driver: &dyn Driver) -> Result<(), StoreError> {
        let Some(recorded) = self.0.lock().clone() else { return Ok(()) };
        let mut tx = driver.begin(Mode::Write).await?;
        let probe = match tx.dialect() {
            Dialect::Sqlite => SQLITE_PROBE,
            Dialect::Postgres => POSTGRES_PROBE,
        };
        let outcome = tx.run(probe, Vec::new()).await;
        tx.rollback().await;
        // Any other error, such as a missing TEMPORARY privilege, must not keep the process unhealthy forever.
        if outcome.as_ref().is_err_and(is_disk_full) {
            return Err(recorded);
        }
        *self.0.lock() = None;
        Ok(())
    }
}

pub fn is_disk_full(error: &StoreError) -> bool {
    matches!(error, StoreError::Unavailable { reason } | StoreError::Unsettled { reason }
        if MESSAGES.iter().any(|message| reason.ends_with(message)))
}
