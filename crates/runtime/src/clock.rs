//! Wall-clock time, replaceable in tests.
//!
//! Invariants:
//! - No other module reads the system clock.
//! - [`Clock::following_tokio`] advances exactly with tokio's clock, so pausing tokio also pauses wall-clock time.
//! - `Clock::by_hand` advances only when the test advances it.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use ordain_domain::time::Timestamp;
use tokio::time::Instant;

/// A source of wall-clock time. Cheap to copy.
#[derive(Debug, Clone, Copy)]
pub struct Clock(Source, Option<Shift>);

/// The time that a test has skipped. Copies share it.
#[derive(Debug, Clone, Copy)]
pub struct Shift(&'static AtomicI64);

impl Default for Shift {
    /// Leaks 8 bytes, so that a clock stays `Copy`.
    fn default() -> Self {
        Self(Box::leak(Box::default()))
    }
}

impl Shift {
    pub fn add(self, time: Duration) {
        self.0.fetch_add(micros(time), Ordering::SeqCst);
    }

    #[must_use]
    pub fn total(self) -> Duration {
        Duration::from_micros(self.0.load(Ordering::SeqCst).unsigned_abs())
    }

    pub fn clear(self) {
        self.0.store(0, Ordering::SeqCst);
    }
}

#[derive(Debug, Clone, Copy)]
enum Source {
    System,
    FollowingTokio {
        start: Timestamp,
        since: Instant,
    },
    #[cfg(feature = "testing")]
    Manual(&'static AtomicI64),
}

/// Controls a manual clock created by [`Clock::by_hand`].
#[cfg(feature = "testing")]
#[derive(Debug, Clone, Copy)]
pub struct Hand(&'static AtomicI64);

#[cfg(feature = "testing")]
impl Hand {
    /// Advances the clock by `time`.
    pub fn advance(&self, time: Duration) {
        self.0.fetch_add(micros(time), Ordering::SeqCst);
    }
}

impl Clock {
    /// Returns the system clock.
    #[must_use]
    pub const fn system() -> Self {
        Self(Source::System, None)
    }

    /// Returns a clock that starts at `start` and follows tokio's clock, including pauses and advances.
    #[must_use]
    pub fn following_tokio(start: Timestamp) -> Self {
        Self(Source::FollowingTokio { start, since: Instant::now() }, None)
    }

    /// Returns a manual clock that stays at `start` until its [`Hand`] advances it. Leaks 8 bytes per clock.
    #[cfg(feature = "testing")]
    #[must_use]
    pub fn by_hand(start: Timestamp) -> (Self, Hand) {
        let current: &'static AtomicI64 = Box::leak(Box::new(AtomicI64::new(start.micros())));
        (Self(Source::Manual(current), None), Hand(current))
    }

    pub const fn is_system(&self) -> bool {
        matches!(self, Self(Source::System, None))
    }

    /// Returns a clock that is ahead of this one by `shift`.
    pub const fn shifted(self, shift: Shift) -> Self {
        Self(self.0, Some(shift))
    }

    /// Returns the current time.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        let shift = self.1.map_or(0, |shift| shift.0.load(Ordering::SeqCst));
        Timestamp::from_micros(self.unshifted().micros().saturating_add(shift))
    }

    fn unshifted(&self) -> Timestamp {
        match self.0 {
            Source::System => system_now(),
            Source::FollowingTokio { start, since } => {
                Timestamp::from_micros(start.micros().saturating_add(micros(since.elapsed())))
            }
            #[cfg(feature = "testing")]
            Source::Manual(current) => Timestamp::from_micros(current.load(Ordering::SeqCst)),
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the only place that reads the system clock")]
fn system_now() -> Timestamp {
    match std::time::SystemTime::now().duration_since(UNIX_EPOCH) {
        Ok(after) => Timestamp::from_micros(micros(after)),
        Err(before) => Timestamp::from_micros(micros(before.duration()).saturating_neg()),
    }
}

fn micros(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wall_time_follows_a_paused_clock() {
        let clock = Clock::following_tokio(Timestamp::from_micros(5));
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert_eq!(clock.now().since(Timestamp::from_micros(5)), Duration::from_secs(3600));
    }

    #[test]
    #[cfg(feature = "testing")]
    fn manual_clock_moves_only_when_advanced() {
        let (clock, hand) = Clock::by_hand(Timestamp::from_micros(5));
        let (other, _) = Clock::by_hand(Timestamp::from_micros(9));
        assert_eq!((clock.now().micros(), other.now().micros()), (5, 9));
        hand.advance(Duration::from_secs(1));
        assert_eq!((clock.now().micros(), other.now().micros()), (1_000_005, 9));
    }
}
