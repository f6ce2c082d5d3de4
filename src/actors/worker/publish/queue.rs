//! Queue of zones waiting to be published. A task that gets a permit processes up to 32 zones in one request to central.
//!
//! Invariants:
//! - A zone's wake-up flag is cleared before its row is read, so no wake-up is lost.
//! - A zone locked by another transaction does not block the rest of its batch.
//! - Every queued zone gets a result unless the worker stops: each entry requests a permit, and a batch always includes
//!   the permit holder's own zone.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, oneshot};
use tokio::time::Instant;

use super::announce::announce_all;
use super::evaluate::{Evaluation, evaluate_unlocked, evaluate_zone};
use super::throttle::PublishPermit;
use crate::actors::worker::context::WorkerContext;
use crate::domain::ids::ZoneId;
use crate::sync::gather::wait_for_next;
use crate::sync::spawn::SpawnBoxed as _;
use crate::transport::Fault;

/// Central locks the zones of a batch together, and their writers wait for that.
const MAX_BATCH_SIZE: usize = 32;

pub(crate) type EvaluationResult = Result<Evaluation, Fault>;

type Entry = (ZoneId, oneshot::Sender<EvaluationResult>);

#[derive(Debug, Default)]
pub(crate) struct PublishQueue {
    /// Oldest first, each with the time at which it was queued.
    entries: Mutex<VecDeque<(Entry, Instant)>>,
    /// Held from the start of a batch until the next one is due, so that zones accumulate for it.
    batch_lock: AsyncMutex<()>,
}

impl PublishQueue {
    /// Takes up to `limit` entries: the permit holder's zone, then the oldest. Skips entries whose receiver is gone.
    fn take_batch(&self, own: ZoneId, limit: usize) -> Vec<Entry> {
        let mut entries = self.entries.lock();
        let position = entries.iter().position(|((zone, _), _)| *zone == own);
        let own = position.and_then(|position| entries.remove(position));
        let others = std::iter::from_fn(|| entries.pop_front());
        let all = own.into_iter().chain(others).map(|(entry, _)| entry);
        all.filter(|(_, sender)| !sender.is_closed()).take(limit).collect()
    }

    fn push(&self, entry: Entry) {
        self.entries.lock().push_back((entry, Instant::now()));
    }

    /// How long the oldest zone has waited in the queue.
    pub(crate) fn longest_wait(&self) -> Duration {
        let entries = self.entries.lock();
        let oldest = entries.iter().find(|((_, sender), _)| !sender.is_closed());
        oldest.map_or(Duration::ZERO, |(_, queued_at)| queued_at.elapsed())
    }
}

/// Queues a zone and waits for its evaluation. Returns `None` if the worker stops.
pub(crate) async fn enqueue(core: Arc<WorkerContext>, zone: ZoneId) -> Option<EvaluationResult> {
    let (sender, mut found) = oneshot::channel();
    core.publish_queue.push((zone, sender));
    tokio::select! {
        biased;
        found = &mut found => return found.ok(),
        permit = core.throttle.acquire() => {
            let tasks = core.ctx.tasks.clone();
            tasks.spawn_boxed(core.ctx.stop.clone().run_until_cancelled_owned(run_batch(core, permit, zone)));
        }
    }
    found.await.ok()
}

/// Evaluates one batch, then holds the permit for the throttle delay.
async fn run_batch(core: Arc<WorkerContext>, permit: PublishPermit, own: ZoneId) {
    let queue = &core.publish_queue;
    let batch_lock = queue.batch_lock.lock().await;
    let batch = queue.take_batch(own, core.throttle.batch_size(MAX_BATCH_SIZE));
    if batch.is_empty() {
        return;
    }
    let zones: Vec<ZoneId> = batch.iter().map(|(zone, _)| *zone).collect();
    let (is_running, has_ended) = oneshot::channel::<()>();
    let pace = async {
        wait_for_next(has_ended, zones.len(), || queue.entries.lock().len(), MAX_BATCH_SIZE).await;
        drop(batch_lock);
    };
    let evaluate = async {
        zones.iter().for_each(|zone| core.registry.clear_wakeup(*zone));
        let mut found = evaluate_unlocked(&core, &zones).await.unwrap_or_else(|error| {
            tracing::debug!(%error, zones = zones.len(), "batch failed; retrying per zone");
            HashMap::new()
        });
        drop(is_running);
        announce_all(&core, &mut found).await;
        deliver(&core, batch, found).await
    };
    let ((), published) = join(pace, evaluate).await;
    if published > 0 {
        core.throttle.hold(permit, published).await;
    }
}

/// Hands each zone its result, and evaluates those that have none. Returns the number of zones with published changes.
async fn deliver(
    core: &Arc<WorkerContext>,
    batch: Vec<Entry>,
    mut found: HashMap<ZoneId, Evaluation>,
) -> u32 {
    let (mut published, mut others) = (0, Vec::new());
    for (zone, sender) in batch {
        match found.remove(&zone) {
            Some(finding) => {
                published += u32::from(finding.is_change());
                // The receiver may have been dropped.
                drop(sender.send(Ok(finding)));
            }
            None => others.push(evaluate_one(core, zone, sender)),
        }
    }
    published + join_all(others).await.into_iter().map(u32::from).sum::<u32>()
}

/// Evaluates one zone, waiting for its row lock. Returns true if changes were published.
async fn evaluate_one(
    core: &Arc<WorkerContext>,
    zone: ZoneId,
    sender: oneshot::Sender<EvaluationResult>,
) -> bool {
    core.registry.clear_wakeup(zone);
    let found = evaluate_zone(core, zone, false).await;
    let is_change = found.as_ref().is_ok_and(Evaluation::is_change);
    drop(sender.send(found));
    is_change
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A later entry may get a permit first. If it took the head of the queue instead of its own zone, the head would
    /// stop requesting a permit and the later zone would be stranded.
    #[test]
    fn batch_includes_the_permit_holders_zone() {
        let publish_queue = PublishQueue::default();
        let zones: Vec<ZoneId> = (0..4).map(|_| ZoneId::random()).collect();
        let mut answers = Vec::new();
        for zone in &zones {
            let (sender, answer) = oneshot::channel();
            publish_queue.push((*zone, sender));
            answers.push(answer);
        }
        let take_batch = |own, limit| {
            publish_queue.take_batch(own, limit).into_iter().map(|(zone, _)| zone).collect::<Vec<_>>()
        };
        assert_eq!(take_batch(zones[3], 1), [zones[3]]);
        answers.remove(1);
        assert_eq!(take_batch(zones[2], 2), [zones[2], zones[0]]);
        assert_eq!(take_batch(zones[0], 2), [], "already batched and abandoned entries are skipped");
    }
}
