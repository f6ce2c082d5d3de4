//! Logs and counts the write transactions that keep other writers waiting.
//!
//! Invariant: the wait for a connection and SQLite's sync are not timed, so a transaction is not blamed for the one
//! before it on SQLite's only write connection. The wait for a lock in the database is timed.

use std::collections::BTreeMap;
use std::time::Duration;

use ordain_runtime::telemetry::metrics::Samples;
use ordain_runtime::telemetry::operation;
use parking_lot::Mutex;
use tokio::time::Instant;

const THRESHOLD: Duration = Duration::from_secs(1);

/// The number of slow transactions of each operation.
#[derive(Debug, Default)]
pub(super) struct SlowWrites(Mutex<BTreeMap<&'static str, u64>>);

/// Times a transaction until it is dropped, which includes one that is cancelled.
pub(super) struct Timer<'a> {
    counts: &'a SlowWrites,
    started: Instant,
}

impl SlowWrites {
    pub(super) fn start(&self) -> Timer<'_> {
        Timer { counts: self, started: Instant::now() }
    }

    pub(super) fn collect(&self, samples: &mut Samples) {
        let family =
            samples.counter("ordain_slow_write_transactions", "Write transactions that took over a second.");
        for (operation, count) in &*self.0.lock() {
            family.with(&[("operation", operation)], *count);
        }
    }
}

impl Drop for Timer<'_> {
    fn drop(&mut self) {
        let took = self.started.elapsed();
        if took > THRESHOLD {
            let (operation, project) = operation::current();
            *self.counts.0.lock().entry(operation).or_default() += 1;
            let millis = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
            tracing::warn!(operation, project, millis, "slow write transaction");
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::{Store, StoreError};

    #[tokio::test(start_paused = true)]
    async fn slow_transaction_is_counted_however_it_ends_and_its_successor_is_not() {
        let store = &Store::open("sqlite::memory:").await.unwrap();
        let write = |name, millis, outcome: Result<(), StoreError>| {
            let work = store.transact(move |_| {
                let outcome = outcome.clone();
                Box::pin(async move {
                    sleep(Duration::from_millis(millis)).await;
                    outcome
                })
            });
            operation::scope(name, None, work)
        };
        let (first, second) = tokio::join!(write("committed", 1100, Ok(())), write("next", 900, Ok(())));
        assert!(first.is_ok() && second.is_ok());
        write("refused", 1100, Err(StoreError::Url)).await.unwrap_err();
        timeout(Duration::from_secs(2), write("cancelled", 5000, Ok(()))).await.unwrap_err();
        let counts = Vec::from_iter(store.slow_writes.0.lock().clone());
        assert_eq!(counts, [("cancelled", 1), ("committed", 1), ("refused", 1)]);
    }
}
