//! How many commands are asked for at the same time.
//!
//! **Invariant**: a command counts until its caller has the answer or has gone, so whoever asks again and again counts once.
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Commands that wait or are under way.
#[derive(Debug, Default)]
pub(super) struct Demand {
    now: AtomicUsize,
    peak: AtomicUsize,
}

/// Commands that count until this is dropped.
pub(super) struct Counted<'a> {
    demand: &'a Demand,
    commands: usize,
}

impl Demand {
    pub(super) fn count(&self, commands: usize) -> Counted<'_> {
        self.peak.fetch_max(self.now.fetch_add(commands, Relaxed) + commands, Relaxed);
        Counted { demand: self, commands }
    }

    /// The most there were since [`Self::restart`].
    pub(super) fn peak(&self) -> usize {
        self.peak.load(Relaxed)
    }

    /// Forgets how many there were before now.
    pub(super) fn restart(&self) {
        self.peak.store(self.now.load(Relaxed), Relaxed);
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.demand.now.fetch_sub(self.commands, Relaxed);
    }
}
