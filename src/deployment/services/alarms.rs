//! The periodic checks for an overdue backup and for certificates that soon expire.

use std::sync::Arc;
use std::time::Duration;

use super::Assembly;
use crate::actors::central::check_backup;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::ServiceName;
use crate::deployment::doctor::expiring_certificates;
use crate::store::Store;

const HEARTBEATS_PER_CHECK: u32 = 6;

impl Assembly {
    /// Checks the age of the last backup, if backups are expected.
    pub(super) fn watch_backups(&self, store: &Store) {
        let Some(max_age) = self.config.backup.max_age else { return };
        let (clock, interval) = (self.dependencies.clock, self.check_interval());
        let task = Periodic::new("backup check", Cadence::exact(interval), store.clone(), move |store, _| {
            Box::pin(async move {
                // A failure raises no alarm of its own, because the health check already reports an unavailable
                // database.
                if let Err(error) = check_backup(store, max_age, interval, clock.now()).await {
                    tracing::debug!(%error, "failed to check the age of the last backup");
                }
                Ok(Next::AtTick)
            })
        });
        self.repeat_until_drain(task);
    }

    /// Checks the certificate files of this process. Its heartbeats carry the result.
    pub(super) fn watch_certificates(&self, services: Vec<ServiceName>) {
        let cadence = Cadence::exact(self.check_interval());
        let state = (self.config.clone(), services, Arc::clone(&self.setup));
        let task = Periodic::new("certificate check", cadence, state, |(settings, services, setup), _| {
            Box::pin(async move {
                let found = expiring_certificates(settings, services);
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
                Ok(Next::AtTick)
            })
        });
        self.repeat_until_drain(task);
    }

    fn check_interval(&self) -> Duration {
        self.config.heartbeat_interval.saturating_mul(HEARTBEATS_PER_CHECK)
    }
}
