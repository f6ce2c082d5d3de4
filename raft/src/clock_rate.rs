//! Clock rate of a process. Only simulations use a skewed rate, to test the lease guarantees.
//!
//! Invariant: all lease timing goes through it, both in the holder and in the leader that expires sessions.
use std::time::Duration;

/// Clock rate, in thousandths of real time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClockRate(u32);

impl Default for ClockRate {
    fn default() -> Self {
        Self(1000)
    }
}

impl ClockRate {
    /// A clock that advances `millis` ms per real second (at least 1).
    #[must_use]
    pub const fn millis_in_a_second(millis: u32) -> Self {
        Self(if millis == 0 { 1 } else { millis })
    }

    /// Real time that passes while this clock advances by `duration`.
    #[must_use]
    pub fn lasts(self, duration: Duration) -> Duration {
        if self == Self::default() { duration } else { duration.saturating_mul(1000) / self.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_scale_with_clock_rate() {
        let second = Duration::from_secs(1);
        assert_eq!(ClockRate::default().lasts(second), second);
        assert_eq!(ClockRate::millis_in_a_second(1250).lasts(second), Duration::from_millis(800));
        assert_eq!(ClockRate::millis_in_a_second(500).lasts(second), Duration::from_secs(2));
    }
}
