//! Ordered event trace of a simulation.
//!
//! Invariant: the hash covers every line and message, so equal hashes indicate identical runs.
use std::{
    fmt,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tokio::time::Instant;

const MAX_VIOLATIONS: usize = 10;

#[derive(Debug)]
pub(super) struct Trace {
    started: Instant,
    content: Mutex<Content>,
    operations: AtomicUsize,
    faults: AtomicUsize,
}

#[derive(Debug, Default)]
pub(super) struct Content {
    pub(super) hasher: crc32fast::Hasher,
    pub(super) messages: u64,
    pub(super) lines: Vec<(Duration, String)>,
    pub(super) violations: Vec<String>,
}

impl Trace {
    pub(super) fn begin() -> Self {
        let started = Instant::now();
        Self {
            started,
            content: Mutex::default(),
            operations: AtomicUsize::default(),
            faults: AtomicUsize::default(),
        }
    }

    pub(super) fn content(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an event.
    pub(super) fn note(&self, line: impl fmt::Display) {
        let (at, line) = (self.started.elapsed(), line.to_string());
        let mut content = self.content();
        content.hasher.update(&at.as_nanos().to_le_bytes());
        content.hasher.update(line.as_bytes());
        content.lines.push((at, line));
    }

    /// Records a client operation.
    pub(super) fn operation(&self, line: impl fmt::Display) {
        self.operations.fetch_add(1, Ordering::Relaxed);
        self.note(line);
    }

    /// Records an injected fault.
    pub(super) fn fault(&self, line: impl fmt::Display) {
        self.faults.fetch_add(1, Ordering::Relaxed);
        self.note(format_args!("-- {line}"));
    }

    /// Adds a delivered message to the hash.
    pub(super) fn message(&self, from: usize, to: usize, bytes: &[u8]) {
        let at = self.started.elapsed();
        let mut content = self.content();
        content.messages += 1;
        content.hasher.update(&at.as_nanos().to_le_bytes());
        content.hasher.update(&[from as u8, to as u8]);
        content.hasher.update(bytes);
    }

    /// Records a violation of `property`.
    pub(super) fn violation(&self, property: &str, what: impl fmt::Display) {
        let line = format!("{property}: {what}");
        self.note(format_args!("!! {line}"));
        let at = self.started.elapsed();
        let mut content = self.content();
        if content.violations.len() < MAX_VIOLATIONS {
            content.violations.push(format!("{line} (at {at:?})"));
        }
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Numbers of client operations and of faults.
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.operations.load(Ordering::Relaxed), self.faults.load(Ordering::Relaxed))
    }
}
