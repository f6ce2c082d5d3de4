//! Deterministic RNG for the simulation.
//!
//! Invariant: output depends only on the seed. A fork is unaffected by draws from other generators.
use std::{ops::RangeInclusive, time::Duration};

/// SplitMix64 generator. Not cryptographically secure.
#[derive(Debug, Clone)]
pub(super) struct SimRng(u64);

impl SimRng {
    pub(super) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Derives an independent generator.
    pub(super) const fn fork(&mut self) -> Self {
        Self(self.draw())
    }

    const fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    /// A number in `0..end`. `end` must be at least 1.
    pub(super) fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.draw() >> 1).unwrap_or(0).checked_rem(end).unwrap_or(0)
    }

    /// Returns `true` with a probability of `percent` %.
    pub(super) fn percent(&mut self, percent: u32) -> bool {
        self.draw() % 100 < u64::from(percent)
    }

    /// A duration within `range`, in milliseconds.
    pub(super) fn millis(&mut self, range: RangeInclusive<u64>) -> Duration {
        let span = range.end().saturating_sub(*range.start()).saturating_add(1);
        Duration::from_millis(range.start() + self.draw() % span)
    }

    /// A random element of `all`, or `otherwise` if it is empty.
    pub(super) fn pick<T: Clone>(&mut self, all: &[T], otherwise: T) -> T {
        all.get(self.below(all.len().max(1))).cloned().unwrap_or(otherwise)
    }
}
