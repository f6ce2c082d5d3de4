//! Notes in the live database that a backup has succeeded.

use crate::clock::Clock;
use crate::config::Config;
use crate::deployment::{StartError, open_store};
use crate::domain::time::Timestamp;
use crate::store::repo::admin::{backups, statuses};
use crate::store::{StoreError, Tx};

/// Records that a backup was just written to `place`, which admins see and so must contain no secret. A database of
/// an earlier release, as it is backed up before an upgrade, is left as it is.
///
/// # Errors
/// If the database cannot be written.
pub async fn record_backup(config: &Config, place: &str) -> Result<(), StartError> {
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
