//! Refresh schedule of secondary zones, from their SOA timers (RFC 1034, section 4.3.5).
//!
//! Invariants:
//! - Intervals are clamped between the configured minimum and four weeks (refresh) or two weeks (retry).
//! - A zone does not expire before one refresh and one retry were possible.

use std::time::Duration;

use crate::zone::SoaTimers;

const MAX_REFRESH: Duration = Duration::from_secs(28 * 86_400);
const MAX_RETRY: Duration = Duration::from_secs(14 * 86_400);
const MAX_INITIAL_RETRY: Duration = Duration::from_secs(300);

/// Interval after a successful refresh.
pub fn refresh(timers: SoaTimers, min_interval: Duration) -> Duration {
    seconds(timers.refresh).min(MAX_REFRESH).max(min_interval)
}

/// Interval after a failed refresh of a zone that was transferred before.
pub fn retry(timers: SoaTimers, min_interval: Duration) -> Duration {
    seconds(timers.retry).min(MAX_RETRY).max(min_interval)
}

/// Interval after `attempts` failures for a zone that was never transferred.
pub fn retry_first(attempts: u32, min_interval: Duration) -> Duration {
    let grown = min_interval.saturating_mul(2_u32.saturating_pow(attempts.saturating_sub(1).min(16)));
    grown.min(MAX_INITIAL_RETRY).max(min_interval)
}

/// How long the zone may be served after the last contact with a master.
pub fn expire(timers: SoaTimers, min_interval: Duration) -> Duration {
    seconds(timers.expire).max(refresh(timers, min_interval) + retry(timers, min_interval))
}

/// The time left for downstream servers (RFC 7314), `elapsed` after the last contact with a master.
///
/// While refreshes succeed on time, it covers at least one refresh and one retry. Otherwise an expire time of less
/// than two refresh intervals would make those servers drop a healthy zone between their own refreshes.
pub fn time_left(timers: SoaTimers, elapsed: Duration, is_failing: bool) -> Duration {
    // Only workers know the configured minimum. Without it, the result can only be shorter.
    let cycle = refresh(timers, Duration::ZERO) + retry(timers, Duration::ZERO);
    let left = expire(timers, Duration::ZERO).saturating_sub(elapsed);
    if is_failing || elapsed > cycle { left } else { left.max(cycle) }
}

const fn seconds(count: u32) -> Duration {
    Duration::from_secs(count as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn soa_timers_are_clamped() {
        let timers = |refresh, retry, expire| SoaTimers { refresh, retry, expire, minimum: 1 };
        let min_interval = Duration::from_secs(5);
        let good = timers(3600, 600, 86_400);
        assert_eq!((refresh(good, min_interval), retry(good, min_interval)), (seconds(3600), seconds(600)));
        assert_eq!(expire(good, min_interval), seconds(86_400));
        let hasty = timers(0, 1, 0);
        assert_eq!((refresh(hasty, min_interval), retry(hasty, min_interval)), (min_interval, min_interval));
        assert_eq!(expire(hasty, min_interval), seconds(10));
        let lazy = timers(u32::MAX, u32::MAX, u32::MAX);
        assert_eq!((refresh(lazy, min_interval), retry(lazy, min_interval)), (MAX_REFRESH, MAX_RETRY));
    }

    #[test]
    fn time_left_counts_down_but_outlasts_a_healthy_refresh() {
        for (expire, elapsed, is_failing, left) in [
            (86_400, 3000, false, 83_400),
            (86_400, 90_000, true, 0),
            (5000, 36, false, 4964),
            (5000, 3000, false, 4200),
            (5000, 3000, true, 2000),
            (5000, 4500, false, 500),
            (60, 100, true, 4100),
        ] {
            let timers = SoaTimers { refresh: 3600, retry: 600, expire, minimum: 1 };
            assert_eq!(time_left(timers, seconds(elapsed), is_failing), seconds(left), "{expire} {elapsed}");
        }
    }

    #[test]
    fn initial_transfer_backs_off_exponentially() {
        let waits: Vec<_> = (1..=8).map(|n| retry_first(n, Duration::from_secs(5)).as_secs()).collect();
        assert_eq!(waits, [5, 10, 20, 40, 80, 160, 300, 300]);
        assert_eq!(retry_first(u32::MAX, Duration::from_secs(900)).as_secs(), 900);
    }
}
