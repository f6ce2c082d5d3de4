//! Estimates how long a message was in transit, without synchronized clocks.
//!
//! Each sender stamps messages with its own monotonic clock. Arrival time minus stamp is the transit time plus an
//! unknown offset. The fastest recent message had almost no transit time, so it approximates the offset, and the excess
//! over it is a message's age. Time lost to a blocked broker, a stalled connection or a queue is then deducted from the
//! deadline.
//!
//! Invariants:
//! - The first message from an unknown sender has age zero.
//! - If all messages from a sender look old for [`RECALIBRATE_AFTER`], as after a VM suspend, its offset is measured
//!   again.
//! - The number of tracked senders is bounded.

use std::collections::HashMap;
use std::time::Duration;

use lapin::types::ShortString;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::topology::name;

/// The minimum offset is taken over the current and the previous window of this length.
const WINDOW: Duration = Duration::from_secs(600);
/// How long all messages from a sender may look old. A real backlog arrives in a burst and is followed by fresh
/// messages.
const RECALIBRATE_AFTER: Duration = Duration::from_secs(3);
/// Messages up to this age count as fresh.
const FRESH_MS: i64 = 500;
const MAX_SENDERS: usize = 4096;

/// A sender's clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stamper {
    sender: u64,
    start: Instant,
}

impl Stamper {
    pub(super) fn new() -> Self {
        Self { sender: rand::random(), start: Instant::now() }
    }

    /// Returns the stamp for a message written now.
    pub(super) fn stamp(&self) -> ShortString {
        name(format!("{:x}.{}", self.sender, self.start.elapsed().as_millis()))
    }
}

/// Estimated clock offsets of all senders.
#[derive(Debug)]
pub(super) struct AgeEstimator {
    start: Instant,
    senders: Mutex<HashMap<u64, MinOffset>>,
}

/// The minimum of arrival time minus stamp in each window, in milliseconds.
#[derive(Debug)]
struct MinOffset {
    since: Instant,
    current: i64,
    previous: i64,
    /// The time since which all messages have looked old.
    old_since: Option<Instant>,
}

impl AgeEstimator {
    pub(super) fn new() -> Self {
        Self { start: Instant::now(), senders: Mutex::default() }
    }

    /// Returns the age of a message with this stamp that has just arrived.
    pub(super) fn of(&self, stamp: Option<&str>) -> Duration {
        let read = |stamp: &str| {
            let (sender, sent) = stamp.split_once('.')?;
            Some((u64::from_str_radix(sender, 16).ok()?, sent.parse::<i64>().ok()?))
        };
        let Some((sender, sent)) = stamp.and_then(read) else { return Duration::ZERO };
        let now = Instant::now();
        let arrived = i64::try_from(now.duration_since(self.start).as_millis()).unwrap_or(i64::MAX);
        let offset = arrived.saturating_sub(sent);
        let mut senders = self.senders.lock();
        if senders.len() >= MAX_SENDERS && !senders.contains_key(&sender) {
            senders.clear();
        }
        let min_offset = senders.entry(sender).or_insert(MinOffset::starting(now, offset));
        u64::try_from(min_offset.age(now, offset)).map_or(Duration::ZERO, Duration::from_millis)
    }
}

impl MinOffset {
    const fn starting(since: Instant, offset: i64) -> Self {
        Self { since, current: offset, previous: offset, old_since: None }
    }

    fn age(&mut self, now: Instant, offset: i64) -> i64 {
        if now >= self.since + WINDOW {
            let previous = if now < self.since + WINDOW * 2 { self.current } else { offset };
            *self = Self { since: now, current: offset, previous, old_since: self.old_since };
        }
        self.current = self.current.min(offset);
        let age = offset.saturating_sub(self.current.min(self.previous));
        if age <= FRESH_MS {
            self.old_since = None;
        } else if now >= *self.old_since.get_or_insert(now) + RECALIBRATE_AFTER {
            *self = Self::starting(now, offset);
            return 0;
        }
        age
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn later(millis: u64) {
        tokio::time::advance(Duration::from_millis(millis)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn only_delayed_messages_have_age() {
        let sender = Stamper::new();
        later(70_000).await;
        let ages = AgeEstimator::new();
        let age = |stamp: &ShortString| ages.of(Some(stamp.as_str())).as_millis();
        let (first, held) = (sender.stamp(), sender.stamp());
        later(30).await;
        assert_eq!(age(&first), 0, "the sender is unknown");
        let second = sender.stamp();
        later(10).await;
        assert_eq!(age(&second), 0);
        let third = sender.stamp();
        later(60_000).await;
        assert_eq!((age(&held), age(&third)), (60_030, 59_990));
        let young = sender.stamp();
        later(10).await;
        assert_eq!(age(&young), 0);
        assert_eq!(ages.of(None), Duration::ZERO);
        assert_eq!(ages.of(Some("no stamp")), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn suspended_clock_is_recalibrated() {
        let (sender, ages) = (Stamper::new(), AgeEstimator::new());
        let age = |stamp: &ShortString| ages.of(Some(stamp.as_str())).as_millis();
        assert_eq!(age(&sender.stamp()), 0);
        later(50_000).await;
        // Simulate a sender whose clock was suspended for 40 s.
        let slept = Stamper { start: sender.start + Duration::from_secs(40), ..sender };
        let mut seen = Vec::new();
        for _ in 0..5 {
            seen.push(age(&slept.stamp()));
            later(1000).await;
        }
        assert_eq!(seen, [40_000, 40_000, 40_000, 0, 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn old_minimum_expires() {
        let (sender, ages) = (Stamper::new(), AgeEstimator::new());
        assert_eq!(ages.of(Some(sender.stamp().as_str())), Duration::ZERO);
        for (pause, expected) in [(WINDOW, 400), (WINDOW, 0), (WINDOW * 2, 0)] {
            tokio::time::advance(pause).await;
            let drifted = Stamper { start: sender.start + Duration::from_millis(400), ..sender };
            assert_eq!(ages.of(Some(drifted.stamp().as_str())).as_millis(), expected);
        }
    }
}
