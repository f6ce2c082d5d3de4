//! Notes in the live database that a backup has succeeded.

use ordain_config::Settings;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::{backups, statuses};
use ordain_store::{StoreError, Tx};

use crate::deployment::{StartError, open_store};

/// Records that a backup was just written to `place`, which admins see and so must contain no secret. A database of
/// an earlier release, as it is backed up before an upgrade, is left as it is.
///
/// # Errors
/// If the database cannot be written.
pub async fn record_backup(config: &Settings, place: &str) -> Result<(), StartError> {
    let store = open_store(config).await?;
    if store.schema_version().await? >= Some(backups::FIRST_VERSION) {
        let own = Clock::system().now();
        store.transact(|tx| Box::pin(record(tx, place, own))).await?;
    }
    Ok(())
}

async fn record(tx: &mut dyn Tx, place: &str, own: Timestamp) -> Result<(), StoreError> {
    let now = statuses::now(tx, own).await?;
    backups::record(tx, place, now).await
}

/// Records in a restored database the backup that it came from, since no backup contains its own record. The last
/// heartbeat dates the backup, because copying a file changes the file's time.
pub(super) async fn record_restored(tx: &mut dyn Tx, place: &str) -> Result<(), StoreError> {
    let heartbeat = statuses::all(tx).await?.iter().map(|one| one.heartbeated_at).max();
    let previous = backups::last(tx).await?.map(|last| last.at);
    let Some(made_at) = heartbeat.max(previous) else { return Ok(()) };
    backups::record(tx, place, made_at).await
}
