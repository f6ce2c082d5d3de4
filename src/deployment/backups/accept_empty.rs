//! `ordain db accept-empty`: lets the hosts that have served zones start on an empty database.

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_config::files::pool_file::PoolSpec;
use ordain_domain::suggestion::printable;
use ordain_runtime::clock::Clock;
use ordain_store::Store;
use ordain_store::repo::admin::deployment;

use super::{BackupError, Print};
use crate::actors::central::pools::apply::{self, Options};
use crate::actors::central::repair::restore;
use crate::deployment::ledger::LedgerFile;
use crate::deployment::recovery::apply_ledger;
use crate::deployment::recovery::saved::take_over;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::deployment::{StartError, deposit, stored_pools};

/// Migrates an empty database, and gives it the id that this host has recorded. The other hosts have recorded the same
/// id, so one command is enough for all.
///
/// `pools` are for a cluster without pool files. The database gets them, unless it alone keeps pools already.
///
/// # Errors
/// If the database fails or has zones, or this host has no record.
#[inline(never)]
pub fn accept_empty<'a>(
    settings: &'a Settings,
    store: &'a Store,
    pools: &'a [PoolSpec],
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        if served_database::read(store).await?.has_zones == Some(true) {
            return Err(BackupError::Refused(String::from(
                "this database has zones, so nothing was changed",
            )));
        }
        let ServedDatabase { folder, id: Some(id), remembered } = ServedDatabase::load(settings) else {
            return Err(BackupError::Refused(String::from(
                "the state folder has no record that this host has served zones; run this on a host that \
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
        // Before the id, which admits the hosts. One that finds no pool makes the built-in one.
        if !pools.is_empty() && !stored_pools::ignores_files(store).await? {
            let options = Options { default_pool: settings.central.default_pool_id, ..Options::default() };
            apply::apply(store, Clock::system(), pools, options).await.map_err(StartError::from)?;
            stored_pools::ignore_files(store).await?;
        }
        let Some(folder) = folder.filter(|_| !store.is_remote()) else {
            return Ok(store.transact(|tx| Box::pin(deployment::set_id(tx, &id))).await?);
        };
        // A first server has no local copy. Its ledger has the pool, which leads to the second server.
        let clock = Clock::system();
        restore::notice_lost(store, remembered.mark, clock.now()).await?;
        let applied = apply_ledger(store, clock, &mut LedgerFile::new(&folder), &id).await;
        applied.map_err(|error| BackupError::Refused(error.to_string()))?;
        store.transact(|tx| Box::pin(deployment::set_id(tx, &id))).await?;
        let (deposit, failures) = deposit::newest(store, clock, &deposit::PendingFiles::new()).await?;
        failures.iter().for_each(|failure| print(&format!("warning: {}", printable(failure))));
        Ok(take_over(settings, store, deposit, print).await?)
    })
}
