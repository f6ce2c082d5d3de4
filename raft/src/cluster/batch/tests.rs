//! Tests of batching, per-session ordering and the group commit delay.
use std::{ops::Range, sync::Mutex, time::Duration};

use tokio::{sync::Semaphore, time::advance};

use super::{
    delay::{IN_FLIGHT_TIMEOUT, RESUBMIT_TIMEOUT, SKIPPED_BATCHES},
    *,
};
use crate::{
    SessionId,
    command::{Opening, Reply},
};

/// Commits one batch per semaphore permit.
struct Slow {
    allowed: Semaphore,
    batches: Mutex<Vec<usize>>,
    ledger: Ledger,
    leads: bool,
}

impl Commit for Slow {
    async fn commit(&self, batch: Batch, _: Instant) -> Result<BatchReply, CoordError> {
        self.batches.lock().unwrap().push(batch.entries().len());
        self.allowed.acquire().await.unwrap().forget();
        let (first, outcomes) = self.ledger.apply_next(batch.entries());
        Ok(BatchReply { first, replies: outcomes.into_iter().map(|outcome| outcome.reply).collect() })
    }

    fn local_ledger(&self) -> &Ledger {
        &self.ledger
    }

    fn leads(&self) -> bool {
        self.leads
    }
}

fn slow(leads: bool) -> (Arc<Slow>, Arc<Batcher>) {
    let ledger = Ledger::new(State::default());
    let slow = Arc::new(Slow { allowed: Semaphore::new(0), batches: Mutex::default(), ledger, leads });
    let (batcher, receiver) = queue();
    tokio::spawn(run(Arc::downgrade(&slow), receiver));
    (slow, Arc::new(batcher))
}

fn opening(session: u128) -> Opening {
    Opening { session: SessionId(uuid::Uuid::from_u128(session)), ttl: Duration::from_secs(9) }
}

fn spawn_submit(batcher: &Arc<Batcher>, command: Command) -> tokio::task::JoinHandle<Reply> {
    let (batcher, deadline) = (batcher.clone(), Instant::now() + Duration::from_secs(60));
    tokio::spawn(
        async move { batcher.submit(vec![command.into()], deadline).await.unwrap().replies.remove(0) },
    )
}

fn acquire(session: u128) -> Command {
    let lock = crate::LockName::new(format!("lock-{session}")).unwrap();
    Command::Acquire { opening: opening(session), lock, queue: false }
}

async fn settle() {
    for _ in 0..100 {
        yield_now().await;
    }
}

#[tokio::test]
async fn queued_commands_are_batched() {
    let (slow, batcher) = slow(false);
    let mut callers = vec![spawn_submit(&batcher, acquire(0))];
    settle().await;
    for sessions in [1..=5, 6..=7, 8..=10, 11..=110] {
        callers.extend(sessions.map(|session| spawn_submit(&batcher, acquire(session))));
        settle().await;
    }
    assert_eq!(*slow.batches.lock().unwrap(), [1, 5, 2, 3], "at most four batches are in flight");
    slow.allowed.add_permits(5);
    for one in callers {
        assert!(matches!(one.await.unwrap(), Reply::Granted(_)));
    }
    assert_eq!(*slow.batches.lock().unwrap(), [1, 5, 2, 3, 100]);
}

#[tokio::test]
async fn commands_of_one_session_stay_ordered() {
    let (slow, batcher) = slow(false);
    let opened = spawn_submit(&batcher, acquire(1));
    settle().await;
    let session = opening(1).session;
    let closed = spawn_submit(&batcher, Command::Close { session });
    let other = spawn_submit(&batcher, acquire(2));
    settle().await;
    assert_eq!(*slow.batches.lock().unwrap(), [1], "later commands wait for the first");
    slow.allowed.add_permits(2);
    assert!(matches!(opened.await.unwrap(), Reply::Granted(_)));
    assert_eq!(closed.await.unwrap(), Reply::Done);
    assert!(matches!(other.await.unwrap(), Reply::Granted(_)));
    assert!(!slow.ledger.look(|state| state.is_open(session)));
    assert_eq!(*slow.batches.lock().unwrap(), [1, 2]);
}

impl Slow {
    /// Lets one batch commit and returns the sizes of all batches started so far.
    async fn commit_one(&self) -> Vec<usize> {
        self.allowed.add_permits(1);
        self.started().await
    }

    async fn started(&self) -> Vec<usize> {
        settle().await;
        self.batches.lock().unwrap().clone()
    }
}

/// Submits one `Acquire` per session, each from its own caller.
async fn spawn_callers(batcher: &Arc<Batcher>, sessions: Range<u128>) {
    sessions.for_each(|session| drop(spawn_submit(batcher, acquire(session))));
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn busy_leader_waits_for_resubmits() {
    let (slow, batcher) = slow(true);
    spawn_callers(&batcher, 0..20).await;
    spawn_callers(&batcher, 20..50).await;
    assert_eq!(slow.commit_one().await, [20]);
    spawn_callers(&batcher, 50..69).await;
    assert_eq!(slow.started().await, [20], "one caller has not resubmitted");
    spawn_callers(&batcher, 69..70).await;
    assert_eq!(slow.started().await, [20, 50]);
}

#[tokio::test(start_paused = true)]
async fn immediate_resubmits_are_not_delayed() {
    let (slow, batcher) = slow(true);
    for session in 0..20 {
        let (batcher, deadline) = (batcher.clone(), Instant::now() + Duration::from_secs(60));
        tokio::spawn(async move {
            for command in [acquire(session), Command::Close { session: opening(session).session }] {
                batcher.submit(vec![command.into()], deadline).await.unwrap();
            }
        });
    }
    assert_eq!(slow.started().await, [20]);
    assert_eq!(slow.commit_one().await, [20, 20]);
}

#[tokio::test(start_paused = true)]
async fn unsuccessful_delay_times_out_and_backs_off() {
    let (slow, batcher) = slow(true);
    spawn_callers(&batcher, 0..20).await;
    spawn_callers(&batcher, 20..40).await;
    assert_eq!(slow.commit_one().await, [20]);
    advance(RESUBMIT_TIMEOUT).await;
    for batches in 2..=2 + SKIPPED_BATCHES {
        assert_eq!(slow.started().await.len(), usize::from(batches));
        let first = u128::from(batches) * 20;
        spawn_callers(&batcher, first..first + 20).await;
        slow.commit_one().await;
    }
    assert_eq!(slow.started().await.len(), usize::from(2 + SKIPPED_BATCHES), "the delay is enabled again");
}

#[tokio::test(start_paused = true)]
async fn stalled_batch_delays_the_next_only_briefly() {
    let (slow, batcher) = slow(true);
    spawn_callers(&batcher, 0..20).await;
    spawn_callers(&batcher, 20..21).await;
    assert_eq!(slow.started().await, [20]);
    advance(IN_FLIGHT_TIMEOUT).await;
    assert_eq!(slow.started().await, [20, 1]);
}

#[tokio::test(start_paused = true)]
async fn no_delay_after_small_large_or_forwarded_batches() {
    for (leads, commands) in [(true, 15), (true, 129), (false, 20)] {
        let (slow, batcher) = slow(leads);
        let first = (1..).take(commands).map(|session| acquire(session).into()).collect();
        let mut first = Box::pin(batcher.submit(first, Instant::now() + Duration::from_secs(60)));
        assert!(futures::poll!(&mut first).is_pending());
        settle().await;
        spawn_callers(&batcher, 0..1).await;
        assert_eq!(slow.started().await, [commands, 1]);
    }
}
