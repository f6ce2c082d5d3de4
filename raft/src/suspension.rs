//! Measures system suspend time, during which tokio's clock stops while other machines' clocks keep running.
//!
//! Invariant: the result is monotonic, apart from a few microseconds of jitter between reading the two system clocks.
use std::time::Duration;

/// Smaller differences are treated as jitter between the two clock reads.
const MIN_SUSPEND_MICROS: i64 = 10_000;

/// Total suspend time since boot, in microseconds.
#[cfg(target_os = "linux")]
fn total() -> i64 {
    use nix::time::{ClockId, clock_gettime};
    let read = |clock| clock_gettime(clock).map(Duration::from).unwrap_or_default();
    let awake = read(ClockId::CLOCK_MONOTONIC);
    let suspended = read(ClockId::CLOCK_BOOTTIME).saturating_sub(awake);
    i64::try_from(suspended.as_micros()).unwrap_or(i64::MAX)
}

#[cfg(not(target_os = "linux"))]
const fn total() -> i64 {
    0
}

/// A point from which suspend time is measured.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Since(i64);

impl Since {
    pub(crate) fn now() -> Self {
        Self(total())
    }

    /// Suspend time since this point.
    pub(crate) fn suspended(self) -> Duration {
        self.until(total())
    }

    fn until(self, total: i64) -> Duration {
        let suspended =
            Some(total.saturating_sub(self.0)).filter(|suspended| *suspended >= MIN_SUSPEND_MICROS);
        Duration::from_micros(suspended.unwrap_or_default().unsigned_abs())
    }

    /// Simulates a ten-minute suspend after this point.
    #[cfg(test)]
    pub(crate) const fn and_suspended(self) -> Self {
        Self(self.0 - 600_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_jitter_is_not_a_suspend() {
        assert_eq!(Since::now().suspended(), Duration::ZERO);
        let since = Since(5_000_000);
        assert_eq!(since.until(5_000_900), Duration::ZERO);
        assert_eq!(since.until(4_000_000), Duration::ZERO);
        assert_eq!(since.until(605_000_000), Duration::from_secs(600));
    }
}
