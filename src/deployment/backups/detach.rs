//! `ordain db detach`: makes a copy of the database a deployment of its own.

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_store::Store;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::recovery;

use super::BackupError;
use crate::actors::central::repair::restore;
use crate::deployment::{Dependencies, original};

/// Gives the database a new identity, so that its processes no longer hold back for the original deployment.
///
/// # Errors
/// If the database fails or, without `force`, its pools still have the original's masters.
#[inline(never)]
pub fn detach<'a>(
    config: &'a Settings,
    store: &'a Store,
    force: bool,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let real = Dependencies::real();
        if !force
            && let Some((at, _)) =
                original::find(store, &real, config.heartbeat_interval, original::Search::OF_COMMAND).await?
        {
            return Err(BackupError::Refused(format!(
                "a pool still leads to {at}, where another running deployment answers; give the pools name servers and \
                 masters of their own with `ordain pool update` first. A cloned BIND or PowerDNS still shows the old \
                 masters, so pass --force if the pools have only such clones. With --force, this database takes over \
                 every name server in its pools"
            )));
        }
        restore::notice(store, real.clock.now()).await?;
        // The hosts that have used this database must not take its new id for a wrong dump.
        store.transact(|tx| Box::pin(recovery::accept(tx, real.clock.now()))).await?;
        Ok(store.transact(|tx| Box::pin(deployment::detach(tx))).await?)
    })
}
