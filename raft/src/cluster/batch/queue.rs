//! Queue of commands waiting to be batched.
//!
//! Invariants: order is FIFO, and one caller's commands stay together. Roughly one batch at most is buffered outside
//! the bounded channel.
use std::{collections::VecDeque, sync::Arc};

use tokio::sync::mpsc;

use super::{Demand, MAX_BATCH_SIZE, Submission};

/// Receiving half of a [`Gathering`](super::Gathering).
#[derive(Debug)]
pub(crate) struct Queue {
    pub(super) demand: Arc<Demand>,
    queue: mpsc::Receiver<Submission>,
    /// Submissions already received from the channel, for peeking.
    front: VecDeque<Submission>,
    /// Number of commands in `front`.
    commands: usize,
}

impl Queue {
    pub(super) const fn new(queue: mpsc::Receiver<Submission>, demand: Arc<Demand>) -> Self {
        Self { demand, queue, front: VecDeque::new(), commands: 0 }
    }

    /// Waits for the first submission. Returns `None` once the channel is closed.
    pub(super) async fn first(&mut self) -> Option<&Submission> {
        if self.front.is_empty() {
            let first = self.queue.recv().await?;
            self.add(first);
        }
        self.front.front()
    }

    /// Waits until `commands` commands are queued or the channel is closed. Cancel-safe.
    pub(super) async fn filled(&mut self, commands: usize) {
        while self.lacks(commands)
            && let Some(next) = self.queue.recv().await
        {
            self.add(next);
        }
    }

    /// Takes the next batch, which ends before the first submission that `must_wait`.
    pub(super) fn batch(&mut self, must_wait: impl FnMut(&Submission) -> bool) -> Vec<Submission> {
        while self.lacks(MAX_BATCH_SIZE)
            && let Ok(next) = self.queue.try_recv()
        {
            self.add(next);
        }
        let end = self.front.iter().position(must_wait).unwrap_or(self.front.len());
        let batch: Vec<_> = self.front.drain(..end).collect();
        self.commands = self.front.iter().map(|one| one.commands.len()).sum();
        batch
    }

    /// Also counts submissions, because a peer may submit an empty batch.
    fn lacks(&self, commands: usize) -> bool {
        self.commands.max(self.front.len()) < commands
    }

    fn add(&mut self, next: Submission) {
        self.commands += next.commands.len();
        self.front.push_back(next);
    }
}
