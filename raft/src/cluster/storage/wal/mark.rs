//! High-water mark of the acknowledged log, which distinguishes a torn write from data loss.
//!
//! The mark is written after each log sync but is not synced itself. After a power loss it may lag, but is never ahead.
//!
//! Invariant: writes alternate between two slots, so one is always intact.
use std::io;

use super::frame;
use crate::cluster::storage::disk::{Disk, DiskFile};
use crate::cluster::types::SCHEMA;

const NAME: &str = "acknowledged";
const SLOT: u64 = 64;

/// Segment number and byte offset.
pub(super) type Position = (u64, u64);

#[derive(Debug)]
pub(super) struct Mark {
    file: Box<dyn DiskFile>,
    generation: u64,
}

impl Mark {
    /// Opens or creates the file and returns the recorded position.
    pub(super) fn open(disk: &dyn Disk) -> io::Result<(Self, Option<Position>)> {
        let bytes = disk.read(NAME)?.unwrap_or_default();
        let (first, second) = bytes.split_at_checked(SLOT as usize).unwrap_or((&bytes, &[]));
        let newest = [first, second].into_iter().filter_map(read).max();
        let mark =
            Self { file: disk.open(NAME)?, generation: newest.map_or(0, |(generation, _)| generation + 1) };
        Ok((mark, newest.map(|(_, position)| position)))
    }

    /// Records that the log is durable up to `position`.
    pub(super) fn set(&mut self, position: Position) -> io::Result<()> {
        let bytes =
            frame::write(SCHEMA, self.generation, &(position.0.to_le_bytes(), position.1.to_le_bytes()));
        self.file.write_at(self.generation % 2 * SLOT, &bytes.map_err(io::Error::other)?)?;
        self.generation += 1;
        Ok(())
    }
}

fn read(slot: &[u8]) -> Option<(u64, Position)> {
    let slot = slot.get(..frame::HEADER + 16)?;
    let frame = frame::read(slot).ok()??;
    let (segment, offset) = frame::decode(frame.record).ok()?;
    Some((frame.sequence, (u64::from_le_bytes(segment), u64::from_le_bytes(offset))))
}
