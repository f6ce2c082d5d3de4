//! Tracks in-flight batches and the sessions they affect.
//!
//! Invariant: a batch is tracked until its task ends, even by a panic or cancellation.
use std::sync::Arc;

use tokio::task::{Id, JoinError, JoinSet};

use super::{Commit, Submission, commit_batch};
use crate::{
    SessionId,
    command::{Command, Entry},
};

/// Pipeline depth: some batches are in transit while others are being written and acknowledged.
const MAX_IN_FLIGHT: usize = 4;

#[derive(Default)]
pub(super) struct InFlight {
    tasks: JoinSet<()>,
    batches: Vec<RunningBatch>,
}

struct RunningBatch {
    task: Id,
    /// Sorted.
    sessions: Vec<SessionId>,
}

impl InFlight {
    /// Whether an in-flight batch has a command that this submission must not overtake.
    pub(super) fn conflicts_with(&self, submission: &Submission) -> bool {
        let in_one = |session| self.batches.iter().any(|batch| batch.sessions.binary_search(session).is_ok());
        submission.commands.iter().filter_map(session).any(in_one)
    }

    /// Waits until a batch that starts with `first` may be sent.
    pub(super) async fn wait_for_slot(&mut self, first: &Submission) {
        while let Some(ended) = self.tasks.try_join_next_with_id() {
            self.forget(ended);
        }
        self.wait_while(|this| this.batches.len() >= MAX_IN_FLIGHT || this.conflicts_with(first)).await;
    }

    /// Waits for all in-flight batches to finish.
    pub(super) async fn drain_all(&mut self) {
        self.wait_while(|_| true).await;
    }

    pub(super) fn begin<D: Commit>(&mut self, commit: Arc<D>, batch: Vec<Submission>) {
        let commands = batch.iter().map(|one| one.commands.len()).sum();
        let mut sessions = Vec::with_capacity(commands);
        sessions.extend(batch.iter().flat_map(|one| &one.commands).filter_map(session));
        sessions.sort_unstable();
        let task = self.tasks.spawn(commit_batch(commit, batch)).id();
        self.batches.push(RunningBatch { task, sessions });
    }

    async fn wait_while(&mut self, is_busy: impl Fn(&Self) -> bool) {
        while is_busy(self)
            && let Some(ended) = self.tasks.join_next_with_id().await
        {
            self.forget(ended);
        }
    }

    fn forget(&mut self, ended: Result<(Id, ()), JoinError>) {
        let task = ended.map_or_else(|error| error.id(), |(task, ())| task);
        self.batches.retain(|batch| batch.task != task);
    }
}

/// The session for which this command's order matters. Renewals cannot reopen a session, so they have none.
const fn session(entry: &Entry) -> Option<&SessionId> {
    match &entry.command {
        Command::Join { opening, .. } | Command::Acquire { opening, .. } => Some(&opening.session),
        Command::Close { session } => Some(session),
        Command::HandOver { .. }
        | Command::Renew { .. }
        | Command::Expire { .. }
        | Command::Incarnate { .. }
        | Command::Speak(_) => None,
    }
}
