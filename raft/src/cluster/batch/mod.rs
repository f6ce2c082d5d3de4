//! Gathers waiting commands, so that many are decided as one.
//!
//! **Invariants**: what waits goes together into the next batch, of which only a few are under way at a time. A command of
//! a session that is in one of those waits until that is over: what is closed is not opened again by a batch that was delayed.
//! Nobody waits longer than the limit: what is still open then is unknown. Renewals go past all that: they may be repeated, so
//! none waits for a leader that has fallen silent while another is there.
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
use self::in_flight::UnderWay;
use self::queue::Line;
use super::types::{Answer, Batch};
use crate::{
    Applied, CoordError, Index, Ledger,
    command::{Command, Entry},
    machine::State,
};

/// Commands in one batch.
pub(crate) const BATCH: usize = 256;
/// Commands that may wait.
pub(crate) const QUEUE: usize = 16_384;

/// How long a leader is given to decide a renewal before it is looked for anew; half as long again after each failure.
const PATIENCE: Duration = Duration::from_millis(500);
/// The pause before that.
const PAUSE: Duration = Duration::from_millis(20);

/// Commands that wait to be decided, all by one caller.
#[derive(Debug)]
struct Waiting {
    commands: Vec<Entry>,
    deadline: Instant,
    done: oneshot::Sender<Result<Answer, CoordError>>,
}

/// Whoever waits for the answers to so many commands of a batch.
struct Caller {
    count: usize,
    done: oneshot::Sender<Result<Answer, CoordError>>,
}

/// Gets batches decided.
pub(crate) trait Decide: Send + Sync + 'static {
    /// Gets a batch decided by whoever leads.
    fn decide(
        &self,
        batch: Batch,
        deadline: Instant,
    ) -> impl Future<Output = Result<Answer, CoordError>> + Send;

    /// The copy in which it must be seen before anybody is told.
    fn copy(&self) -> &Ledger;

    /// Whether anything of this batch shows in the copy.
    fn shows(&self, _: &Batch) -> bool {
        true
    }

    /// Whether batches become entries of the log here, instead of being sent on.
    fn leads(&self) -> bool {
        false
    }
}

/// Gets one command decided: a renewal at once, as often as it takes, anything else together with what waits.
pub(crate) async fn submit<D: Decide>(
    decide: &D,
    gathering: &Gathering,
    command: Command,
    deadline: Instant,
) -> Result<Applied, CoordError> {
    let answer = match command {
        // Large, and no part of what every other command carries around.
        Command::Renew { .. } => {
            Box::pin(repeatedly(decide, &Batch::from_iter([command.into()]), deadline)).await
        }
        _ => gathering.submit(vec![command.into()], deadline).await,
    };
    answer?.try_into()
}

async fn repeatedly<D: Decide>(decide: &D, batch: &Batch, deadline: Instant) -> Result<Answer, CoordError> {
    let mut patience = PATIENCE;
    loop {
        let until = deadline.min(Instant::now() + patience);
        let answer = decide.decide(batch.clone(), until).await;
        if answer.is_ok() || Instant::now() + PAUSE >= deadline {
            return answer;
        }
        sleep(PAUSE).await;
        patience = patience * 3 / 2;
    }
}

/// Where commands are left to be decided.
#[derive(Debug)]
pub(crate) struct Gathering {
    queue: mpsc::Sender<Waiting>,
    demand: Arc<Demand>,
}

/// A queue between those who ask and [`run`].
pub(crate) fn queue() -> (Gathering, Line) {
    let (sender, receiver) = mpsc::channel(QUEUE);
    let demand = Arc::<Demand>::default();
    (Gathering { queue: sender, demand: demand.clone() }, Line::new(receiver, demand))
}

impl Gathering {
    /// Gets commands decided together.
    pub(crate) async fn submit(&self, commands: Vec<Entry>, deadline: Instant) -> Result<Answer, CoordError> {
        let (done, answer) = oneshot::channel();
        let _counted = self.demand.count(commands.len());
        if self.queue.try_send(Waiting { commands, deadline, done }).is_err() {
            return Err(unavailable("too many commands wait"));
        }
        answer.await.unwrap_or_else(|_| Err(unknown("the node stopped")))
    }
}

/// Decides what waits until whoever decides is gone.
pub(crate) async fn run<D: Decide>(decide: Weak<D>, mut line: Line) {
    let (mut under_way, mut delay) = (UnderWay::default(), Delay::default());
    while let Some(first) = line.first().await {
        // Those who were told at the same time as the first ask at the same time.
        yield_now().await;
        under_way.room_for(first).await;
        let batch = line.batch(|next| under_way.concerns(next));
        let Some(decide) = decide.upgrade() else { return };
        let leads = decide.leads();
        under_way.begin(decide, batch);
        if leads {
            delay.pass(&mut under_way, &mut line).await;
        }
    }
}

async fn decide_all<D: Decide>(decide: Arc<D>, waiting: Vec<Waiting>) {
    let (now, mut deadline) = (Instant::now(), None);
    let size = waiting.iter().map(|one| one.commands.len()).sum();
    let (mut commands, mut live) = (Vec::with_capacity(size), Vec::with_capacity(waiting.len()));
    for one in waiting.into_iter().filter(|one| !one.done.is_closed()) {
        if one.deadline <= now {
            drop(one.done.send(Err(unavailable("nobody decided in time"))));
            continue;
        }
        deadline = Some(deadline.map_or(one.deadline, |earliest: Instant| earliest.min(one.deadline)));
        live.push(Caller { count: one.commands.len(), done: one.done });
        commands.extend(one.commands);
    }
    let Some(deadline) = deadline else { return };
    let batch = Batch::from(commands);
    let shows = decide.shows(&batch);
    match decide.decide(batch, deadline).await {
        // What was decided elsewhere reaches this copy a little later, which is no reason to keep the next batch waiting.
        Ok(answer) if shows && decide.copy().look(State::applied) < last(&answer) => {
            let copy = decide.copy().clone();
            tokio::spawn(async move {
                match timeout_at(deadline, copy.reached(last(&answer))).await {
                    Ok(()) => hand_out(live, answer),
                    Err(_) => fail(live, || unknown("decided, but not seen here in time")),
                }
            });
        }
        Ok(answer) => hand_out(live, answer),
        Err(CoordError::Unknown { reason }) => fail(live, || unknown(reason.clone())),
        Err(error) => fail(live, || unavailable(error.to_string())),
    }
}

/// Index of the last command.
fn last(answer: &Answer) -> Index {
    Index((answer.first.0 + answer.replies.len() as u64).saturating_sub(1))
}

fn hand_out(callers: Vec<Caller>, answer: Answer) {
    let mut replies = answer.replies.into_iter();
    let mut first = answer.first;
    for Caller { count, done } in callers {
        let part = Answer { first, replies: replies.by_ref().take(count).collect() };
        first = Index(first.0 + count as u64);
        let complete = part.replies.len() == count;
        // Whoever waited may have given up.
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

impl TryFrom<Answer> for Applied {
    type Error = CoordError;

    fn try_from(answer: Answer) -> Result<Self, CoordError> {
        let reply = answer.replies.into_iter().next().ok_or_else(|| unknown("the reply is missing"))?;
        Ok(Self { index: answer.first, reply })
    }
}
