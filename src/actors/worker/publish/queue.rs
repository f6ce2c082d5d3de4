//! Queue of zones waiting to be published. A task that gets a permit processes up to 32 zones in one request to central.
//!
//! Invariants:
//! - A zone's wake-up flag is cleared before its row is read, so no wake-up is lost.
//! - A zone locked by another transaction does not block the rest of its batch, and waits for the lock without a permit.
//! - Every queued zone gets a result unless the worker stops: each entry requests a permit, and a batch always includes
//!   the permit holder's own zone.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::publishing::Publishing;
use ordain_runtime::sync::gather::wait_for_next;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, oneshot};
use tokio::time::Instant;

use super::announce::announce_all;
use super::evaluate::{Evaluation, evaluate_unlocked, evaluate_zone};
use super::throttle::PublishPermit;
use crate::actors::worker::context::WorkerContext;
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
    core.publishing.wait_while(Publishing::Held).await;
    let (sender, mut found) = oneshot::channel();
    core.publish_queue.push((zone, sender));
    tokio::select! {
        biased;
        found = &mut found => return found.ok(),
        permit = core.throttle.acquire() => spawn(&core, run_batch(Arc::clone(&core), permit, zone)),
    }
    found.await.ok()
}

/// Runs `work` until the worker stops.
fn spawn(core: &WorkerContext, work: impl Future<Output = ()> + Send + 'static) {
    core.ctx.tasks.spawn_boxed(core.ctx.stop.clone().run_until_cancelled_owned(work));
}

/// Evaluates one batch, then keeps the permit idle for the throttle delay.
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
        let evaluated = evaluate_unlocked(&core, &zones).await;
        drop(is_running);
        match evaluated {
            Ok(mut found) => {
                announce_all(&core, &mut found).await;
                deliver(&core, batch, found)
            }
            // Central may be overloaded, so these requests keep the permit, which bounds their number.
            Err(error) => {
                tracing::debug!(%error, zones = zones.len(), "batch failed; retrying per zone");
                join_all(batch.into_iter().map(|entry| evaluate_one(Arc::clone(&core), entry))).await;
                u32::try_from(zones.len()).unwrap_or(u32::MAX)
            }
        }
    };
    let ((), changed) = join(pace, evaluate).await;
    if changed > 0 {
        core.throttle.idle(permit, changed).await;
    }
}

/// Gives each zone its result, and starts a task for each that has none. Returns the number of changed zones.
fn deliver(core: &Arc<WorkerContext>, batch: Vec<Entry>, mut found: HashMap<ZoneId, Evaluation>) -> u32 {
    let mut changed = 0;
    for (zone, sender) in batch {
        if let Some(evaluation) = found.remove(&zone) {
            changed += u32::from(evaluation.is_change());
            // The receiver may have been dropped.
            drop(sender.send(Ok(evaluation)));
        } else {
            // The zone is usually locked by a writer. It counts as changed, so that busy zones are throttled too.
            changed += 1;
            spawn(core, evaluate_one(Arc::clone(core), (zone, sender)));
        }
    }
    changed
}

/// Evaluates one zone, waiting for its row lock.
async fn evaluate_one(core: Arc<WorkerContext>, (zone, sender): Entry) {
    core.registry.clear_wakeup(zone);
    drop(sender.send(evaluate_zone(&core, zone, false).await));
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
