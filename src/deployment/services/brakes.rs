//! Gives mdns the maintenance mode and the rate limit that the APIs report in their heartbeats.
//!
//! Invariant: the brakes stay as they are while the database fails or lists no API.

use std::sync::Arc;
use std::time::Duration;

use super::Assembly;
use crate::actors::api::api::Api;
use crate::actors::mdns::UpdateBrakes;
use crate::actors::reconcile::Reconcile;
use crate::domain::service::brakes::Brakes;
use crate::store::repo::admin::statuses;
use crate::store::{Store, StoreError};
use crate::transport::{Cx, Fault, Service as _};

/// An API that is this many heartbeats behind the others no longer counts.
const MAX_MISSED_HEARTBEATS: u32 = 3;

#[derive(Debug)]
pub(super) struct BrakePoller {
    store: Store,
    target: Arc<UpdateBrakes>,
    /// The brakes of an API in this process.
    own: Option<Brakes>,
    silence: Duration,
}

impl Assembly {
    pub(super) fn brake_poller(
        &self,
        store: &Store,
        target: &Arc<UpdateBrakes>,
        has_api: bool,
    ) -> BrakePoller {
        BrakePoller {
            store: store.clone(),
            target: Arc::clone(target),
            own: has_api.then(|| self.config.api.brakes()),
            silence: self.config.heartbeat_interval.saturating_mul(MAX_MISSED_HEARTBEATS),
        }
    }
}

impl BrakePoller {
    pub(super) async fn poll(&self) -> Result<(), StoreError> {
        let apis = self.store.read(|tx| Box::pin(statuses::of_service(tx, Api::NAME))).await?;
        if let Some(brakes) = Brakes::in_force(&apis, self.own, self.silence) {
            self.target.set(brakes);
        }
        Ok(())
    }
}

impl Reconcile for BrakePoller {
    const NAME: &'static str = "update_brakes";

    async fn pass(&self, _: &Cx) -> Result<(), Fault> {
        self.poll().await.map_err(|error| Fault::unavailable("database", error.to_string()))
    }
}
