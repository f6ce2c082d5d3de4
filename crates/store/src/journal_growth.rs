//! Counts what this process adds to the journal, so that a flood of changes is trimmed before the next periodic trim.
//!
//! Every [`Store::transact`](super::Store::transact) counts, so a new kind of write cannot be missed. Entries that are
//! rolled back count too, which only brings the trim forward.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ordain_domain::zone::journal_share::{GROWTH_BETWEEN_TRIMS, Usage};

tokio::task_local! {
    static CURRENT: JournalGrowth;
}

/// Clones share the count.
#[derive(Debug, Clone, Default)]
pub struct JournalGrowth(Arc<AtomicU64>);

impl JournalGrowth {
    /// Counts the entries that `work` adds.
    pub(super) fn count<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), work)
    }

    pub fn needs_trim(&self) -> bool {
        self.0.load(Ordering::Relaxed) >= GROWTH_BETWEEN_TRIMS
    }

    pub fn reset(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}

/// Counts an entry of the current transaction.
pub(super) fn add_entry(bytes: usize) {
    let growth = Usage::of_entry(bytes as u64).growth();
    let _outside_a_transaction = CURRENT.try_with(|count| count.0.fetch_add(growth, Ordering::Relaxed));
}
