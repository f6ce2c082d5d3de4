//! Buffers JSON log lines and writes them in batches, so that requests do not wait for log I/O.
//!
//! Invariants:
//! - Lines keep their order and are never dropped: a caller that overfills the buffer flushes it, as does dropping
//!   [`Logging`].
//! - Warnings and errors are flushed synchronously, together with all earlier lines.
//! - Other lines are flushed within [`FLUSH_INTERVAL`], which bounds the loss if the process is killed.

use std::fmt;
use std::io::{self, Write};
use std::mem;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

const FLUSH_INTERVAL: Duration = Duration::from_millis(10);
const MAX_BUFFERED_BYTES: usize = 1 << 20;

/// Clones share one buffer.
#[derive(Clone)]
pub(super) struct LogBuffer(Arc<Shared>);

/// Guard that flushes buffered log lines when dropped.
#[must_use = "buffered log lines are flushed when this guard is dropped"]
pub struct Logging(Option<Arc<Shared>>);

struct Shared {
    out: Mutex<Out>,
    pending: Mutex<Pending>,
    /// Signalled on new lines and on close.
    wake: Condvar,
    /// Signalled only on close, so that new lines do not cut the flush interval short.
    closed: Condvar,
}

struct Out {
    writer: Box<dyn Write + Send>,
    /// Empty buffer that is swapped in on the next flush.
    spare: Vec<u8>,
}

#[derive(Default)]
struct Pending {
    lines: Vec<u8>,
    is_closed: bool,
}

impl LogBuffer {
    /// Starts a thread that flushes to `writer` until the returned guard is dropped.
    pub(super) fn start(writer: impl Write + Send + 'static) -> io::Result<(Self, Logging)> {
        let out = Mutex::new(Out { writer: Box::new(writer), spare: Vec::new() });
        let (wake, closed) = (Condvar::new(), Condvar::new());
        let shared = Arc::new(Shared { out, pending: Mutex::default(), wake, closed });
        let writing = shared.clone();
        thread::Builder::new().name("lines".to_owned()).spawn(move || writing.run())?;
        Ok((Self(shared.clone()), Logging(Some(shared))))
    }
}

impl Logging {
    /// A no-op guard for unbuffered logging.
    pub(super) const fn unbuffered() -> Self {
        Self(None)
    }
}

impl Drop for Logging {
    fn drop(&mut self) {
        let Some(shared) = &self.0 else { return };
        shared.pending.lock().is_closed = true;
        shared.wake.notify_one();
        shared.closed.notify_one();
        // A failure to write the log cannot be reported anywhere.
        drop(shared.flush());
    }
}

impl Shared {
    fn flush(&self) -> io::Result<()> {
        // Lock the output first, so that batches are written in the order they are taken.
        let Out { writer, spare } = &mut *self.out.lock();
        let mut lines = mem::replace(&mut self.pending.lock().lines, mem::take(spare));
        let written = writer.write_all(&lines).and_then(|()| writer.flush());
        lines.clear();
        *spare = lines;
        written
    }

    fn run(&self) {
        loop {
            let mut pending = self.pending.lock();
            self.wake.wait_while(&mut pending, |pending| pending.lines.is_empty() && !pending.is_closed);
            if pending.is_closed {
                return;
            }
            drop(pending);
            // A failure to write the log cannot be reported anywhere.
            drop(self.flush());
            self.closed.wait_while_for(
                &mut self.pending.lock(),
                |pending| !pending.is_closed,
                FLUSH_INTERVAL,
            );
        }
    }
}

impl<'a> MakeWriter<'a> for LogBuffer {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> LineWriter<'a> {
        LineWriter { shared: &self.0, is_urgent: true }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> LineWriter<'a> {
        LineWriter { shared: &self.0, is_urgent: *metadata.level() <= Level::WARN }
    }
}

/// Writer that expects one complete line per `write`.
pub(super) struct LineWriter<'a> {
    shared: &'a Shared,
    is_urgent: bool,
}

impl Write for LineWriter<'_> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut pending = self.shared.pending.lock();
        pending.lines.extend_from_slice(line);
        if self.is_urgent || pending.is_closed || pending.lines.len() > MAX_BUFFERED_BYTES {
            drop(pending);
            self.shared.flush()?;
        } else {
            drop(pending);
            self.shared.wake.notify_one();
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl fmt::Debug for LogBuffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogBuffer").finish_non_exhaustive()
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

    struct ChannelWriter(mpsc::Sender<String>);

    impl Write for ChannelWriter {
        fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
            self.0.send(String::from_utf8_lossy(lines).into_owned()).map_err(io::Error::other)?;
            Ok(lines.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn lines() -> (LogBuffer, Logging, mpsc::Receiver<String>) {
        let (sender, writes) = mpsc::channel();
        let (lines, logging) = LogBuffer::start(ChannelWriter(sender)).unwrap();
        (lines, logging, writes)
    }

    fn log(lines: &LogBuffer, is_urgent: bool, line: &str) {
        LineWriter { shared: &lines.0, is_urgent }.write_all(line.as_bytes()).unwrap();
    }

    #[test]
    fn lines_are_flushed_in_the_background() {
        let (lines, _logging, writes) = lines();
        for line in ["one\n", "two\n"] {
            log(&lines, false, line);
            assert_eq!(writes.recv().unwrap(), line);
        }
    }

    #[test]
    fn lines_are_batched_in_order() {
        let (lines, logging, writes) = lines();
        let all: Vec<String> = (0..10_000).map(|number| format!("{number}\n")).collect();
        for line in &all {
            log(&lines, false, line);
        }
        drop(logging);
        let written: Vec<String> = writes.try_iter().collect();
        assert_eq!(written.concat(), all.concat());
        assert!(written.len() < all.len() / 2, "{} times", written.len());
    }

    #[test]
    fn urgent_line_flushes_synchronously() {
        let (lines, _logging, writes) = lines();
        for round in 0..100 {
            log(&lines, false, "before\n");
            log(&lines, true, "urgent\n");
            let written: String = writes.try_iter().collect();
            assert_eq!(written, "before\nurgent\n", "round {round}");
        }
    }

    #[test]
    fn no_line_is_lost_at_or_after_close() {
        let (lines, logging, writes) = lines();
        log(&lines, false, "last\n");
        drop(logging);
        log(&lines, false, "after\n");
        assert_eq!(writes.try_iter().collect::<String>(), "last\nafter\n");
    }

    #[test]
    fn buffer_size_is_bounded() {
        let (lines, logging, writes) = lines();
        let line = "x".repeat(MAX_BUFFERED_BYTES / 2);
        for _ in 0..5 {
            log(&lines, false, &line);
            assert!(lines.0.pending.lock().lines.len() <= MAX_BUFFERED_BYTES);
        }
        drop(logging);
        assert_eq!(writes.try_iter().map(|lines| lines.len()).sum::<usize>(), 5 * line.len());
    }
}
