//! Hands one batch of messages to the receiver, and retries until it has taken them all.

use ordain_runtime::health::Condition;
use ordain_runtime::sync::backoff::jitter;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{MAX_RETRY_TIME, RETRY_DELAYS, Receiver};

/// Offers `bodies` in order until the receiver has taken them all, and returns for each the reason to dead-letter it,
/// if any. Returns `None` after `stop`.
///
/// After a failure, only half as many bodies are offered at a time. With a slow database, the whole batch would
/// otherwise miss the receiver's timeout in every attempt, and each attempt holds the zone's lock.
pub(super) async fn offer(
    bodies: &[&[u8]],
    receiver: &impl Receiver,
    condition: &Condition,
    stop: &CancellationToken,
) -> Result<Option<Vec<Option<String>>>, String> {
    let (began, mut delays) = (Instant::now(), RETRY_DELAYS);
    let (mut waiting, mut part_size) = (bodies, bodies.len());
    let mut rejections = Vec::with_capacity(bodies.len());
    while !waiting.is_empty() {
        let (part, rest) = waiting.split_at(part_size.min(waiting.len()));
        match receiver.receive(part).await {
            Ok(rejected) => {
                condition.set_healthy();
                rejections.extend(rejected);
                waiting = rest;
            }
            Err(fault) if began.elapsed() >= MAX_RETRY_TIME => return Err(fault.to_string()),
            Err(fault) => {
                condition.set_unhealthy(fault.to_string());
                part_size = part.len().div_ceil(2);
                stop.run_until_cancelled(sleep(jitter(delays.next_delay()))).await;
            }
        }
        if stop.is_cancelled() && !waiting.is_empty() {
            return Ok(None);
        }
    }
    Ok(Some(rejections))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use parking_lot::Mutex;

    use super::*;
    use crate::transport::Fault;

    const BODIES: [&[u8]; 7] = [b"a", b"b", b"bad", b"d", b"e", b"f", b"bad"];

    /// A receiver that times out when it gets more than `capacity` bodies at once.
    struct Slow {
        capacity: usize,
        taken: Mutex<Vec<Vec<Vec<u8>>>>,
    }

    impl Slow {
        fn new(capacity: usize) -> Self {
            Self { capacity, taken: Mutex::default() }
        }

        async fn offer(&self, stop: &CancellationToken) -> Result<Option<Vec<Option<String>>>, String> {
            offer(&BODIES, self, &Condition::alone("sink"), stop).await
        }
    }

    impl Receiver for Slow {
        async fn check(&self) -> Result<(), Fault> {
            Ok(())
        }

        async fn receive(&self, bodies: &[&[u8]]) -> Result<Vec<Option<String>>, Fault> {
            if bodies.len() > self.capacity {
                sleep(Duration::from_secs(30)).await;
                return Err(Fault::timeout());
            }
            self.taken.lock().push(bodies.iter().map(|body| body.to_vec()).collect());
            Ok(bodies.iter().map(|body| (*body == b"bad").then(|| String::from("bad"))).collect())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn batch_that_times_out_is_taken_in_parts() {
        for (capacity, parts) in [(7, 1), (6, 2), (3, 4), (1, 7)] {
            let receiver = Slow::new(capacity);
            let rejections = receiver.offer(&CancellationToken::new()).await.unwrap().unwrap();
            let rejected: Vec<bool> = rejections.iter().map(Option::is_some).collect();
            assert_eq!(rejected, [false, false, true, false, false, false, true]);
            let taken = receiver.taken.into_inner();
            assert_eq!(taken.len(), parts, "with capacity {capacity}");
            assert_eq!(taken.concat(), BODIES);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn batch_that_is_never_taken_returns_to_the_queue() {
        let began = Instant::now();
        Slow::new(0).offer(&CancellationToken::new()).await.unwrap_err();
        assert!(began.elapsed() >= MAX_RETRY_TIME);
    }

    #[tokio::test(start_paused = true)]
    async fn stop_ends_the_retries_but_not_a_batch_that_is_taken() {
        let stop = CancellationToken::new();
        stop.cancel();
        assert_eq!(Slow::new(6).offer(&stop).await, Ok(None));
        assert!(Slow::new(7).offer(&stop).await.unwrap().is_some());
    }
}
