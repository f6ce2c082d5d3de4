//! The batches that are being decided, and whose commands are in them.
//!
//! **Invariant**: a batch counts from its beginning until its task has ended, however that ends.
use std::sync::Arc;

use tokio::task::{Id, JoinError, JoinSet};

use super::{Decide, Waiting, decide_all};
use crate::{
    SessionId,
    command::{Command, Entry},
};

/// Batches under way at most: while some are written and confirmed, others are on their way there and back.
const MOST: usize = 4;

/// The batches under way.
#[derive(Default)]
pub(super) struct UnderWay {
    tasks: JoinSet<()>,
    batches: Vec<Begun>,
}

struct Begun {
    task: Id,
    /// Sorted.
    sessions: Vec<SessionId>,
}

impl UnderWay {
    /// Whether one of them has a command that this caller's must not overtake.
    pub(super) fn concerns(&self, waiting: &Waiting) -> bool {
        let in_one = |session| self.batches.iter().any(|batch| batch.sessions.binary_search(session).is_ok());
        waiting.commands.iter().filter_map(session).any(in_one)
    }

    /// Returns once a batch may begin with this caller.
    pub(super) async fn room_for(&mut self, first: &Waiting) {
        while let Some(ended) = self.tasks.try_join_next_with_id() {
            self.forget(ended);
        }
        self.wait_while(|this| this.batches.len() >= MOST || this.concerns(first)).await;
    }

    /// Returns once all are over.
    pub(super) async fn over(&mut self) {
        self.wait_while(|_| true).await;
    }

    pub(super) fn begin<D: Decide>(&mut self, decide: Arc<D>, batch: Vec<Waiting>) {
        let commands = batch.iter().map(|one| one.commands.len()).sum();
        let mut sessions = Vec::with_capacity(commands);
        sessions.extend(batch.iter().flat_map(|one| &one.commands).filter_map(session));
        sessions.sort_unstable();
        let task = self.tasks.spawn(decide_all(decide, batch)).id();
        self.batches.push(Begun { task, sessions });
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

/// The session that must not be opened after a later command; renewing opens none.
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
