//! Retry policies for failed calls.
//!
//! Invariants:
//! - A call is retried only if it is repeatable or certainly had no effect, and never past its deadline.
//! - Delays grow exponentially with jitter, so that callers that failed together do not retry together.

use std::time::Duration;

use ordain_runtime::sync::backoff::Backoff;

use crate::transport::fault::{Fault, FaultCode};

/// Determines which faults a caller retries, and for how long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetryPolicy {
    attempts: u32,
    initial_delay: Duration,
    max_delay: Duration,
    retry_unreachable: bool,
}

impl RetryPolicy {
    /// Never retries.
    pub const NEVER: Self = Self {
        attempts: 1,
        initial_delay: Duration::ZERO,
        max_delay: Duration::ZERO,
        retry_unreachable: false,
    };

    /// The default. Retries `Unavailable` briefly, to cover an actor restart or a reconnect. `Unreachable` and
    /// `Overloaded` are returned immediately.
    pub const BRIEF: Self = Self {
        attempts: 4,
        initial_delay: Duration::from_millis(10),
        max_delay: Duration::from_millis(200),
        retry_unreachable: false,
    };

    /// For background work. Also retries `Unreachable` and `Overloaded`, until the deadline.
    pub const PATIENT: Self = Self {
        attempts: u32::MAX,
        initial_delay: Duration::from_millis(50),
        max_delay: Duration::from_secs(5),
        retry_unreachable: true,
    };

    /// True if the policy allows more than one attempt.
    #[must_use]
    pub const fn can_retry(&self) -> bool {
        self.attempts > 1
    }

    /// Returns the delay before attempt `attempt + 1`, or `None` to give up. `remaining` is the time until the
    /// deadline, and `jitter` is a random number from 0 to 1.
    #[must_use]
    pub fn pause(
        &self,
        attempt: u32,
        fault: &Fault,
        repeatable: bool,
        remaining: Duration,
        jitter: f64,
    ) -> Option<Duration> {
        let transient = match fault.code {
            FaultCode::Unavailable => true,
            FaultCode::Unreachable | FaultCode::Overloaded => self.retry_unreachable,
            _ => false,
        };
        if !transient || attempt >= self.attempts || (fault.maybe_done && !repeatable) {
            return None;
        }
        let delay = Backoff::new(self.initial_delay, self.max_delay).delay(attempt.saturating_sub(1));
        let pause = delay.mul_f64(0.5 + jitter.clamp(0.0, 1.0) / 2.0);
        (pause < remaining).then_some(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    fn instance_lost() -> Fault {
        Fault::unavailable("instance_lost", "gone")
    }

    #[test]
    fn maybe_done_is_retried_only_if_repeatable() {
        let policy = RetryPolicy::BRIEF;
        assert!(policy.pause(1, &instance_lost(), false, LONG, 0.5).is_some());
        assert!(policy.pause(1, &instance_lost().and_maybe_done(), false, LONG, 0.5).is_none());
        assert!(policy.pause(1, &instance_lost().and_maybe_done(), true, LONG, 0.5).is_some());
    }

    #[test]
    fn only_transient_faults_are_retried() {
        let refused = [
            Fault::conflict("duplicate_zone", ""),
            Fault::timeout(),
            Fault::internal("unknown", ""),
            Fault::unreachable("central"),
            Fault::overloaded("central"),
        ];
        for fault in &refused {
            assert_eq!(RetryPolicy::BRIEF.pause(1, fault, true, LONG, 0.5), None, "{fault}");
        }
        assert!(RetryPolicy::PATIENT.pause(9, &Fault::overloaded("central"), false, LONG, 0.5).is_some());
        assert_eq!(RetryPolicy::NEVER.pause(1, &instance_lost(), true, LONG, 0.5), None);
    }

    #[test]
    fn backoff_is_jittered_capped_and_within_deadline() {
        let pause = |attempt, jitter| {
            RetryPolicy::PATIENT.pause(attempt, &instance_lost(), false, LONG, jitter).unwrap()
        };
        assert_eq!((pause(1, 0.0), pause(1, 1.0)), (Duration::from_millis(25), Duration::from_millis(50)));
        assert_eq!(pause(2, 1.0), Duration::from_millis(100));
        assert_eq!(pause(1_000_000, 1.0), Duration::from_secs(5));
        let left = Duration::from_millis(40);
        assert_eq!(RetryPolicy::PATIENT.pause(1, &instance_lost(), false, left, 1.0), None);
        assert_eq!(RetryPolicy::BRIEF.pause(4, &instance_lost(), false, LONG, 0.0), None);
    }
}
