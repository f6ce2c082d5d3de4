//! Write-ahead log: numbered segment files of records, of which the newest is appended to.
//!
//! Invariants:
//! - [`Wal::append`] with `sync` returns once the record and all earlier ones are durable.
//! - A torn record is truncated only at the tail, and only if the [`mark`] does not show it as acknowledged. Any other
//!   damage fails with [`JournalError::Corrupt`] and leaves the files untouched.
//! - A segment may end in preallocated zeros.
//! - A failed append is rolled back, so it can be retried once there is space.
mod frame;
mod mark;
mod open;
mod record;

use std::{collections::VecDeque, io, sync::Arc};

use self::mark::Mark;
pub(crate) use self::{
    frame::{Frame, decode, encode, read as read_frame, write as write_frame},
    open::open,
    record::{Contents, LogEntry, Record, Summary},
};
use super::disk::{Disk, DiskFile};

/// Size at which a new segment is started.
const SEGMENT_BYTES: u64 = 4 << 20;

/// The on-disk Raft log is unusable.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// A file is corrupt, and acknowledged data is lost.
    #[error(
        "{file} is corrupt at byte {offset} ({reason}); replace the node with one that has an empty disk"
    )]
    Corrupt { file: String, offset: u64, reason: String },
    /// A file was written by a newer version.
    #[error("{file} was written by a newer version (schema {schema})")]
    OtherVersion { file: String, schema: u16 },
    /// An I/O operation failed.
    #[error("failed to {action} the Raft log")]
    Io { action: &'static str, source: io::Error },
}

impl JournalError {
    pub(crate) fn io(action: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { action, source }
    }

    /// Whether the disk is full, in which case the operation can be retried.
    pub(crate) fn is_full(&self) -> bool {
        matches!(self, Self::Io { source, .. } if super::disk::is_full(source))
    }
}

#[derive(Debug)]
pub(crate) struct Wal {
    disk: Arc<dyn Disk>,
    mark: Mark,
    /// Each segment's number, and the index of the last entry before it.
    segments: VecDeque<(u64, Option<u64>)>,
    file: Box<dyn DiskFile>,
    number: u64,
    length: u64,
    /// File size, including preallocated zeros.
    filled: u64,
    sequence: u64,
    /// Frames written since the last sync. They are rewritten before the next, since a failed sync may lose them.
    unsynced: Vec<u8>,
}

impl Wal {
    /// Appends a record. `summary` is the state of the log including that record.
    pub(crate) fn append(
        &mut self,
        record: &Record,
        summary: &Summary,
        sync: bool,
    ) -> Result<(), JournalError> {
        let frame = frame::write(record.schema(), self.sequence, record)
            .map_err(|reason| JournalError::Io { action: "encode", source: io::Error::other(reason) })?;
        self.preallocate(self.length + frame.len() as u64);
        if sync {
            let durable = self.length - self.unsynced.len() as u64;
            self.unsynced.extend(&frame);
            if let Err(error) = self.file.write_at(durable, &self.unsynced).and_then(|()| self.file.sync()) {
                self.unsynced.truncate(self.unsynced.len() - frame.len());
                return self.roll_back(error);
            }
            self.unsynced.clear();
        } else {
            if let Err(error) = self.file.write_at(self.length, &frame) {
                return self.roll_back(error);
            }
            self.unsynced.extend(&frame);
        }
        self.length += frame.len() as u64;
        self.sequence += 1;
        if sync {
            self.note_durable();
        }
        if let Record::Purge(upto) = record {
            self.drop_segments(upto.index);
        }
        if self.length > SEGMENT_BYTES && self.unsynced.is_empty() {
            // Not fatal: the record is already durable, and the next append will report a full disk.
            if let Err(error) = self.rotate(summary) {
                tracing::warn!(%error, "failed to rotate Raft log segment");
            }
        }
        Ok(())
    }

    /// Preallocates zeros after `end` once the previous preallocation is used up.
    fn preallocate(&mut self, end: u64) {
        let ahead = self.disk.ahead().min(SEGMENT_BYTES.saturating_sub(end));
        if end <= self.filled || ahead == 0 {
            return;
        }
        let zeros = vec![0; usize::try_from(ahead).unwrap_or_default()];
        // Only an optimization. If the disk is full, writing the record reports it.
        match self.file.write_at(end, &zeros) {
            Ok(()) => self.filled = end + ahead,
            Err(error) => tracing::debug!(%error, "failed to preallocate Raft log segment"),
        }
    }

    /// Truncates whatever a failed append may have written.
    fn roll_back(&mut self, error: io::Error) -> Result<(), JournalError> {
        self.file.set_len(self.length).map_err(JournalError::io("truncate"))?;
        self.filled = self.length;
        Err(JournalError::Io { action: "append to", source: error })
    }

    /// Starts a new segment.
    fn rotate(&mut self, summary: &Summary) -> Result<(), JournalError> {
        let number = self.number + 1;
        let (file, length) = begin(&*self.disk, number, self.sequence, summary)?;
        (self.file, self.number, self.length, self.filled) = (file, number, length, length);
        self.sequence += 1;
        self.segments.push_back((number, summary.last.map(|last| last.index)));
        self.note_durable();
        Ok(())
    }

    fn note_durable(&mut self) {
        if let Err(error) = self.mark.set((self.number, self.length)) {
            tracing::debug!(%error, "failed to update Raft log high-water mark");
        }
    }

    /// Removes segments whose entries are all purged.
    fn drop_segments(&mut self, purged: u64) {
        while let (Some(&(number, _)), Some(&(_, before))) = (self.segments.front(), self.segments.get(1)) {
            if before.is_some_and(|before| before > purged) {
                return;
            }
            if let Err(error) = self.disk.remove(&name(number)) {
                tracing::warn!(%error, number, "failed to remove old Raft log segment");
                return;
            }
            self.segments.pop_front();
        }
    }
}

fn name(number: u64) -> String {
    format!("log-{number:016}")
}

/// Durably creates segment `number` with its `Start` record.
fn begin(
    disk: &dyn Disk,
    number: u64,
    sequence: u64,
    summary: &Summary,
) -> Result<(Box<dyn DiskFile>, u64), JournalError> {
    let start = Record::Start(summary.clone());
    let frame = frame::write(start.schema(), sequence, &start)
        .map_err(|reason| JournalError::Io { action: "encode", source: io::Error::other(reason) })?;
    let write = || {
        let mut file = disk.open(&name(number))?;
        file.set_len(0)?;
        file.write_at(0, &frame)?;
        file.sync()?;
        disk.sync()?;
        Ok(file)
    };
    let file = write().map_err(JournalError::io("create a segment of"))?;
    Ok((file, frame.len() as u64))
}
