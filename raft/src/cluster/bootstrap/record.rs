//! Durable record of a bootstrap in progress: the cluster id and its members.
//!
//! Invariant: the file exists from before the first claim is sent until the cluster exists or all claims are released.
use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use serde::{Deserialize, Serialize};

use crate::cluster::storage::disk::{self, Disk};
use crate::cluster::storage::wal::{JournalError, decode, encode};
use crate::cluster::types::{ClusterId, NodeId, Peer};

const NAME: &str = "founding";

/// A bootstrap in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Founding")]
pub(crate) struct PendingBootstrap {
    pub(crate) cluster: ClusterId,
    /// The other nodes, each of which may have accepted a claim.
    pub(crate) members: BTreeMap<NodeId, Peer>,
}

#[derive(Debug)]
pub(crate) struct BootstrapFile {
    disk: Arc<dyn Disk>,
    exists: AtomicBool,
}

impl BootstrapFile {
    /// Checks whether the file exists. Blocking.
    pub(crate) fn open(disk: Arc<dyn Disk>) -> Result<Self, JournalError> {
        let exists = read(&*disk).map_err(JournalError::io("read the bootstrap record of"))?.is_some();
        Ok(Self { disk, exists: exists.into() })
    }

    pub(crate) fn exists(&self) -> bool {
        self.exists.load(Ordering::Relaxed)
    }

    pub(crate) async fn read(&self) -> io::Result<Option<PendingBootstrap>> {
        if !self.exists() {
            return Ok(None);
        }
        let disk = self.disk.clone();
        disk::run_blocking(&*self.disk, move || read(&*disk)).await
    }

    /// Durably replaces the record, or removes it if `None`.
    pub(crate) async fn save(&self, plan: Option<&PendingBootstrap>) -> io::Result<()> {
        if plan.is_none() && !self.exists() {
            return Ok(());
        }
        let bytes = plan.map(encode).transpose().map_err(io::Error::other)?;
        let (disk, present) = (self.disk.clone(), bytes.is_some());
        let write = move || match bytes {
            Some(bytes) => disk::replace(&*disk, NAME, &bytes),
            None => disk.remove(NAME).and_then(|()| disk.sync()),
        };
        disk::run_blocking(&*self.disk, write).await?;
        self.exists.store(present, Ordering::Relaxed);
        Ok(())
    }
}

fn read(disk: &dyn Disk) -> io::Result<Option<PendingBootstrap>> {
    let Some(bytes) = disk.read(NAME)? else { return Ok(None) };
    decode(&bytes).map(Some).map_err(io::Error::other)
}
