//! Everything decided up to an entry, as one file.
//!
//! **Invariants**: the file is replaced as a whole and is durable before it counts. One that does not check is refused. What
//! is sent to another node is the same bytes as what is on disk, without the frame, and in a shape that every member reads:
//! the frame has its number, so that a build that does not read it says so.
use std::{io, sync::Arc, time::Duration};

use openraft::SnapshotMeta;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, watch};

use super::disk::{self, Disk};
use super::wal::{Frame, JournalError, decode, encode, read_frame, write_frame};
use crate::cluster::types::{LogId, NodeId, Peer};
use crate::machine;

pub(crate) const NAME: &str = "snapshot";
/// How long to wait for room.
const RETRY: Duration = Duration::from_millis(500);

pub(crate) type Meta = SnapshotMeta<NodeId, Peer>;

/// A snapshot as stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) meta: Meta,
    /// A [`machine::Snapshot`].
    pub(crate) data: Vec<u8>,
}

/// A state as it is stored and sent.
pub(crate) fn to_bytes(state: machine::State) -> io::Result<Vec<u8>> {
    encode(&machine::Snapshot::from(state)).map_err(io::Error::other)
}

/// A state that was stored or sent.
pub(crate) fn from_bytes(bytes: &[u8]) -> io::Result<machine::State> {
    let invalid = |reason| io::Error::new(io::ErrorKind::InvalidData, reason);
    let snapshot: machine::Snapshot = decode(bytes).map_err(invalid)?;
    Ok(snapshot.state)
}

/// The schema of a state as it is stored and sent; the first if nothing can be read.
pub(crate) fn schema_of(bytes: &[u8]) -> u16 {
    bincode::decode_from_slice(bytes, bincode::config::standard()).map_or(1, |(schema, _)| schema)
}

/// The file; clones share it.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotFile {
    disk: Arc<dyn Disk>,
    reach: Arc<watch::Sender<Reach>>,
    /// Held by whoever writes: one that is made here and one that comes from the leader may meet.
    writing: Arc<Mutex<()>>,
}

/// How far the file on the disk goes, as far as it was read or written.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Reach {
    pub(crate) upto: Option<LogId>,
    /// The last one could not be written.
    pub(crate) failed: bool,
}

impl SnapshotFile {
    pub(crate) fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk, reach: Arc::new(watch::Sender::default()), writing: Arc::default() }
    }

    /// How far it goes, now and from now on.
    pub(crate) fn reach(&self) -> watch::Receiver<Reach> {
        self.reach.subscribe()
    }

    fn reaches(&self, upto: Option<LogId>) {
        self.reach.send_modify(|reach| *reach = Reach { upto: reach.upto.max(upto), failed: false });
    }

    /// Reads it. Blocks.
    pub(crate) fn read(&self) -> Result<Option<Stored>, JournalError> {
        let Some(bytes) = self.disk.read(NAME).map_err(JournalError::io("read the snapshot of"))? else {
            return Ok(None);
        };
        let stored = parse(&bytes)?;
        self.reaches(stored.meta.last_log_id);
        Ok(Some(stored))
    }

    /// Reads it beside other work.
    pub(crate) async fn load(&self) -> io::Result<Option<Stored>> {
        let file = self.clone();
        disk::beside(&*self.disk, move || file.read().map_err(io::Error::other)).await
    }

    /// Replaces it beside other work, waiting for room if need be; not by one that goes no further.
    pub(crate) async fn save(&self, stored: &Stored) -> io::Result<()> {
        let bytes: Arc<[u8]> =
            write_frame(schema_of(&stored.data), 0, stored).map_err(io::Error::other)?.into();
        loop {
            let alone = self.writing.clone().lock_owned().await;
            let upto = stored.meta.last_log_id;
            if upto.is_some() && self.reach.borrow().upto >= upto {
                return Ok(());
            }
            let (file, bytes) = (self.clone(), bytes.clone());
            let write = move || {
                // Held until it is written, even if nobody waits for that any more.
                let _alone = alone;
                disk::replace(&*file.disk, NAME, &bytes)?;
                file.reaches(upto);
                Ok(())
            };
            match disk::beside(&*self.disk, write).await {
                Err(error) if disk::is_full(&error) => {
                    tracing::error!("the disk is full: no snapshot can be written");
                    tokio::time::sleep(RETRY).await;
                }
                Ok(()) => return Ok(()),
                Err(error) => {
                    self.reach.send_modify(|reach| reach.failed = true);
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
        .ok_or_else(|| corrupt("its length does not fit".to_owned()))?;
    if frame.schema > machine::SCHEMA {
        return Err(JournalError::OtherVersion { file: NAME.to_owned(), schema: frame.schema });
    }
    decode(frame.record).map_err(corrupt)
}
