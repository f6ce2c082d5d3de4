//! Exponential backoff, shared with the `ordain` crate.
//!
//! Callers add jitter themselves, because each crate has its own seedable RNG.

use std::time::Duration;

/// The delays of one series of attempts. No delay exceeds the maximum.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    factor: f64,
    attempt: u32,
}

impl Backoff {
    /// Starts at `first` and doubles up to `max`.
    #[must_use]
    pub const fn new(first: Duration, max: Duration) -> Self {
        Self { first, max, factor: 2.0, attempt: 0 }
    }

    /// Grows by `factor` instead of doubling.
    #[must_use]
    pub const fn with_factor(self, factor: f64) -> Self {
        Self { factor, ..self }
    }

    /// The delay after `attempt` earlier delays.
    #[must_use]
    pub fn delay(&self, attempt: u32) -> Duration {
        let growth = self.factor.powf(f64::from(attempt)).min(f64::MAX);
        Duration::try_from_secs_f64(self.first.as_secs_f64() * growth).unwrap_or(self.max).min(self.max)
    }

    /// Returns the next delay and advances the series.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.delay(self.attempt);
        self.attempt = self.attempt.saturating_add(1);
        delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_up_to_the_maximum() {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(350));
        assert_eq!([(); 4].map(|()| backoff.next_delay()), [100, 200, 350, 350].map(Duration::from_millis));
        assert_eq!(backoff.with_factor(1.5).delay(2), Duration::from_millis(225));
    }

    #[test]
    fn extremes_do_not_overflow() {
        let max = Duration::from_secs(u64::MAX / 2);
        assert_eq!(Backoff::new(Duration::MAX, max).delay(0), max);
        assert_eq!(Backoff::new(Duration::from_millis(1), max).delay(u32::MAX), max);
        assert_eq!(Backoff::new(Duration::ZERO, max).delay(u32::MAX), Duration::ZERO);
    }
}
