//! The snapshot file: the state machine as of one log entry.
//!
//! Invariants:
//! - The file is replaced atomically and is durable before it takes effect. A corrupt file is rejected.
//! - Other nodes receive the stored bytes without the frame, in a format version that all members support. The frame
//!   records that version, so an older build reports it as unsupported.
use std::{io, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, watch};

use super::disk::{self, Disk};
use super::wal::{Frame, JournalError, decode, encode, read_frame, write_frame};
use crate::cluster::{messages::SnapshotMeta, types::LogId};
use crate::machine;

pub(crate) const NAME: &str = "snapshot";
/// Retry interval while the disk is full.
const DISK_FULL_RETRY: Duration = Duration::from_millis(500);

pub(crate) type Meta = SnapshotMeta;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) meta: Meta,
    /// An encoded [`machine::Snapshot`].
    pub(crate) data: Vec<u8>,
}

/// Encodes a state for storage or transfer.
pub(crate) fn to_bytes(state: machine::State) -> io::Result<Vec<u8>> {
    encode(&machine::Snapshot::from(state)).map_err(io::Error::other)
}

pub(crate) fn from_bytes(bytes: &[u8]) -> io::Result<machine::State> {
    let invalid = |reason| io::Error::new(io::ErrorKind::InvalidData, reason);
    let snapshot: machine::Snapshot = decode(bytes).map_err(invalid)?;
    Ok(snapshot.state)
}

/// Reads the schema version of an encoded state. Defaults to 1 if it is unreadable.
pub(crate) fn schema_of(bytes: &[u8]) -> u16 {
    bincode::decode_from_slice(bytes, bincode::config::standard()).map_or(1, |(schema, _)| schema)
}

/// Shared handle to the snapshot file.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotFile {
    disk: Arc<dyn Disk>,
    coverage: Arc<watch::Sender<Coverage>>,
    /// Serializes writes, since a local snapshot and one from the leader may be saved concurrently.
    writing: Arc<Mutex<()>>,
}

/// The last entry known to be in the on-disk snapshot.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Coverage {
    pub(crate) upto: Option<LogId>,
    /// The last write failed.
    pub(crate) failed: bool,
}

impl SnapshotFile {
    pub(crate) fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk, coverage: Arc::new(watch::Sender::default()), writing: Arc::default() }
    }

    pub(crate) fn coverage(&self) -> watch::Receiver<Coverage> {
        self.coverage.subscribe()
    }

    fn advance(&self, upto: Option<LogId>) {
        self.coverage
            .send_modify(|coverage| *coverage = Coverage { upto: coverage.upto.max(upto), failed: false });
    }

    /// Reads the snapshot. Blocking.
    pub(crate) fn read(&self) -> Result<Option<Stored>, JournalError> {
        let Some(bytes) = self.disk.read(NAME).map_err(JournalError::io("read the snapshot of"))? else {
            return Ok(None);
        };
        let stored = parse(&bytes)?;
        self.advance(stored.meta.last_log_id);
        Ok(Some(stored))
    }

    /// Reads the snapshot without blocking the runtime.
    pub(crate) async fn load(&self) -> io::Result<Option<Stored>> {
        let file = self.clone();
        disk::run_blocking(&*self.disk, move || file.read().map_err(io::Error::other)).await
    }

    /// Replaces the snapshot, unless the current one is at least as new. Retries while the disk is full.
    pub(crate) async fn save(&self, stored: &Stored) -> io::Result<()> {
        let bytes: Arc<[u8]> =
            write_frame(schema_of(&stored.data), 0, stored).map_err(io::Error::other)?.into();
        loop {
            let guard = self.writing.clone().lock_owned().await;
            let upto = stored.meta.last_log_id;
            if upto.is_some() && self.coverage.borrow().upto >= upto {
                return Ok(());
            }
            let (file, bytes) = (self.clone(), bytes.clone());
            let write = move || {
                // Hold the lock until the write ends, even if the caller cancels.
                let _guard = guard;
                disk::replace(&*file.disk, NAME, &bytes)?;
                file.advance(upto);
                Ok(())
            };
            match disk::run_blocking(&*self.disk, write).await {
                Err(error) if disk::is_full(&error) => {
                    tracing::error!("failed to write snapshot: disk is full; retrying");
                    tokio::time::sleep(DISK_FULL_RETRY).await;
                }
                Ok(()) => return Ok(()),
                Err(error) => {
                    self.coverage.send_modify(|coverage| coverage.failed = true);
                    return Err(error);
                }
            }
        }
    }
}

fn parse(bytes: &[u8]) -> Result<Stored, JournalError> {
    let corrupt = |reason: String| JournalError::Corrupt { file: NAME.to_owned(), offset: 0, reason };
    let frame: Frame<'_> = read_frame(bytes)
        .map_err(|reason| corrupt(reason.to_owned()))?
        .filter(|frame| frame.length() == bytes.len())
        .ok_or_else(|| corrupt("length mismatch".to_owned()))?;
    if frame.schema > machine::SCHEMA {
        return Err(JournalError::OtherVersion { file: NAME.to_owned(), schema: frame.schema });
    }
    decode(frame.record).map_err(corrupt)
}
