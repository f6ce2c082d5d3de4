//! Gives mdns the maintenance mode and the rate limit that the APIs report in their heartbeats.
//!
//! mdns learns them within `[mdns] follow_interval`. Until it has seen an API, it uses the `[api]` section of its own
//! file.
//!
//! Invariant: the limits stay as they are while the database fails or lists no API.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::service::instances::update_limits::UpdateLimits;
use ordain_domain::service::instances::verdict::MAX_MISSED_HEARTBEATS;
use ordain_store::repo::admin::statuses;
use ordain_store::{Store, StoreError};

use super::Assembly;
use crate::actors::api::api::Api;
use crate::actors::mdns::UpdateLimiter;
use crate::actors::reconcile::Reconcile;
use crate::transport::{Cx, Fault, Service as _};

#[derive(Debug)]
pub(super) struct UpdateLimitPoller {
    store: Store,
    target: Arc<UpdateLimiter>,
    /// The limits of an API in this process.
    own: Option<UpdateLimits>,
    silence: Duration,
}

impl Assembly {
    pub(super) fn update_limit_poller(
        &self,
        store: &Store,
        target: &Arc<UpdateLimiter>,
        has_api: bool,
    ) -> UpdateLimitPoller {
        UpdateLimitPoller {
            store: store.clone(),
            target: Arc::clone(target),
            own: has_api.then(|| self.config.api.update_limits()),
            silence: self.config.heartbeat_interval.saturating_mul(MAX_MISSED_HEARTBEATS),
        }
    }
}

impl UpdateLimitPoller {
    pub(super) async fn poll(&self) -> Result<(), StoreError> {
        let apis = self.store.read(|tx| Box::pin(statuses::of_service(tx, Api::NAME))).await?;
        if let Some(limits) = UpdateLimits::in_force(&apis, self.own, self.silence) {
            self.target.set(limits);
        }
        Ok(())
    }
}

impl Reconcile for UpdateLimitPoller {
    const NAME: &'static str = "update_brakes";

    async fn pass(&self, _: &Cx) -> Result<(), Fault> {
        self.poll().await.map_err(|error| Fault::unavailable("database", error.to_string()))
    }
}
