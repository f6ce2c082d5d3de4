//! How much is published at once while the machine, or the database, has much to do.
//!
//! Publishing a zone takes work of everybody: database, workers, name servers. Changes that wait a little longer share it.
//! So there are few places for zones to be looked at and published, and the others stand in line, gathering changes.
//!
//! A place stays empty for a while after it was used: the longer, the more changes a zone would gather if it waited, and the
//! longer zones take to be on their name servers, which tells how busy everybody is. So nobody waits while waiting would save
//! nothing, nor while everything is quick. And never is a rest so long that the line would not be through within the longest
//! time a change is to wait.
//!
//! What a zone would gather is known only of those that were published lately. So a place does not rest for zones that are new or
//! go, and a rest ends when many more zones line up: they may be such.
//!
//! Invariant: first come, first served.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, timeout};

/// Zones looked at and published at once.
const PLACES: u32 = 4;
/// Zones looked at from one place at a time at most.
const TOGETHER: usize = 32;
/// Zones that are published with more changes than this are looked at one by one: whoever changes one would wait for the others.
const FEW: f64 = 1.5;
/// Seconds that a place stays empty for each change more that a zone would gather, if zones take a second to arrive. It goes
/// by the square of that time: twice the time is four times the rest.
const REST: f64 = 2.0;
const LONGEST_REST: Duration = Duration::from_secs(1);
/// A rest ends when the line has grown by so many zones.
const CROWD: u32 = 32;
/// The share of the newest figure in an average is one of so many.
const MEMORY: f64 = 8.0;
/// Seconds between two publishes of a zone at least, for the sake of the arithmetic.
const SHORTEST: f64 = 0.1;

/// The pace of a worker.
#[derive(Debug)]
pub(crate) struct Pace {
    places: Arc<Semaphore>,
    longest: Duration,
    seen: Mutex<Seen>,
    /// How many stand in line.
    waiting: watch::Sender<u32>,
}

/// What there was to do lately.
#[derive(Debug)]
struct Seen {
    /// How long a published zone takes to be on its name servers, in seconds.
    takes: f64,
    /// Changes that a zone would be published with if it waited for the longest time.
    changes: f64,
}

/// The right to look at zones and to publish them.
#[derive(Debug)]
pub(crate) struct Place {
    /// Nobody can take the place before this is dropped. None if the worker is about to stop.
    _permit: Option<OwnedSemaphorePermit>,
    begun: Instant,
}

/// Somebody in the line.
struct Waiting<'a>(&'a Pace);

impl<'a> Waiting<'a> {
    fn new(pace: &'a Pace) -> Self {
        pace.waiting.send_modify(|waiting| *waiting += 1);
        Self(pace)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.send_modify(|waiting| *waiting -= 1);
    }
}

impl Pace {
    /// The line is to be through within `longest` if that can be helped.
    pub(crate) fn new(longest: Duration) -> Self {
        let seen = Mutex::new(Seen { takes: 0.0, changes: 1.0 });
        let places = Arc::new(Semaphore::new(PLACES as usize));
        Self { places, longest, seen, waiting: watch::Sender::new(0) }
    }

    /// A zone is being published with so many changes, after so long a time; none if it never was before.
    pub(crate) fn publishes(&self, changes: u64, last: Option<Duration>) {
        let spans = last.map_or(1.0, |last| self.longest.as_secs_f64() / last.as_secs_f64().max(SHORTEST));
        #[expect(clippy::cast_precision_loss, reason = "a rough measure")]
        let changes = changes.max(1) as f64 * spans.max(1.0);
        let mut seen = self.seen.lock();
        seen.changes += (changes - seen.changes) / MEMORY;
    }

    /// How many zones are to be looked at from one place at a time.
    pub(crate) fn together(&self) -> usize {
        if self.seen.lock().changes < FEW { TOGETHER } else { 1 }
    }

    /// Waits for a place.
    pub(crate) async fn place(&self) -> Place {
        let _waiting = Waiting::new(self);
        let permit = Arc::clone(&self.places).acquire_owned().await.ok();
        Place { _permit: permit, begun: Instant::now() }
    }

    /// A published zone took so long to be on its name servers.
    pub(crate) fn arrived(&self, took: Duration) {
        let mut seen = self.seen.lock();
        seen.takes += (took.min(LONGEST_REST).as_secs_f64() - seen.takes) / MEMORY;
    }

    /// So many changed zones were published from this place: keeps it empty for as long as is good.
    pub(crate) async fn rest(&self, place: Place, zones: u32) {
        let mut waiting = self.waiting.subscribe();
        let crowd = waiting.borrow().saturating_add(CROWD);
        let crowded = waiting.wait_for(|waiting| *waiting >= crowd);
        drop(timeout(self.published(&place, zones), crowded).await);
    }

    /// How long a place is to stay empty after so many zones, at most.
    fn published(&self, place: &Place, zones: u32) -> Duration {
        let seen = self.seen.lock();
        let saves = REST * seen.takes.powi(2) * (seen.changes - 1.0);
        drop(seen);
        // So long each place may take for one of those in line.
        let waiting = *self.waiting.borrow();
        let allowed = f64::from(PLACES) * self.longest.as_secs_f64() / f64::from(waiting.max(1));
        let zones = f64::from(zones);
        let rest = (zones * saves).min(zones * allowed - place.begun.elapsed().as_secs_f64()).max(0.0);
        Duration::try_from_secs_f64(rest).unwrap_or(LONGEST_REST).min(LONGEST_REST)
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use futures::future::join_all;

    use super::*;

    const fn millis(number: u64) -> Duration {
        Duration::from_millis(number)
    }

    /// How long a place rests after many zones with so many changes, each published again after so long a time and on its
    /// name servers after so long.
    fn after(pace: &Pace, changes: u64, last: Option<u64>, took: u64) -> u128 {
        for _ in 0..100 {
            pace.publishes(changes, last.map(millis));
            pace.arrived(millis(took));
        }
        let place = Place { _permit: None, begun: Instant::now() };
        pace.published(&place, 1).as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn places_stay_empty_if_waiting_saves_much_and_all_are_busy() {
        let pace = Pace::new(millis(10_000));
        assert_eq!(after(&pace, 1, None, 900), 0, "new zones gather nothing");
        assert_eq!(after(&pace, 1, Some(60_000), 900), 0);
        assert!((19..=20).contains(&after(&pace, 1, Some(5000), 100)), "one more in 10 s");
        assert!((579..=580).contains(&after(&pace, 3, Some(1000), 100)), "29 more");
        assert!((22..=23).contains(&after(&pace, 3, Some(1000), 20)), "all are quick");
        assert_eq!(after(&pace, 1000, Some(0), 5000), 1000);
    }

    #[tokio::test(start_paused = true)]
    async fn the_line_is_through_within_the_longest_time() {
        let pace = Pace::new(millis(10_000));
        let _places: Vec<Place> = join_all((0..PLACES).map(|_| pace.place())).await;
        let mut line = Box::pin(join_all((0..200).map(|_| pace.place())));
        assert!((&mut line).now_or_never().is_none());
        assert_eq!(after(&pace, 100, Some(1000), 500), 200, "each place has 50 to do in 10 s");
        let slow = Place { _permit: None, begun: Instant::now() };
        tokio::time::advance(millis(150)).await;
        assert_eq!(pace.published(&slow, 1).as_millis(), 50);
        tokio::time::advance(millis(150)).await;
        assert_eq!(pace.published(&slow, 1), Duration::ZERO, "there is no time to rest");
        drop(line);
        assert_eq!(after(&pace, 100, Some(1000), 500), 1000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_rest_ends_when_many_more_line_up() {
        let pace = Pace::new(millis(10_000));
        let mut places: Vec<Place> = join_all((0..PLACES).map(|_| pace.place())).await;
        let line_up = |count: u32| {
            let mut line: Vec<_> = (0..count).map(|_| Box::pin(pace.place())).collect();
            assert!(line.iter_mut().all(|one| one.now_or_never().is_none()));
            line
        };
        let mut before = line_up(5);
        assert_eq!(after(&pace, 100, Some(1000), 500), 1000);
        let mut rest = Box::pin(pace.rest(places.pop().unwrap(), 1));
        assert!((&mut rest).now_or_never().is_none());
        let _some = line_up(CROWD - 1);
        assert!((&mut rest).now_or_never().is_none(), "those who stood there before do not count");
        let _last = line_up(1);
        assert!(rest.now_or_never().is_some());
        assert!(before.remove(0).now_or_never().is_some(), "the place is free for the first");
    }

    #[tokio::test]
    async fn zones_that_gather_changes_are_looked_at_one_by_one() {
        let pace = Pace::new(millis(10_000));
        let _rest = after(&pace, 1, None, 900);
        assert_eq!(pace.together(), TOGETHER);
        let _rest = after(&pace, 3, Some(1000), 900);
        assert_eq!(pace.together(), 1);
        let _rest = after(&pace, 1, Some(60_000), 900);
        assert_eq!(pace.together(), TOGETHER);
    }

    #[tokio::test]
    async fn whoever_finds_no_place_stands_in_line() {
        let pace = Pace::new(millis(10_000));
        let mut places: Vec<Place> = join_all((0..PLACES).map(|_| pace.place())).await;
        let mut waiting = Box::pin(pace.place());
        assert!((&mut waiting).now_or_never().is_none());
        places.pop();
        assert!((&mut waiting).now_or_never().is_some());
    }
}
