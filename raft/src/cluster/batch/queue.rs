//! The commands that wait to be decided.
//!
//! **Invariants**: they leave in the order they came in, those of one caller together. Little more than a batch is outside the
//! bounded queue.
use std::{collections::VecDeque, sync::Arc};

use tokio::sync::mpsc;

use super::{BATCH, Demand, Waiting};

/// The other end of a [`Gathering`](super::Gathering).
#[derive(Debug)]
pub(crate) struct Line {
    pub(super) demand: Arc<Demand>,
    queue: mpsc::Receiver<Waiting>,
    /// Taken from the queue, to be looked at.
    front: VecDeque<Waiting>,
    /// How many commands those have.
    commands: usize,
}

impl Line {
    pub(super) const fn new(queue: mpsc::Receiver<Waiting>, demand: Arc<Demand>) -> Self {
        Self { demand, queue, front: VecDeque::new(), commands: 0 }
    }

    /// Who is first, once somebody is there; none if nobody can come any more.
    pub(super) async fn first(&mut self) -> Option<&Waiting> {
        if self.front.is_empty() {
            let first = self.queue.recv().await?;
            self.add(first);
        }
        self.front.front()
    }

    /// Returns once so many commands wait, or no more can come. Nobody is lost if it is dropped before.
    pub(super) async fn filled(&mut self, commands: usize) {
        while self.lacks(commands)
            && let Some(next) = self.queue.recv().await
        {
            self.add(next);
        }
    }

    /// The next batch, which ends before the first who `must_wait`.
    pub(super) fn batch(&mut self, must_wait: impl FnMut(&Waiting) -> bool) -> Vec<Waiting> {
        while self.lacks(BATCH)
            && let Ok(next) = self.queue.try_recv()
        {
            self.add(next);
        }
        let end = self.front.iter().position(must_wait).unwrap_or(self.front.len());
        let batch: Vec<_> = self.front.drain(..end).collect();
        self.commands = self.front.iter().map(|one| one.commands.len()).sum();
        batch
    }

    /// A peer may ask without any command, and takes room as well.
    fn lacks(&self, commands: usize) -> bool {
        self.commands.max(self.front.len()) < commands
    }

    fn add(&mut self, next: Waiting) {
        self.commands += next.commands.len();
        self.front.push_back(next);
    }
}
