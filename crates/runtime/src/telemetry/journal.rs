//! Gives log lines their priority in systemd's journal, by the prefix `<N>` of sd-daemon(3).
//!
//! Invariant: only a standard error that is the journal gets prefixes. `JOURNAL_STREAM` alone does not show that,
//! because a child whose output is redirected inherits it.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt as _;

use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// True if the standard error of this process is connected to the journal.
pub(super) fn is_stderr() -> bool {
    std::env::var("JOURNAL_STREAM").is_ok_and(|stream| is_stream(&stream, io::stderr()))
}

/// `stream` is a device and an inode, such as `8:51234`.
fn is_stream(stream: &str, output: impl AsFd) -> bool {
    let metadata = output.as_fd().try_clone_to_owned().and_then(|own| File::from(own).metadata());
    metadata.is_ok_and(|found| stream == format!("{}:{}", found.dev(), found.ino()))
}

/// Starts each line of `text` with the priority of `level`.
pub(super) fn with_priority(level: Level, text: &[u8]) -> Vec<u8> {
    let prefix: &[u8] = match level {
        Level::ERROR => b"<3>",
        Level::WARN => b"<4>",
        Level::INFO => b"<6>",
        _ => b"<7>",
    };
    let mut lines = Vec::with_capacity(text.len() + prefix.len());
    for line in text.split_inclusive(|byte| *byte == b'\n') {
        lines.extend_from_slice(prefix);
        lines.extend_from_slice(line);
    }
    lines
}

/// Makes writers that add the priority of their event.
pub(super) struct Priorities<W>(pub(super) W);

impl<'a, W: MakeWriter<'a>> MakeWriter<'a> for Priorities<W> {
    type Writer = PriorityWriter<W::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        PriorityWriter { inner: self.0.make_writer(), level: Level::INFO }
    }

    fn make_writer_for(&'a self, metadata: &Metadata<'_>) -> Self::Writer {
        PriorityWriter { inner: self.0.make_writer_for(metadata), level: *metadata.level() }
    }
}

/// Expects one complete event per `write`.
pub(super) struct PriorityWriter<W> {
    inner: W,
    level: Level,
}

impl<W: Write> Write for PriorityWriter<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        self.inner.write_all(&with_priority(self.level, event))?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_named_stream_is_the_journal() {
        let (journal, other) = (tempfile::tempfile().unwrap(), tempfile::tempfile().unwrap());
        let metadata = journal.metadata().unwrap();
        let stream = format!("{}:{}", metadata.dev(), metadata.ino());
        assert!(is_stream(&stream, &journal));
        assert!(!is_stream(&stream, &other));
        assert!(!is_stream("", &journal));
    }

    #[test]
    fn every_line_of_an_event_gets_its_priority() {
        assert_eq!(with_priority(Level::ERROR, b"a\n<7>b\n"), b"<3>a\n<3><7>b\n");
        let prefixed = [Level::WARN, Level::INFO, Level::TRACE].map(|level| with_priority(level, b"a"));
        assert_eq!(prefixed.concat(), b"<4>a<6>a<7>a");
    }
}
