//! Notices that commits wait for no standby of PostgreSQL, as after every promotion.
//!
//! Only a URL with several servers expects a standby. Those may also be poolers of one server, so there must be evidence
//! of a standby too.

use std::sync::Arc;

use ordain_config::DatabaseUrl;
use ordain_domain::service::problems::alarm::GRACE_HEARTBEATS;
use ordain_domain::service::problems::finding::{Finding, Streaks};
use ordain_store::driver::PostgresDriver;
use ordain_store::{Store, StoreError, replication};

use super::Assembly;
use crate::actors::reconcile::{Cadence, Next, Periodic};

struct StandbyWatch {
    store: Store,
    has_seen_standby: bool,
    streaks: Streaks,
}

impl Assembly {
    /// The heartbeats carry a loss that outlasts a restart of the standby.
    pub(super) fn watch_standby(&self, store: &Store) {
        let DatabaseUrl::Postgres(url) = &self.config.database.url else { return };
        if PostgresDriver::host_count(url.secret()) < 2 {
            return;
        }
        let watch =
            StandbyWatch { store: store.clone(), has_seen_standby: false, streaks: Streaks::default() };
        let cadence = Cadence::exact(self.config.heartbeat_interval);
        let state = (watch, Arc::clone(&self.setup));
        self.repeat_until_drain(Periodic::new("standby check", cadence, state, |(watch, setup), _| {
            Box::pin(async move {
                // The probe reports an outage, and a server may deny the views.
                let found = Vec::from_iter(watch.check().await.ok().flatten());
                setup.lock().standby_finding = watch.streaks.lasting(found, |_| GRACE_HEARTBEATS).pop();
                Ok(Next::AtTick)
            })
        }));
    }
}

impl StandbyWatch {
    async fn check(&mut self) -> Result<Option<Finding>, StoreError> {
        let Some(state) = replication::of(&self.store).await? else { return Ok(None) };
        self.has_seen_standby |= state.has_standby();
        let has_had_standby = self.has_seen_standby || replication::shows_former_standby(&self.store).await?;
        Ok(state.lost_standby(has_had_standby).or_else(|| state.unawaited_standby()))
    }
}
