//! What goes together, and who waits for whom.
use std::{ops::Range, sync::Mutex, time::Duration};

use tokio::{sync::Semaphore, time::advance};

use super::{
    delay::{RETURN, SKIPPED, STUCK},
    *,
};
use crate::{
    SessionId,
    command::{Opening, Reply},
};

/// Decides when it is allowed to.
struct Slow {
    allowed: Semaphore,
    batches: Mutex<Vec<usize>>,
    ledger: Ledger,
    leads: bool,
}

impl Decide for Slow {
    async fn decide(&self, batch: Batch, _: Instant) -> Result<Answer, CoordError> {
        self.batches.lock().unwrap().push(batch.entries().len());
        self.allowed.acquire().await.unwrap().forget();
        let (first, outcomes) = self.ledger.apply_next(batch.entries());
        Ok(Answer { first, replies: outcomes.into_iter().map(|outcome| outcome.reply).collect() })
    }

    fn copy(&self) -> &Ledger {
        &self.ledger
    }

    fn leads(&self) -> bool {
        self.leads
    }
}

fn slow(leads: bool) -> (Arc<Slow>, Arc<Gathering>) {
    let ledger = Ledger::new(State::default());
    let slow = Arc::new(Slow { allowed: Semaphore::new(0), batches: Mutex::default(), ledger, leads });
    let (gathering, gathered) = queue();
    tokio::spawn(run(Arc::downgrade(&slow), gathered));
    (slow, Arc::new(gathering))
}

fn opening(session: u128) -> Opening {
    Opening { session: SessionId(uuid::Uuid::from_u128(session)), ttl: Duration::from_secs(9) }
}

fn ask(gathering: &Arc<Gathering>, command: Command) -> tokio::task::JoinHandle<Reply> {
    let (gathering, deadline) = (gathering.clone(), Instant::now() + Duration::from_secs(60));
    tokio::spawn(
        async move { gathering.submit(vec![command.into()], deadline).await.unwrap().replies.remove(0) },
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
async fn what_waits_is_decided_together() {
    let (slow, gathering) = slow(false);
    let mut asked = vec![ask(&gathering, acquire(0))];
    settle().await;
    for sessions in [1..=5, 6..=7, 8..=10, 11..=110] {
        asked.extend(sessions.map(|session| ask(&gathering, acquire(session))));
        settle().await;
    }
    assert_eq!(*slow.batches.lock().unwrap(), [1, 5, 2, 3], "no more than four are under way");
    slow.allowed.add_permits(5);
    for one in asked {
        assert!(matches!(one.await.unwrap(), Reply::Granted(_)));
    }
    assert_eq!(*slow.batches.lock().unwrap(), [1, 5, 2, 3, 100]);
}

#[tokio::test]
async fn nothing_overtakes_a_command_of_its_own_session() {
    let (slow, gathering) = slow(false);
    let opened = ask(&gathering, acquire(1));
    settle().await;
    let session = opening(1).session;
    let closed = ask(&gathering, Command::Close { session });
    let other = ask(&gathering, acquire(2));
    settle().await;
    assert_eq!(*slow.batches.lock().unwrap(), [1], "the rest waits behind it");
    slow.allowed.add_permits(2);
    assert!(matches!(opened.await.unwrap(), Reply::Granted(_)));
    assert_eq!(closed.await.unwrap(), Reply::Done);
    assert!(matches!(other.await.unwrap(), Reply::Granted(_)));
    assert!(!slow.ledger.look(|state| state.is_open(session)));
    assert_eq!(*slow.batches.lock().unwrap(), [1, 2]);
}

impl Slow {
    /// Decides one batch; the sizes of all that were begun by then.
    async fn one_more(&self) -> Vec<usize> {
        self.allowed.add_permits(1);
        self.begun().await
    }

    async fn begun(&self) -> Vec<usize> {
        settle().await;
        self.batches.lock().unwrap().clone()
    }
}

/// Each of these sessions is asked for by a caller of its own.
async fn come(gathering: &Arc<Gathering>, sessions: Range<u128>) {
    sessions.for_each(|session| drop(ask(gathering, acquire(session))));
    settle().await;
}

#[tokio::test(start_paused = true)]
async fn a_busy_leader_waits_for_those_whom_it_has_answered() {
    let (slow, gathering) = slow(true);
    come(&gathering, 0..20).await;
    come(&gathering, 20..50).await;
    assert_eq!(slow.one_more().await, [20]);
    come(&gathering, 50..69).await;
    assert_eq!(slow.begun().await, [20], "one is missing");
    come(&gathering, 69..70).await;
    assert_eq!(slow.begun().await, [20, 50]);
}

#[tokio::test(start_paused = true)]
async fn who_is_back_at_once_is_not_waited_for_a_second_time() {
    let (slow, gathering) = slow(true);
    for session in 0..20 {
        let (gathering, deadline) = (gathering.clone(), Instant::now() + Duration::from_secs(60));
        tokio::spawn(async move {
            for command in [acquire(session), Command::Close { session: opening(session).session }] {
                gathering.submit(vec![command.into()], deadline).await.unwrap();
            }
        });
    }
    assert_eq!(slow.begun().await, [20]);
    assert_eq!(slow.one_more().await, [20, 20]);
}

#[tokio::test(start_paused = true)]
async fn a_wait_in_vain_ends_and_is_not_repeated_at_once() {
    let (slow, gathering) = slow(true);
    come(&gathering, 0..20).await;
    come(&gathering, 20..40).await;
    assert_eq!(slow.one_more().await, [20]);
    advance(RETURN).await;
    for batches in 2..=2 + SKIPPED {
        assert_eq!(slow.begun().await.len(), usize::from(batches));
        let first = u128::from(batches) * 20;
        come(&gathering, first..first + 20).await;
        slow.one_more().await;
    }
    assert_eq!(slow.begun().await.len(), usize::from(2 + SKIPPED), "it is tried again");
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_is_stuck_keeps_nobody_waiting_for_long() {
    let (slow, gathering) = slow(true);
    come(&gathering, 0..20).await;
    come(&gathering, 20..21).await;
    assert_eq!(slow.begun().await, [20]);
    advance(STUCK).await;
    assert_eq!(slow.begun().await, [20, 1]);
}

#[tokio::test(start_paused = true)]
async fn nobody_waits_behind_few_or_very_many_or_where_batches_are_sent_on() {
    for (leads, commands) in [(true, 15), (true, 129), (false, 20)] {
        let (slow, gathering) = slow(leads);
        let first = (1..).take(commands).map(|session| acquire(session).into()).collect();
        let mut first = Box::pin(gathering.submit(first, Instant::now() + Duration::from_secs(60)));
        assert!(futures::poll!(&mut first).is_pending());
        settle().await;
        come(&gathering, 0..1).await;
        assert_eq!(slow.begun().await, [commands, 1]);
    }
}
