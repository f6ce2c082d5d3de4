//! Paces a sender of lists, so that its lists grow under load.
//!
//! A list costs about as many messages and commits as one item. Items that arrive while a list is on its way share the
//! next one, and the more there are, the longer that list waits for further items.
//!
//! Invariants:
//! - An item that comes alone is sent at once, and so is a full list.
//! - A list that gets no answer delays the next one by at most [`MAX_WAIT`].

use std::time::Duration;

use futures::future::{BoxFuture, FusedFuture as _, FutureExt as _};
use tokio::time::{Instant, sleep_until, timeout};

use super::batcher::Runner;
use super::spawn::spawn_boxed;

const PAUSE_PER_ITEM: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_millis(25);
const MAX_WAIT: Duration = Duration::from_millis(50);

/// Returns when the next list is due. `sending` sends a list of `sent` items, and `waiting` counts those for the next,
/// which is full at `max`.
pub async fn wait_for_next(sending: impl Future, sent: usize, waiting: impl Fn() -> usize, max: usize) {
    let started = Instant::now();
    drop(timeout(MAX_WAIT, sending).await);
    let waiting = waiting();
    let others = u32::try_from((sent + waiting).saturating_sub(1)).unwrap_or(u32::MAX);
    let due = started + PAUSE_PER_ITEM.saturating_mul(others).min(MAX_PAUSE);
    if waiting < max && due > Instant::now() {
        sleep_until(due).await;
    }
}

/// Sends the queued items in lists of at most `max`, until the queue is empty.
pub async fn send_lists<T>(
    mut runner: Runner<(), T>,
    max: usize,
    send: impl Fn(Vec<T>) -> BoxFuture<'static, ()>,
) {
    while let Some(list) = runner.next_batch(max) {
        let sent = list.len();
        let mut sending = send(list).fuse();
        wait_for_next(&mut sending, sent, || runner.waiting(), max).await;
        if !sending.is_terminated() {
            drop(spawn_boxed(sending));
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn pause_grows_with_the_load_and_a_slow_list_holds_up_no_other() {
        for (takes, sent, waiting, expected) in [
            (0, 1, 0, 0),
            (2, 1, 1, 5),
            (2, 3, 0, 10),
            (12, 3, 0, 12),
            (2, 20, 31, 25),
            (2, 32, 32, 2),
            (9000, 1, 0, 50),
        ] {
            let start = Instant::now();
            let sending = async {
                if takes > 0 {
                    sleep(Duration::from_millis(takes)).await;
                }
            };
            wait_for_next(sending, sent, || waiting, 32).await;
            assert_eq!(start.elapsed().as_millis(), expected, "{takes} ms, {sent} sent, {waiting} waiting");
        }
    }
}
