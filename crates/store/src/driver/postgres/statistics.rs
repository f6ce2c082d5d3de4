//! Keeps planner statistics current while a database grows quickly or has just been filled.
//!
//! PostgreSQL reuses a prepared statement's plan until table statistics change. A plan made for a nearly empty table
//! may scan a whole index for one row, and autovacuum only runs once a minute. Table sizes are therefore checked
//! whenever the number of write transactions reaches a power of two or a multiple of 256. Tables that have doubled
//! since their last ANALYZE are analysed again.
//!
//! Invariants: this is best-effort background work, bounded by the connection's timeouts. Autovacuum covers the rest.

use std::sync::atomic::{AtomicU64, Ordering};

use deadpool_postgres::{Object, Pool};
use ordain_runtime::sync::spawn::spawn_boxed;
use tokio_postgres::Error;

const GROWN_TABLES_SQL: &str = "SELECT c.oid::regclass::text FROM pg_class c \
                     WHERE c.relkind = 'r' AND c.relnamespace = current_schema()::regnamespace \
                     AND pg_relation_size(c.oid) > 2 * c.relpages::bigint * current_setting('block_size')::bigint";

/// A quarter of PostgreSQL's default sample, to leave CPU time for writers. Autovacuum takes a full sample later.
const STATISTICS_TARGET: u32 = 25;

/// Maximum write transactions between checks. A table may stay small for a long time and then grow within a second.
const MAX_CHECK_INTERVAL: u64 = 256;

/// Counts this process's write transactions.
#[derive(Debug, Default)]
pub(super) struct Growth(AtomicU64);

impl Growth {
    /// Counts a write transaction and starts a background check if one is due.
    pub(super) fn record_write(&self, pool: &Pool) {
        let count = self.0.fetch_add(1, Ordering::Relaxed).saturating_add(1);
        if !count.is_power_of_two() && !count.is_multiple_of(MAX_CHECK_INTERVAL) {
            return;
        }
        let pool = pool.clone();
        spawn_boxed(async move {
            let Ok(connection) = pool.get().await else { return };
            if let Err(error) = analyse(&connection).await {
                tracing::debug!(%error, "failed to analyse tables; leaving it to autovacuum");
            }
        });
    }
}

async fn analyse(connection: &Object) -> Result<(), Error> {
    for row in connection.query(GROWN_TABLES_SQL, &[]).await? {
        let table: String = row.try_get(0)?;
        // Without a writer's permit, this must not wait for a standby.
        let analyse = format!(
            "SET LOCAL synchronous_commit = local; SET LOCAL default_statistics_target = {STATISTICS_TARGET}; \
             ANALYZE (SKIP_LOCKED) {table}"
        );
        connection.batch_execute(&analyse).await?;
    }
    Ok(())
}
