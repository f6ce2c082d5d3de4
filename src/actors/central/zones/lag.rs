//! Decides whether a change needs to wake a worker, from the zone's number of unpublished changes.
//!
//! A woken worker publishes all changes made until the zone is due, so later wake-ups only guard against a lost one.
//!
//! Invariants: the first unpublished change always wakes a worker, as does an unknown count.

use std::sync::atomic::{AtomicU64, Ordering};

use ordain_domain::zone::status::Progress;

/// After the first unpublished change, every 16th wakes a worker.
const WAKE_EVERY: u64 = 16;

/// The number of unpublished changes, as recorded by a transaction's last attempt.
#[derive(Debug, Default)]
pub(crate) struct Lag(AtomicU64);

impl Lag {
    /// Records the zone's progress after the change.
    pub(crate) fn note(&self, progress: Progress) {
        let unpublished = progress.generation.number().saturating_sub(progress.published.number());
        self.0.store(unpublished, Ordering::Relaxed);
    }

    pub(crate) fn should_wake_worker(&self) -> bool {
        let unpublished = self.0.load(Ordering::Relaxed);
        unpublished <= 1 || unpublished.is_multiple_of(WAKE_EVERY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_and_every_16th_change_wake_a_worker() {
        let lag = Lag::default();
        assert!(lag.should_wake_worker(), "an unknown count wakes a worker");
        let mut progress = Progress::created();
        let wakeups: Vec<u64> = (1..=40)
            .filter(|_| {
                progress = progress.changed();
                lag.note(progress);
                lag.should_wake_worker()
            })
            .collect();
        assert_eq!(wakeups, [1, 16, 32]);
        lag.note(progress.published().changed());
        assert!(lag.should_wake_worker());
    }
}
