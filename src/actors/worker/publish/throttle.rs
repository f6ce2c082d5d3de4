//! Throttles publishing under load, so that more changes share each publish.
//!
//! A publish costs work in the database, the workers and the name servers. Only four batches run concurrently; the
//! other zones queue and accumulate changes.
//!
//! After a batch its permit stays idle for up to 1 s. The delay grows with the change rate and with propagation
//! latency, which indicates load, so there is none when waiting would save nothing or the system is fast. It is capped
//! so that the queue drains within `batch_window_max`. A batch takes only as many zones as that 1 s can make up for.
//!
//! The change rate is known only for recently published zones. The delay is therefore skipped after zone creations and
//! deletions, and ends early once 32 more zones are queued, since those may be creations or deletions.
//!
//! Invariant: permits are granted in FIFO order.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::{Instant, timeout};

const MAX_CONCURRENT: u32 = 4;
/// Delay in seconds per additional expected change, at a propagation latency of 1 s. Scales with the square of the
/// latency.
const DELAY_PER_CHANGE: f64 = 2.0;
const MAX_DELAY: Duration = Duration::from_secs(1);
/// The delay ends early once the queue has grown by this many zones.
const BURST_SIZE: u32 = 32;
/// Each new sample contributes 1/8 to a moving average.
const SMOOTHING: f64 = 8.0;
/// Lower bound in seconds for the time between two publishes, which is a divisor.
const MIN_INTERVAL_SECS: f64 = 0.1;

#[derive(Debug)]
pub(crate) struct Throttle {
    permits: Arc<Semaphore>,
    max_wait: Duration,
    averages: Mutex<Averages>,
    /// Number of tasks waiting for a permit.
    waiting: watch::Sender<u32>,
}

/// Moving averages over recent publishes.
#[derive(Debug)]
struct Averages {
    /// Propagation latency in seconds.
    latency: f64,
    /// Changes that a zone would accumulate in the maximum wait.
    changes: f64,
}

#[derive(Debug)]
pub(crate) struct PublishPermit {
    /// `None` if the semaphore is closed.
    _permit: Option<OwnedSemaphorePermit>,
    acquired_at: Instant,
}

/// Counts a task as waiting until dropped.
struct Waiter<'a>(&'a Throttle);

impl<'a> Waiter<'a> {
    fn new(throttle: &'a Throttle) -> Self {
        throttle.waiting.send_modify(|waiting| *waiting += 1);
        Self(throttle)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.waiting.send_modify(|waiting| *waiting -= 1);
    }
}

impl Throttle {
    /// `max_wait` is the target time for draining the queue.
    pub(crate) fn new(max_wait: Duration) -> Self {
        let averages = Mutex::new(Averages { latency: 0.0, changes: 1.0 });
        let permits = Arc::new(Semaphore::new(MAX_CONCURRENT as usize));
        Self { permits, max_wait, averages, waiting: watch::Sender::new(0) }
    }

    /// Records a publish of `changes` changes. `last` is the time since the zone's previous publish, if any.
    pub(crate) fn record_publish(&self, changes: u64, last: Option<Duration>) {
        let spans =
            last.map_or(1.0, |last| self.max_wait.as_secs_f64() / last.as_secs_f64().max(MIN_INTERVAL_SECS));
        #[expect(clippy::cast_precision_loss, reason = "a rough measure")]
        let changes = changes.max(1) as f64 * spans.max(1.0);
        let mut averages = self.averages.lock();
        averages.changes += (changes - averages.changes) / SMOOTHING;
    }

    pub(crate) async fn acquire(&self) -> PublishPermit {
        let _waiting = Waiter::new(self);
        let owned = Arc::clone(&self.permits).acquire_owned().await.ok();
        PublishPermit { _permit: owned, acquired_at: Instant::now() }
    }

    pub(crate) fn record_latency(&self, took: Duration) {
        let mut averages = self.averages.lock();
        averages.latency += (took.min(MAX_DELAY).as_secs_f64() - averages.latency) / SMOOTHING;
    }

    /// Keeps the permit idle for the throttle delay after `zones` updated zones were published.
    pub(crate) async fn idle(&self, permit: PublishPermit, zones: u32) {
        let mut waiting = self.waiting.subscribe();
        let burst = waiting.borrow().saturating_add(BURST_SIZE);
        let burst_arrived = waiting.wait_for(|waiting| *waiting >= burst);
        drop(timeout(self.delay_after(&permit, zones), burst_arrived).await);
    }

    /// The number of zones, up to `max`, whose delays add up to the longest delay.
    pub(crate) fn batch_size(&self, max: usize) -> usize {
        let (per_zone, allowed) = self.seconds_per_zone();
        let fills_delay = |zones: &u32| f64::from(*zones) * per_zone.min(allowed) >= MAX_DELAY.as_secs_f64();
        (1..).take(max.saturating_sub(1)).take_while(|zones| !fills_delay(zones)).count() + 1
    }

    /// The delay that the load asks for after each zone, and the time that a permit may spend per queued zone.
    fn seconds_per_zone(&self) -> (f64, f64) {
        let averages = self.averages.lock();
        let per_zone = DELAY_PER_CHANGE * averages.latency.powi(2) * (averages.changes - 1.0);
        drop(averages);
        let waiting = *self.waiting.borrow();
        (per_zone, f64::from(MAX_CONCURRENT) * self.max_wait.as_secs_f64() / f64::from(waiting.max(1)))
    }

    /// Computes the throttle delay after publishing `zones` zones.
    fn delay_after(&self, permit: &PublishPermit, zones: u32) -> Duration {
        let (per_zone, allowed) = self.seconds_per_zone();
        let zones = f64::from(zones);
        let delay =
            (zones * per_zone).min(zones * allowed - permit.acquired_at.elapsed().as_secs_f64()).max(0.0);
        Duration::try_from_secs_f64(delay).unwrap_or(MAX_DELAY).min(MAX_DELAY)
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

    /// Feeds in 100 identical samples and returns the resulting delay in milliseconds.
    fn delay_for(throttle: &Throttle, changes: u64, last: Option<u64>, took: u64) -> u128 {
        for _ in 0..100 {
            throttle.record_publish(changes, last.map(millis));
            throttle.record_latency(millis(took));
        }
        let permit = PublishPermit { _permit: None, acquired_at: Instant::now() };
        throttle.delay_after(&permit, 1).as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn delay_grows_with_change_rate_and_latency() {
        let throttle = Throttle::new(millis(10_000));
        assert_eq!(delay_for(&throttle, 1, None, 900), 0, "new zones accumulate no changes");
        assert_eq!(delay_for(&throttle, 1, Some(60_000), 900), 0);
        assert!((19..=20).contains(&delay_for(&throttle, 1, Some(5000), 100)), "one more in 10 s");
        assert!((579..=580).contains(&delay_for(&throttle, 3, Some(1000), 100)), "29 more");
        assert!((22..=23).contains(&delay_for(&throttle, 3, Some(1000), 20)), "low latency");
        assert_eq!(delay_for(&throttle, 1000, Some(0), 5000), 1000);
    }

    #[tokio::test(start_paused = true)]
    async fn delay_is_capped_to_drain_the_queue_in_time() {
        let throttle = Throttle::new(millis(10_000));
        let _permits: Vec<PublishPermit> = join_all((0..MAX_CONCURRENT).map(|_| throttle.acquire())).await;
        let mut queue = Box::pin(join_all((0..200).map(|_| throttle.acquire())));
        assert!((&mut queue).now_or_never().is_none());
        assert_eq!(delay_for(&throttle, 100, Some(1000), 500), 200, "50 zones per permit in 10 s");
        let slow = PublishPermit { _permit: None, acquired_at: Instant::now() };
        tokio::time::advance(millis(150)).await;
        assert_eq!(throttle.delay_after(&slow, 1).as_millis(), 50);
        tokio::time::advance(millis(150)).await;
        assert_eq!(throttle.delay_after(&slow, 1), Duration::ZERO, "no time is left for a delay");
        drop(queue);
        assert_eq!(delay_for(&throttle, 100, Some(1000), 500), 1000);
    }

    #[tokio::test(start_paused = true)]
    async fn batches_shrink_under_load_but_still_drain_the_queue_in_time() {
        let throttle = Throttle::new(millis(10_000));
        let size_for = |changes, last, took| {
            delay_for(&throttle, changes, last, took);
            throttle.batch_size(32)
        };
        assert_eq!(size_for(1, None, 900), 32, "new zones");
        assert_eq!(size_for(3, Some(1000), 20), 32, "low latency");
        assert_eq!(size_for(3, Some(1000), 100), 2);
        assert_eq!(size_for(100, Some(1000), 500), 1);
        let _permits: Vec<PublishPermit> = join_all((0..MAX_CONCURRENT).map(|_| throttle.acquire())).await;
        let mut queue = Box::pin(join_all((0..300).map(|_| throttle.acquire())));
        assert!((&mut queue).now_or_never().is_none());
        assert_eq!(throttle.batch_size(32), 8, "75 zones per permit in 10 s");
    }

    #[tokio::test(start_paused = true)]
    async fn burst_ends_the_delay() {
        let throttle = Throttle::new(millis(10_000));
        let mut permits: Vec<PublishPermit> = join_all((0..MAX_CONCURRENT).map(|_| throttle.acquire())).await;
        let enqueue = |count: u32| {
            let mut queue: Vec<_> = (0..count).map(|_| Box::pin(throttle.acquire())).collect();
            assert!(queue.iter_mut().all(|one| one.now_or_never().is_none()));
            queue
        };
        let mut before = enqueue(5);
        assert_eq!(delay_for(&throttle, 100, Some(1000), 500), 1000);
        let mut delay = Box::pin(throttle.idle(permits.pop().unwrap(), 1));
        assert!((&mut delay).now_or_never().is_none());
        let _some = enqueue(BURST_SIZE - 1);
        assert!((&mut delay).now_or_never().is_none(), "earlier waiters do not count");
        let _last = enqueue(1);
        assert!(delay.now_or_never().is_some());
        assert!(before.remove(0).now_or_never().is_some(), "the first waiter gets the permit");
    }

    #[tokio::test]
    async fn acquire_waits_for_a_free_permit() {
        let throttle = Throttle::new(millis(10_000));
        let mut permits: Vec<PublishPermit> = join_all((0..MAX_CONCURRENT).map(|_| throttle.acquire())).await;
        let mut waiting = Box::pin(throttle.acquire());
        assert!((&mut waiting).now_or_never().is_none());
        permits.pop();
        assert!((&mut waiting).now_or_never().is_some());
    }
}
