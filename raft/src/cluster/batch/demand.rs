//! Tracks the number of concurrently submitted commands.
//!
//! Invariant: a command counts until its caller gets the reply or cancels, so a closed-loop caller counts once.
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Number of queued and in-flight commands.
#[derive(Debug, Default)]
pub(super) struct Demand {
    now: AtomicUsize,
    peak: AtomicUsize,
}

/// Guard that counts commands until it is dropped.
pub(super) struct Counted<'a> {
    demand: &'a Demand,
    commands: usize,
}

impl Demand {
    pub(super) fn count(&self, commands: usize) -> Counted<'_> {
        self.peak.fetch_max(self.now.fetch_add(commands, Relaxed) + commands, Relaxed);
        Counted { demand: self, commands }
    }

    /// The maximum since [`Self::restart`].
    pub(super) fn peak(&self) -> usize {
        self.peak.load(Relaxed)
    }

    /// Resets the peak to the current count.
    pub(super) fn restart(&self) {
        self.peak.store(self.now.load(Relaxed), Relaxed);
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.demand.now.fetch_sub(self.commands, Relaxed);
    }
}
