//! A log on standard error that drops lines instead of waiting, for a child process whose pipe may stay unread.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

const MAX_QUEUED_BATCHES: usize = 256;
const EXIT_TIMEOUT: Duration = Duration::from_millis(200);

enum Message {
    Lines(Vec<u8>),
    /// The thread drops it once all earlier lines are written.
    Mark(SyncSender<()>),
}

pub(super) struct LossyLog(SyncSender<Message>);

/// When it is dropped, it waits briefly for the queued lines to be written.
pub(super) struct LastLines(SyncSender<Message>);

impl LossyLog {
    pub(super) fn to_stderr() -> io::Result<(Self, LastLines)> {
        // Not `Stderr`, whose lock the blocked thread would keep.
        let mut output = File::from(io::stderr().as_fd().try_clone_to_owned()?);
        let (sender, messages) = mpsc::sync_channel(MAX_QUEUED_BATCHES);
        thread::Builder::new().name("log".into()).spawn(move || {
            for message in messages {
                match message {
                    // A failure to write the log cannot be reported anywhere.
                    Message::Lines(lines) => drop(output.write_all(&lines)),
                    Message::Mark(mark) => drop(mark),
                }
            }
        })?;
        Ok((Self(sender.clone()), LastLines(sender)))
    }
}

impl Write for LossyLog {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        drop(self.0.try_send(Message::Lines(lines.to_vec())));
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for LastLines {
    fn drop(&mut self) {
        let (mark, dropped) = mpsc::sync_channel(0);
        drop(self.0.try_send(Message::Mark(mark)));
        let _written_or_late = dropped.recv_timeout(EXIT_TIMEOUT);
    }
}
