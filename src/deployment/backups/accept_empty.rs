//! `ordain db accept-empty`: lets the hosts that have served zones start on an empty database.

use futures::future::LocalBoxFuture;

use super::BackupError;
use crate::config::Settings;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::store::Store;
use crate::store::repo::admin::deployment;

/// Migrates an empty database, and gives it the id that this host has recorded. The other hosts have recorded the same
/// id, so one command is enough for all.
///
/// # Errors
/// If the database fails or has zones, or this host has no record.
#[inline(never)]
pub fn accept_empty<'a>(
    settings: &'a Settings,
    store: &'a Store,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        if served_database::read(store).await?.has_zones == Some(true) {
            return Err(BackupError::Refused(String::from(
                "this database has zones, so nothing was changed",
            )));
        }
        let Some(id) = ServedDatabase::load(settings).id else {
            return Err(BackupError::Refused(String::from(
                "[coordinator] state_path has no record that this host has served zones; run this on a host that \
                 reports the empty database, as root or as the service's user. A process without that folder accepts \
                 the database when it restarts",
            )));
        };
        store.migrate().await?;
        if !store.read(|tx| Box::pin(deployment::is_whole(tx))).await? {
            return Err(BackupError::Refused(String::from(
                "this database holds an unfinished restore; finish that, or drop and create the database",
            )));
        }
        Ok(store.transact(|tx| Box::pin(deployment::set_id(tx, &id))).await?)
    })
}
