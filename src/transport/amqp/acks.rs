//! Tracks replies that are being written and acknowledges their deliveries in batches.
//!
//! Invariants:
//! - A delivery is acknowledged once, and only after its reply has been written to the connection.
//! - A multiple-ack is used only if all earlier deliveries are settled. Other deliveries are acknowledged individually.
//! - Acks are sent when pending replies use a quarter of the prefetch, or after a short delay. Shutdown awaits them
//!   all.

use std::collections::{BTreeSet, VecDeque};
use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use lapin::options::BasicAckOptions;
use lapin::{Channel, PublisherConfirm};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// Interval between checks for completed writes.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Consecutive empty polls before the background task sleeps until notified.
const IDLE_POLLS: u32 = 10;
/// Up to `prefetch / PREFETCH_DIVISOR` deliveries may await their ack.
const PREFETCH_DIVISOR: usize = 4;

/// A reply that is being written to the connection.
pub(super) type Writing = BoxFuture<'static, lapin::Result<PublisherConfirm>>;

/// The unsettled deliveries of one channel.
#[derive(Debug)]
pub(super) struct AckTracker {
    channel: Channel,
    /// The number of pending replies that triggers a flush.
    flush_at: usize,
    replies: Mutex<PendingReplies>,
    /// Held while sending acks, so that a multiple-ack cannot be reordered with an ack that it covers.
    settled: Mutex<SettledTags>,
    due: Notify,
    broken: CancellationToken,
}

struct PendingReplies {
    /// Pending writes in order, each with the delivery tags to acknowledge afterwards.
    waiting: VecDeque<(Writing, Vec<u64>)>,
    /// Writes may be left to the background task instead of being awaited by the handler.
    deferring: bool,
    /// [`AckTracker::run`] is asleep and must be notified.
    idle: bool,
}

impl std::fmt::Debug for PendingReplies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PendingReplies").field("waiting", &self.waiting.len()).finish_non_exhaustive()
    }
}

impl AckTracker {
    /// Creates a tracker for a channel with a prefetch of `permits`. Cancels `broken` if a write or ack fails.
    pub(super) fn new(channel: &Channel, permits: usize, broken: CancellationToken) -> Self {
        let flush_at = permits / PREFETCH_DIVISOR;
        Self {
            channel: channel.clone(),
            flush_at,
            replies: Mutex::new(PendingReplies {
                waiting: VecDeque::new(),
                deferring: flush_at > 1,
                idle: true,
            }),
            settled: Mutex::default(),
            due: Notify::new(),
            broken,
        }
    }

    pub(super) fn acknowledge(&self, tags: &[u64]) {
        self.send_acks(&mut self.settled.lock(), tags);
    }

    /// Marks a delivery as settled after it has been nacked and requeued.
    pub(super) fn mark_requeued(&self, tag: u64) {
        self.settled.lock().insert_tag(tag);
    }

    /// Starts writing a reply, and acknowledges `tags` once it is written.
    pub(super) async fn answer(&self, mut writing: Writing, tags: Vec<u64>) -> lapin::Result<()> {
        let written = (&mut writing).now_or_never();
        let tags = match written {
            Some(written) => written.map(|_| tags)?,
            None => match self.defer(writing, tags) {
                Some((writing, tags)) => writing.await.map(|_| tags)?,
                None => return Ok(()),
            },
        };
        self.acknowledge(&tags);
        Ok(())
    }

    /// Hands a write to [`AckTracker::run`]. Returns it if the caller must await it instead.
    fn defer(&self, writing: Writing, tags: Vec<u64>) -> Option<(Writing, Vec<u64>)> {
        let (is_full, first) = {
            let mut replies = self.replies.lock();
            if !replies.deferring {
                return Some((writing, tags));
            }
            replies.waiting.push_back((writing, tags));
            (replies.waiting.len() >= self.flush_at, std::mem::take(&mut replies.idle))
        };
        if first {
            self.due.notify_one();
        }
        // If the lock is taken, skip the flush. The holder or the background task will do it.
        if is_full && let Some(mut settled) = self.settled.try_lock() {
            self.flush(&mut settled);
        }
        None
    }

    /// Background task that acknowledges completed writes. Never returns.
    pub(super) async fn run(&self) {
        loop {
            self.due.notified().await;
            let mut empty_polls = 0;
            while empty_polls < IDLE_POLLS {
                tokio::time::sleep(POLL_INTERVAL).await;
                self.flush(&mut self.settled.lock());
                let mut replies = self.replies.lock();
                empty_polls = if replies.waiting.is_empty() { empty_polls + 1 } else { 0 };
                replies.idle = empty_polls == IDLE_POLLS;
            }
        }
    }

    /// Stops deferring writes and waits for those already deferred.
    pub(super) async fn finish(&self) {
        self.replies.lock().deferring = false;
        loop {
            let Some((writing, tags)) = self.replies.lock().waiting.pop_front() else { return };
            match writing.await {
                Ok(_) => self.acknowledge(&tags),
                Err(_) => return self.broken.cancel(),
            }
        }
    }

    /// Acknowledges the deliveries whose replies have been written.
    fn flush(&self, settled: &mut SettledTags) {
        let mut tags = Vec::new();
        {
            let waiting = &mut self.replies.lock().waiting;
            while let Some((writing, written)) = waiting.front_mut() {
                match writing.now_or_never() {
                    None => break,
                    Some(Ok(_)) => tags.append(written),
                    Some(Err(_)) => {
                        self.broken.cancel();
                        waiting.clear();
                        break;
                    }
                }
                waiting.pop_front();
            }
        }
        if !tags.is_empty() {
            self.send_acks(settled, &tags);
        }
    }

    fn send_acks(&self, settled: &mut SettledTags, tags: &[u64]) {
        let (several, single) = settled.insert_tags(tags);
        let several = several.map(|tag| (tag, true));
        for (tag, multiple) in several.into_iter().chain(single.into_iter().map(|tag| (tag, false))) {
            let ack = pin!(self.channel.basic_ack(tag, BasicAckOptions { multiple }));
            // The first poll queues the ack. A later failure surfaces on the channel.
            if let Some(Err(_)) = ack.now_or_never() {
                self.broken.cancel();
            }
        }
    }
}

/// The settled delivery tags of a channel. Tags start at 1.
#[derive(Debug, Default)]
struct SettledTags {
    /// All tags up to and including this one are settled.
    up_to: u64,
    /// Settled tags after the first gap.
    beyond: BTreeSet<u64>,
}

impl SettledTags {
    fn insert_tag(&mut self, tag: u64) {
        self.beyond.insert(tag);
        while self.beyond.remove(&(self.up_to + 1)) {
            self.up_to += 1;
        }
    }

    /// Marks `tags` as settled. Returns the tag for a multiple-ack, if any, and the tags to acknowledge individually.
    fn insert_tags(&mut self, tags: &[u64]) -> (Option<u64>, Vec<u64>) {
        for tag in tags {
            self.insert_tag(*tag);
        }
        // A multiple-ack must name a delivery that is still outstanding, so use one of the new tags.
        let several = tags.iter().copied().filter(|tag| *tag <= self.up_to).max();
        (several, tags.iter().copied().filter(|tag| *tag > self.up_to).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn multiple_ack_requires_no_earlier_gap() {
        let mut settled = SettledTags::default();
        assert_eq!(settled.insert_tags(&[1]), (Some(1), vec![]));
        assert_eq!(settled.insert_tags(&[3, 5]), (None, vec![3, 5]));
        assert_eq!(settled.insert_tags(&[6, 2]), (Some(2), vec![6]));
        assert_eq!(settled.insert_tags(&[7, 4, 9]), (Some(7), vec![9]));
        settled.insert_tag(8);
        assert_eq!(settled.insert_tags(&[10, 11, 12]), (Some(12), vec![]));
        assert!(settled.beyond.is_empty());
    }
}
