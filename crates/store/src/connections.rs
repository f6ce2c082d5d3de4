//! Connection limits and timeouts of a store.
//!
//! Invariants: every wait is bounded.

use std::time::Duration;

/// Connection pool sizes and timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Connections {
    /// SQLite: maximum concurrent read transactions. Further ones wait.
    pub readers: usize,
    /// PostgreSQL: maximum concurrent transactions. Further ones wait.
    pub pool: usize,
    /// Timeout for acquiring a pooled connection, for both readers and writers.
    pub patience: Duration,
    /// PostgreSQL: timeout for opening a connection.
    pub connect: Duration,
    /// PostgreSQL: `statement_timeout`, enforced by the server.
    pub statement: Duration,
    /// PostgreSQL: `lock_timeout`, the longest a statement waits for another transaction's lock.
    pub lock: Duration,
    /// PostgreSQL: `idle_in_transaction_session_timeout`, enforced by the server.
    pub idle_in_transaction: Duration,
}

impl Default for Connections {
    fn default() -> Self {
        Self {
            readers: 16,
            pool: 20,
            patience: Duration::from_secs(30),
            connect: Duration::from_secs(5),
            statement: Duration::from_secs(30),
            lock: Duration::from_secs(10),
            idle_in_transaction: Duration::from_secs(10),
        }
    }
}
