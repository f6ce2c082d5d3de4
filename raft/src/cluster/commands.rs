//! Buffer of recently applied commands, for schema 1 clients (`Request::Follow`) and the simulation's oracle.
//!
//! Invariant: the buffer is contiguous and ends with the last applied command.
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
};

use super::types::Batch;
use crate::{Index, command::Entry};

const MAX_BATCHES: usize = 512;
const MAX_COMMANDS_PER_RESPONSE: usize = 1024;

#[derive(Debug, Default)]
struct Buffer {
    /// Index of the next command.
    next: u64,
    /// Each batch with the index of its first command.
    batches: VecDeque<(u64, Batch)>,
}

/// Shared handle to the buffer.
#[derive(Debug, Clone, Default)]
pub(crate) struct Commands(Arc<Mutex<Buffer>>);

impl Commands {
    /// Appends a batch whose first command has index `first`.
    pub(crate) fn add(&self, first: Index, batch: Batch) {
        let mut buffer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Buffer { next, batches } = &mut *buffer;
        if *next != first.0 {
            batches.clear();
        }
        *next = first.0 + batch.entries().len() as u64;
        batches.push_back((first.0, batch));
        if batches.len() > MAX_BATCHES {
            batches.pop_front();
        }
    }

    /// Returns the commands after `index`, or `None` if they are not buffered.
    pub(crate) fn after(&self, index: Index) -> Option<Vec<Entry>> {
        let buffer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Buffer { next, batches } = &*buffer;
        let wanted = index.0.saturating_add(1);
        if wanted >= *next || batches.front().is_none_or(|(first, _)| wanted < *first) {
            return None;
        }
        let start = batches.partition_point(|(first, _)| *first <= wanted).saturating_sub(1);
        let skipped = batches.get(start).map_or(0, |(first, _)| wanted - first);
        let commands = batches.iter().skip(start).flat_map(|(_, batch)| batch.entries());
        Some(commands.skip(usize::try_from(skipped).ok()?).take(MAX_COMMANDS_PER_RESPONSE).cloned().collect())
    }
}
