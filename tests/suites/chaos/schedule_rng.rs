//! The seeded RNG for the simulation's own decisions, separate from the RNG that the services use.

use std::ops::RangeInclusive;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

#[derive(Debug)]
pub(super) struct ScheduleRng(StdRng);

impl ScheduleRng {
    pub(super) fn new(seed: u64) -> Self {
        Self(StdRng::seed_from_u64(seed))
    }

    /// Derives an independent RNG, so that one task's draws do not depend on the timing of another's.
    pub(super) fn fork(&mut self) -> Self {
        Self::new(self.0.random())
    }

    pub(super) fn seed(&mut self) -> u64 {
        self.0.random()
    }

    pub(super) fn percent(&mut self, chance: u32) -> bool {
        self.0.random_range(0..100) < chance
    }

    /// Returns a number in `0..end`, or 0 if `end` is 0.
    pub(super) fn below(&mut self, end: usize) -> usize {
        self.0.random_range(0..end.max(1))
    }

    pub(super) fn millis(&mut self, range: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.0.random_range(range))
    }

    pub(super) fn fraction(&mut self) -> f64 {
        self.0.random()
    }
}
