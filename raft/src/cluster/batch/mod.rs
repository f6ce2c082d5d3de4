//! Batches submitted commands so that many commit as one log entry.
//!
//! Invariants:
//! - Queued commands go into the next batch, and only a few batches are in flight at a time.
//! - A command waits for any in-flight batch with the same session, so a delayed batch cannot reopen a closed session.
//! - No caller waits past its deadline. The outcome of a command still in flight is then unknown.
//! - Renewals are idempotent and bypass the queue, so they never wait on an unresponsive leader that has been replaced.
mod delay;
mod demand;
mod in_flight;
mod queue;
#[cfg(test)]
mod tests;

use std::{
    future::Future,
    sync::{Arc, Weak},
    time::Duration,
};

use tokio::{
    sync::{mpsc, oneshot},
    task::yield_now,
    time::{Instant, sleep, timeout_at},
};

use self::delay::Delay;
use self::demand::Demand;
use self::in_flight::InFlight;
use self::queue::Queue;
use super::types::{Batch, BatchReply};
use crate::spawn::spawn_boxed;
use crate::{
    Applied, CoordError, Index, Ledger,
    command::{Command, Entry},
    machine::State,
};

/// Maximum commands per batch.
pub(crate) const MAX_BATCH_SIZE: usize = 256;
/// Maximum queued submissions.
pub(crate) const QUEUE_CAPACITY: usize = 16_384;

/// Timeout of the first renewal attempt, after which the leader is looked up again. Grows by 50 % per retry.
const RENEW_TIMEOUT: Duration = Duration::from_millis(500);
/// Delay between renewal attempts.
const RENEW_RETRY_DELAY: Duration = Duration::from_millis(20);

/// The queued commands of one caller.
#[derive(Debug)]
struct Submission {
    commands: Vec<Entry>,
    deadline: Instant,
    done: oneshot::Sender<Result<BatchReply, CoordError>>,
}

/// A caller waiting for the replies to `count` commands of a batch.
struct Caller {
    count: usize,
    done: oneshot::Sender<Result<BatchReply, CoordError>>,
}

/// Commits batches.
pub(crate) trait Commit: Send + Sync + 'static {
    /// Commits a batch through the current leader.
    fn commit(
        &self,
        batch: Batch,
        deadline: Instant,
    ) -> impl Future<Output = Result<BatchReply, CoordError>> + Send;

    /// The local ledger, which must reflect a batch before its callers get their replies.
    fn local_ledger(&self) -> &Ledger;

    /// Whether the batch has any effect on the local ledger.
    fn affects_ledger(&self, _: &Batch) -> bool {
        true
    }

    /// Whether batches are appended to the log here rather than forwarded.
    fn leads(&self) -> bool {
        false
    }
}

/// Commits one command. A renewal is sent immediately and retried; any other command is batched.
pub(crate) async fn submit<D: Commit>(
    commit: &D,
    batcher: &Batcher,
    command: Command,
    deadline: Instant,
) -> Result<Applied, CoordError> {
    let batch_reply = match command {
        // Boxed so that this large future does not inflate that of every other command.
        Command::Renew { .. } => {
            Box::pin(commit_with_retries(commit, &Batch::from_iter([command.into()]), deadline)).await
        }
        _ => batcher.submit(vec![command.into()], deadline).await,
    };
    batch_reply?.try_into()
}

async fn commit_with_retries<D: Commit>(
    commit: &D,
    batch: &Batch,
    deadline: Instant,
) -> Result<BatchReply, CoordError> {
    let mut attempt_timeout = RENEW_TIMEOUT;
    loop {
        let until = deadline.min(Instant::now() + attempt_timeout);
        let batch_reply = commit.commit(batch.clone(), until).await;
        if batch_reply.is_ok() || Instant::now() + RENEW_RETRY_DELAY >= deadline {
            return batch_reply;
        }
        sleep(RENEW_RETRY_DELAY).await;
        attempt_timeout = attempt_timeout * 3 / 2;
    }
}

/// Sending half of the batch queue.
#[derive(Debug)]
pub(crate) struct Batcher {
    queue: mpsc::Sender<Submission>,
    demand: Arc<Demand>,
}

/// Creates the queue between callers and [`run`].
pub(crate) fn queue() -> (Batcher, Queue) {
    let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
    let demand = Arc::<Demand>::default();
    (Batcher { queue: sender, demand: demand.clone() }, Queue::new(receiver, demand))
}

impl Batcher {
    /// Commits `commands` in one batch.
    pub(crate) async fn submit(
        &self,
        commands: Vec<Entry>,
        deadline: Instant,
    ) -> Result<BatchReply, CoordError> {
        let (done, batch_reply) = oneshot::channel();
        let _counted = self.demand.count(commands.len());
        if self.queue.try_send(Submission { commands, deadline, done }).is_err() {
            return Err(unavailable("too many commands wait"));
        }
        batch_reply.await.unwrap_or_else(|_| Err(unknown("the node stopped")))
    }
}

/// Commits queued commands until the committer is dropped.
pub(crate) async fn run<D: Commit>(commit: Weak<D>, mut pending: Queue) {
    let (mut in_flight, mut delay) = (InFlight::default(), Delay::default());
    while let Some(first) = pending.first().await {
        // Callers that were answered together resubmit together; let them enqueue.
        yield_now().await;
        in_flight.wait_for_slot(first).await;
        let batch = pending.batch(|next| in_flight.conflicts_with(next));
        let Some(commit) = commit.upgrade() else { return };
        let leads = commit.leads();
        in_flight.begin(commit, batch);
        if leads {
            delay.pass(&mut in_flight, &mut pending).await;
        }
    }
}

async fn commit_batch<D: Commit>(commit: Arc<D>, submissions: Vec<Submission>) {
    let (now, mut deadline) = (Instant::now(), None);
    let size = submissions.iter().map(|one| one.commands.len()).sum();
    let (mut commands, mut live) = (Vec::with_capacity(size), Vec::with_capacity(submissions.len()));
    for one in submissions.into_iter().filter(|one| !one.done.is_closed()) {
        if one.deadline <= now {
            drop(one.done.send(Err(unavailable("the batch was not committed in time"))));
            continue;
        }
        deadline = Some(deadline.map_or(one.deadline, |earliest: Instant| earliest.min(one.deadline)));
        live.push(Caller { count: one.commands.len(), done: one.done });
        commands.extend(one.commands);
    }
    let Some(deadline) = deadline else { return };
    let batch = Batch::from(commands);
    let affects_ledger = commit.affects_ledger(&batch);
    match commit.commit(batch, deadline).await {
        // A batch committed on another node reaches the local ledger later. Do not hold up the next batch for that.
        Ok(batch_reply)
            if affects_ledger && commit.local_ledger().look(State::applied) < last(&batch_reply) =>
        {
            let local_ledger = commit.local_ledger().clone();
            spawn_boxed(async move {
                match timeout_at(deadline, local_ledger.reached(last(&batch_reply))).await {
                    Ok(()) => send_replies(live, batch_reply),
                    Err(_) => fail(live, || unknown("decided, but not seen here in time")),
                }
            });
        }
        Ok(batch_reply) => send_replies(live, batch_reply),
        Err(CoordError::Unknown { reason }) => fail(live, || unknown(reason.clone())),
        Err(error) => fail(live, || unavailable(error.to_string())),
    }
}

/// Index of the answer's last command.
fn last(batch_reply: &BatchReply) -> Index {
    Index((batch_reply.first.0 + batch_reply.replies.len() as u64).saturating_sub(1))
}

fn send_replies(callers: Vec<Caller>, batch_reply: BatchReply) {
    let mut replies = batch_reply.replies.into_iter();
    let mut first = batch_reply.first;
    for Caller { count, done } in callers {
        let part = BatchReply { first, replies: replies.by_ref().take(count).collect() };
        first = Index(first.0 + count as u64);
        let complete = part.replies.len() == count;
        // The caller may have cancelled.
        drop(done.send(if complete { Ok(part) } else { Err(unknown("replies are missing")) }));
    }
}

fn fail(callers: Vec<Caller>, error: impl Fn() -> CoordError) {
    for one in callers {
        drop(one.done.send(Err(error())));
    }
}

pub(super) fn unavailable(reason: impl Into<String>) -> CoordError {
    CoordError::Unavailable { reason: reason.into() }
}

pub(super) fn unknown(reason: impl Into<String>) -> CoordError {
    CoordError::Unknown { reason: reason.into() }
}

impl TryFrom<BatchReply> for Applied {
    type Error = CoordError;

    fn try_from(batch_reply: BatchReply) -> Result<Self, CoordError> {
        let reply = batch_reply.replies.into_iter().next().ok_or_else(|| unknown("the reply is missing"))?;
        Ok(Self { index: batch_reply.first, reply })
    }
}
