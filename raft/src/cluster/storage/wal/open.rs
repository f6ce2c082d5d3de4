//! Recovers the write-ahead log at start-up, truncating a torn tail and rejecting corruption.
use std::sync::Arc;

use super::{
    Contents, JournalError, Record, Summary, Wal, begin, frame,
    mark::{Mark, Position},
    name,
};
use crate::cluster::storage::disk::Disk;
use crate::cluster::types::NodeId;
use crate::command::SCHEMA;

/// Opens the log, or creates one with node id `fresh`, and returns it with its contents.
pub(crate) fn open(disk: Arc<dyn Disk>, fresh: NodeId) -> Result<(Wal, Contents), JournalError> {
    let mut numbers: Vec<u64> = disk
        .list()
        .map_err(JournalError::io("list"))?
        .iter()
        .filter_map(|name| name.strip_prefix("log-")?.parse().ok())
        .collect();
    numbers.sort_unstable();
    let (mark, acknowledged) = Mark::open(&*disk).map_err(JournalError::io("open the high-water mark of"))?;
    let mut reader =
        Reader { disk: &*disk, acknowledged, contents: Contents::default(), sequence: None, end: (0, 0) };
    let mut segments = std::collections::VecDeque::new();
    for (at, &number) in numbers.iter().enumerate() {
        if at > 0 && number != reader.end.0 + 1 {
            return Err(corrupt(number, 0, "the preceding segment is missing"));
        }
        let before = reader.contents.summary.last.map(|last| last.index);
        if reader.segment(number, at + 1 == numbers.len())? {
            let before = if at == 0 { None } else { before };
            segments.push_back((number, before));
        }
    }
    let Reader { mut contents, sequence, end, .. } = reader;
    if acknowledged.is_some_and(|position| position > end) {
        return Err(corrupt(end.0, end.1, "acknowledged records are missing"));
    }
    if segments.is_empty() {
        let summary = Summary { node: fresh, ..Summary::default() };
        let (file, length) = begin(&*disk, 1, 1, &summary)?;
        contents.summary = summary;
        segments.push_back((1, None));
        let mut wal = Wal {
            disk,
            mark,
            segments,
            file,
            number: 1,
            length,
            filled: length,
            sequence: 2,
            unsynced: Vec::new(),
        };
        wal.note_durable();
        return Ok((wal, contents));
    }
    let mut file = disk.open(&name(end.0)).map_err(JournalError::io("open"))?;
    file.set_len(end.1).map_err(JournalError::io("truncate"))?;
    file.sync().map_err(JournalError::io("sync"))?;
    let sequence = sequence.unwrap_or(1);
    let (number, length) = end;
    let mut wal =
        Wal { disk, mark, segments, file, number, length, filled: length, sequence, unsynced: Vec::new() };
    wal.note_durable();
    Ok((wal, contents))
}

struct Reader<'a> {
    disk: &'a dyn Disk,
    acknowledged: Option<Position>,
    contents: Contents,
    /// Expected sequence number of the next frame.
    sequence: Option<u64>,
    /// End of the last valid frame.
    end: Position,
}

impl Reader<'_> {
    /// Replays a segment and returns whether it had any record. A crash during rotation may leave the last one empty.
    fn segment(&mut self, number: u64, last: bool) -> Result<bool, JournalError> {
        let bytes = self.disk.read(&name(number)).map_err(JournalError::io("read"))?.unwrap_or_default();
        let mut rest = bytes.as_slice();
        let mut offset = 0;
        loop {
            match frame::read(rest) {
                Ok(Some(frame)) => {
                    self.frame(number, offset, frame)?;
                    let length = frame.length();
                    rest = rest.get(length..).unwrap_or_default();
                    offset += length as u64;
                    self.end = (number, offset);
                }
                Ok(None) => break,
                // Preallocated zeros, which `open` truncates.
                Err(_) if is_zero(rest) && !self.is_acknowledged(number, offset) => break,
                Err(reason) => {
                    let acknowledged = self.is_acknowledged(number, offset);
                    if !last || acknowledged || frame::contains_later_frame(rest) {
                        return Err(corrupt(number, offset, reason));
                    }
                    tracing::warn!(
                        number,
                        offset,
                        reason,
                        "discarding torn write at the end of the Raft log"
                    );
                    break;
                }
            }
        }
        if offset == 0 && !last {
            return Err(corrupt(number, 0, "empty segment"));
        }
        if offset == 0 {
            self.disk.remove(&name(number)).map_err(JournalError::io("remove a segment of"))?;
        }
        Ok(offset > 0)
    }

    /// Whether the mark shows this offset as acknowledged. Segments before the last are acknowledged in full.
    fn is_acknowledged(&self, number: u64, offset: u64) -> bool {
        self.acknowledged.is_some_and(|position| position.0 == number && offset < position.1)
    }

    fn frame(&mut self, number: u64, offset: u64, frame: frame::Frame<'_>) -> Result<(), JournalError> {
        if frame.schema > SCHEMA {
            return Err(JournalError::OtherVersion { file: name(number), schema: frame.schema });
        }
        if self.sequence.is_some_and(|expected| expected != frame.sequence) {
            return Err(corrupt(number, offset, "gap in record sequence numbers"));
        }
        let record: Record =
            frame::decode(frame.record).map_err(|reason| corrupt(number, offset, &reason))?;
        if matches!(record, Record::Start(_)) != (offset == 0) {
            return Err(corrupt(number, offset, "missing or misplaced start record"));
        }
        self.contents.apply(record).map_err(|reason| corrupt(number, offset, reason))?;
        self.sequence = Some(frame.sequence + 1);
        Ok(())
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

fn corrupt(number: u64, offset: u64, reason: &str) -> JournalError {
    JournalError::Corrupt { file: name(number), offset, reason: reason.to_owned() }
}
