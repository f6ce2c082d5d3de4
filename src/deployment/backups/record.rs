//! The parts of `ordain db backup` that need the live database.

use std::path::Path;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_domain::service::problems::alarm::{BACKUP_COPY, Failure};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::backup::Draft;
use ordain_store::repo::admin::{backups, deployment, statuses};
use ordain_store::{Store, StoreError, Tx};

use super::{BackupError, Print};
use crate::actors::central::store_result;
use crate::deployment::deposit::backup::send;
use crate::deployment::open_store;

/// The time between two runs of the timer.
const BACKUP_INTERVAL: Duration = Duration::from_secs(86_400);

/// Fills a draft from the configured PostgreSQL database.
///
/// # Errors
/// If the database fails or is empty, or the draft's disk has no room.
#[inline(never)]
pub fn dump_postgres<'a>(
    config: &'a Settings,
    draft: &'a Draft,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move { dump(&open_store(config).await?, draft).await })
}

pub(super) async fn dump(store: &Store, draft: &Draft) -> Result<(), BackupError> {
    // Such a backup would have the deployment's id, and so displace the good ones.
    if !store.read(|tx| Box::pin(deployment::is_whole(tx))).await? {
        return Err(BackupError::Refused(String::from(
            "the database is empty, or `pg_restore` has not finished",
        )));
    }
    draft.dump_postgres(store).await.map_err(|failure| BackupError::Refused(failure.to_string()))
}

/// Records that a backup was just written to `place`, which admins see and so must contain no secret. A first server
/// also sends `archive` to its second servers, and raises an alarm if that fails.
///
/// A database of an earlier release, as it is backed up before an upgrade, is only read.
///
/// # Errors
/// If the database cannot be written.
#[inline(never)]
pub fn record_backup<'a>(
    config: &'a Settings,
    place: &'a str,
    archive: Option<&'a Path>,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let store = open_store(config).await?;
        let version = store.schema_version().await?;
        if version < Some(backups::FIRST_VERSION) {
            return Ok(());
        }
        let mut place = place.to_owned();
        if store.is_remote() {
            place = format!("{place} on {}", config.node.host);
        }
        let own = Clock::system().now();
        if let Some(archive) = archive.filter(|_| version == Some(Store::latest_version())) {
            let mut failure = None;
            for (server, sent) in send(&store, Clock::system(), archive).await? {
                if let Err(cause) = sent {
                    let reason =
                        format!("the last backup has not reached the second server {server}: {cause:#}");
                    print(&format!("warning: {reason}"));
                    failure = Some(Failure { reason, grace: Duration::ZERO, interval: BACKUP_INTERVAL });
                } else {
                    print(&format!("sent to the second server {server}"));
                    place = format!("{place}, and on {server}");
                }
            }
            let failure = failure.as_ref().filter(|_| !config.backup.external);
            store.transact(|tx| Box::pin(store_result(tx, BACKUP_COPY, failure, own))).await?;
        }
        Ok(store.transact(|tx| Box::pin(record(tx, &place, own))).await?)
    })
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
