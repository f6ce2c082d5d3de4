//! Runs openraft's storage test suite on a real directory and on an in-memory disk, and its suite for runtimes.
use std::sync::Arc;

use openraft::{
    StorageError,
    testing::log::{StoreBuilder, Suite},
};
use tempfile::TempDir;

use crate::ClockRate;
use crate::cluster::Runtime;
use crate::cluster::apply::Machine;
use crate::cluster::storage::disk::{Disk, Folder};
use crate::cluster::storage::log::Log;
use crate::cluster::storage::snapshot::SnapshotFile;
use crate::cluster::types::TypeConfig;
use crate::testing::MemoryDisk;

fn open(disk: Arc<dyn Disk>) -> (Log, Machine) {
    (Log::open(&disk, 1).unwrap(), Machine::open(SnapshotFile::new(disk), ClockRate::default()).unwrap())
}

struct OnFolder;

impl StoreBuilder<TypeConfig, Log, Machine, TempDir> for OnFolder {
    async fn build(&self) -> Result<(TempDir, Log, Machine), StorageError<TypeConfig>> {
        let folder = tempfile::tempdir().unwrap();
        let (log, machine) = open(Arc::new(Folder::open(folder.path()).unwrap()));
        Ok((folder, log, machine))
    }
}

struct InMemory;

impl StoreBuilder<TypeConfig, Log, Machine, ()> for InMemory {
    async fn build(&self) -> Result<((), Log, Machine), StorageError<TypeConfig>> {
        let (log, machine) = open(MemoryDisk::default().attach());
        Ok(((), log, machine))
    }
}

#[tokio::test]
async fn openrafts_suite_passes_on_a_folder() {
    Suite::test_all(OnFolder).await.unwrap();
}

#[tokio::test]
async fn openrafts_suite_passes_in_memory() {
    Suite::test_all(InMemory).await.unwrap();
}

#[test]
fn openrafts_suite_for_runtimes_passes() {
    openraft::testing::runtime::Suite::<Runtime>::test_all();
}
