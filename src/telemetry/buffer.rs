//! Where log lines for machines go: many at a time while many come, so that no request waits until its line is written.
//!
//! Invariants: lines keep their order. A warning or an error is written before whoever logs it goes on, with all before it; anything
//! else within [`REST`], so that a process that is killed loses no more than that. Nothing is dropped: who logs more than can wait
//! writes it himself, and what waits when [`Logging`] is dropped is written then.

use std::fmt;
use std::io::{self, Write};
use std::mem;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// Between two times that lines are written.
const REST: Duration = Duration::from_millis(10);
/// So many octets may wait.
const MOST: usize = 1 << 20;

/// Takes lines; clones share what waits.
#[derive(Clone)]
pub(super) struct Lines(Arc<Shared>);

/// Has the lines written that still wait when it is dropped.
#[must_use = "lines that wait are written when it is dropped"]
pub struct Logging(Option<Arc<Shared>>);

struct Shared {
    out: Mutex<Out>,
    waiting: Mutex<Waiting>,
    /// There are lines, or there will be no more.
    news: Condvar,
    /// There will be no more: nothing else ends a rest.
    end: Condvar,
}

struct Out {
    writer: Box<dyn Write + Send>,
    /// Room for the next lines.
    spare: Vec<u8>,
}

#[derive(Default)]
struct Waiting {
    lines: Vec<u8>,
    is_over: bool,
}

impl Lines {
    /// Starts a thread that writes lines there until the second value is dropped.
    pub(super) fn start(writer: impl Write + Send + 'static) -> io::Result<(Self, Logging)> {
        let out = Mutex::new(Out { writer: Box::new(writer), spare: Vec::new() });
        let (news, end) = (Condvar::new(), Condvar::new());
        let shared = Arc::new(Shared { out, waiting: Mutex::default(), news, end });
        let writing = shared.clone();
        thread::Builder::new().name("lines".to_owned()).spawn(move || writing.run())?;
        Ok((Self(shared.clone()), Logging(Some(shared))))
    }
}

impl Logging {
    /// Of lines that are written at once.
    pub(super) const fn directly() -> Self {
        Self(None)
    }
}

impl Drop for Logging {
    fn drop(&mut self) {
        let Some(shared) = &self.0 else { return };
        shared.waiting.lock().is_over = true;
        shared.news.notify_one();
        shared.end.notify_one();
        // Nobody is left to tell.
        drop(shared.flush());
    }
}

impl Shared {
    /// Writes what waits.
    fn flush(&self) -> io::Result<()> {
        // Held first: what is taken later is written later.
        let Out { writer, spare } = &mut *self.out.lock();
        let mut lines = mem::replace(&mut self.waiting.lock().lines, mem::take(spare));
        let written = writer.write_all(&lines).and_then(|()| writer.flush());
        lines.clear();
        *spare = lines;
        written
    }

    fn run(&self) {
        loop {
            let mut waiting = self.waiting.lock();
            self.news.wait_while(&mut waiting, |waiting| waiting.lines.is_empty() && !waiting.is_over);
            if waiting.is_over {
                return;
            }
            drop(waiting);
            // As with any log: whoever cannot write it has nobody to tell.
            drop(self.flush());
            self.end.wait_while_for(&mut self.waiting.lock(), |waiting| !waiting.is_over, REST);
        }
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line { shared: &self.0, is_urgent: true }
    }

    fn make_writer_for(&'a self, about: &Metadata<'_>) -> Line<'a> {
        Line { shared: &self.0, is_urgent: *about.level() <= Level::WARN }
    }
}

/// Takes one line, whole.
pub(super) struct Line<'a> {
    shared: &'a Shared,
    is_urgent: bool,
}

impl Write for Line<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut waiting = self.shared.waiting.lock();
        waiting.lines.extend_from_slice(line);
        if self.is_urgent || waiting.is_over || waiting.lines.len() > MOST {
            drop(waiting);
            self.shared.flush()?;
        } else {
            drop(waiting);
            self.shared.news.notify_one();
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl fmt::Debug for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lines").finish_non_exhaustive()
    }
}

impl fmt::Debug for Logging {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Logging").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    /// Tells what is written at a time.
    struct Told(mpsc::Sender<String>);

    impl Write for Told {
        fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
            self.0.send(String::from_utf8_lossy(lines).into_owned()).map_err(io::Error::other)?;
            Ok(lines.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn lines() -> (Lines, Logging, mpsc::Receiver<String>) {
        let (sender, told) = mpsc::channel();
        let (lines, logging) = Lines::start(Told(sender)).unwrap();
        (lines, logging, told)
    }

    fn log(lines: &Lines, is_urgent: bool, line: &str) {
        Line { shared: &lines.0, is_urgent }.write_all(line.as_bytes()).unwrap();
    }

    #[test]
    fn lines_are_written_without_being_asked_for() {
        let (lines, _logging, told) = lines();
        for line in ["one\n", "two\n"] {
            log(&lines, false, line);
            assert_eq!(told.recv().unwrap(), line);
        }
    }

    #[test]
    fn many_are_written_at_a_time_and_in_order() {
        let (lines, logging, told) = lines();
        let all: Vec<String> = (0..10_000).map(|number| format!("{number}\n")).collect();
        for line in &all {
            log(&lines, false, line);
        }
        drop(logging);
        let written: Vec<String> = told.try_iter().collect();
        assert_eq!(written.concat(), all.concat());
        assert!(written.len() < all.len() / 2, "{} times", written.len());
    }

    #[test]
    fn what_is_urgent_is_there_at_once_with_all_before_it() {
        let (lines, _logging, told) = lines();
        for round in 0..100 {
            log(&lines, false, "before\n");
            log(&lines, true, "urgent\n");
            let written: String = told.try_iter().collect();
            assert_eq!(written, "before\nurgent\n", "round {round}");
        }
    }

    #[test]
    fn nothing_is_lost_at_the_end_or_after_it() {
        let (lines, logging, told) = lines();
        log(&lines, false, "last\n");
        drop(logging);
        log(&lines, false, "after\n");
        assert_eq!(told.try_iter().collect::<String>(), "last\nafter\n");
    }

    #[test]
    fn no_more_waits_than_may() {
        let (lines, logging, told) = lines();
        let line = "x".repeat(MOST / 2);
        for _ in 0..5 {
            log(&lines, false, &line);
            assert!(lines.0.waiting.lock().lines.len() <= MOST);
        }
        drop(logging);
        assert_eq!(told.try_iter().map(|lines| lines.len()).sum::<usize>(), 5 * line.len());
    }
}
