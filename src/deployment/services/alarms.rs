//! The periodic checks for an overdue backup and for certificates that soon expire.

use std::sync::Arc;
use std::time::Duration;

use super::Assembly;
use crate::actors::central::check_backup;
use crate::actors::lifecycle::Tier;
use crate::deployment::ServiceName;
use crate::deployment::doctor::expiring_certificates;
use crate::store::Store;
use crate::sync::spawn::SpawnBoxed as _;

const HEARTBEATS_PER_CHECK: u32 = 6;

impl Assembly {
    /// Checks the age of the last backup, if backups are expected.
    pub(super) fn watch_backups(&self, store: &Store) {
        let Some(max_age) = self.config.backup.max_age else { return };
        let (store, clock, interval) = (store.clone(), self.dependencies.clock, self.check_interval());
        self.run_until_drain("backup check", async move {
            loop {
                // A failure raises no alarm of its own, because the health check already reports an unavailable
                // database.
                if let Err(error) = check_backup(&store, max_age, interval, clock.now()).await {
                    tracing::debug!(%error, "failed to check the age of the last backup");
                }
                tokio::time::sleep(interval).await;
            }
        });
    }

    /// Checks the certificate files of this process. Its heartbeats carry the result.
    pub(super) fn watch_certificates(&self, services: Vec<ServiceName>) {
        let (settings, setup, interval) =
            (self.config.clone(), Arc::clone(&self.setup), self.check_interval());
        self.run_until_drain("certificate check", async move {
            loop {
                let found = expiring_certificates(&settings, &services);
                let before = std::mem::replace(&mut setup.lock().certificates, found.clone());
                for (key, problem) in &found {
                    if before.get(key) != Some(problem) {
                        tracing::warn!(%key, %problem, "certificate needs renewal");
                    }
                }
                for key in before.keys() {
                    if !found.contains_key(key) {
                        tracing::info!(%key, "certificate no longer needs renewal");
                    }
                }
                tokio::time::sleep(interval).await;
            }
        });
    }

    fn check_interval(&self) -> Duration {
        self.config.heartbeat_interval.saturating_mul(HEARTBEATS_PER_CHECK)
    }

    fn run_until_drain(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let stop = self.draining.child_token();
        let stopped = stop.clone();
        let task = self.runtime().spawn_boxed(async move {
            stopped.run_until_cancelled(work).await;
        });
        self.state.lock().lifecycle.task(Tier::Hearts, name, stop, task);
    }
}
