//! The event log of one run. Its hash covers every line, message and commit, so equal hashes mean identical runs.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Further violations are traced but not reported.
const MAX_VIOLATIONS: usize = 10;

#[derive(Debug)]
pub(super) struct Trace {
    begun: Instant,
    content: Mutex<Content>,
}

#[derive(Debug, Default)]
pub(super) struct Content {
    hasher: DefaultHasher,
    pub(super) lines: Vec<(Duration, String)>,
    pub(super) violations: Vec<String>,
    pub(super) messages: usize,
    pub(super) commits: usize,
    pub(super) changes: usize,
    pub(super) faults: usize,
}

/// A frequent event that is hashed and counted but not logged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Event {
    Message,
    Commit,
}

impl Trace {
    pub(super) fn begin() -> Self {
        Self { begun: Instant::now(), content: Mutex::default() }
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    pub(super) fn note(&self, line: impl fmt::Display) {
        let (at, line) = (self.elapsed(), line.to_string());
        let mut content = self.content.lock();
        (at, &line).hash(&mut content.hasher);
        content.lines.push((at, line));
    }

    /// Logs a client's write request.
    pub(super) fn change(&self, line: impl fmt::Display) {
        self.content.lock().changes += 1;
        self.note(line);
    }

    /// Logs an injected fault.
    pub(super) fn fault(&self, line: impl fmt::Display) {
        self.content.lock().faults += 1;
        self.note(format_args!("FAULT {line}"));
    }

    /// Logs a violation of the property with the code `property`.
    pub(super) fn violation(&self, property: &str, what: impl fmt::Display) {
        let line = format!("{property}: {what}");
        self.note(format_args!("VIOLATION {line}"));
        let violations = &mut self.content.lock().violations;
        if violations.len() < MAX_VIOLATIONS {
            violations.push(line);
        }
    }

    /// Adds an event to the hash and its counter.
    pub(super) fn record_event(&self, record_event: Event, what: impl Hash) {
        let at = self.elapsed();
        let mut content = self.content.lock();
        (at, record_event, what).hash(&mut content.hasher);
        match record_event {
            Event::Message => content.messages += 1,
            Event::Commit => content.commits += 1,
        }
    }

    /// Returns the final hash and takes the contents.
    pub(super) fn finish(&self) -> (u64, Content) {
        let content = std::mem::take(&mut *self.content.lock());
        (content.hasher.finish(), content)
    }
}
