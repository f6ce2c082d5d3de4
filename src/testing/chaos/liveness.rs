//! Whether a process is alive.
//!
//! Invariants: what is left of a dead process neither does nor hears anything: it waits for ever, and goes with the simulation.

use tokio_util::sync::CancellationToken;

/// The life of one process; clones are the same life.
#[derive(Debug, Clone, Default)]
pub(super) struct Life(CancellationToken);

impl Life {
    /// Ends it, as `kill -9` does.
    pub(super) fn end(&self) {
        self.0.cancel();
    }

    pub(super) fn is_over(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Resolves when it is over.
    pub(super) async fn ended(&self) {
        self.0.cancelled().await;
    }

    /// Resolves at once for the living, and never for the dead.
    pub(super) async fn goes_on(&self) {
        if self.is_over() {
            std::future::pending::<()>().await;
        }
    }

    /// What came of `work`, unless the process died over it.
    pub(super) async fn does<T>(&self, work: impl Future<Output = T>) -> T {
        self.goes_on().await;
        let done = work.await;
        self.goes_on().await;
        done
    }
}
