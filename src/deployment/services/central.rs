//! Start-up of the central service.

use std::sync::Arc;

use super::Assembly;
use crate::actors::central::api::Central;
use crate::actors::central::{self, CentralService, Inquiring};
use crate::actors::lifecycle::Tier;
use crate::deployment::StartError;
use crate::store::Store;
use crate::transport::{Service, TransportExt};

impl Assembly {
    pub(super) async fn central(&self, store: &Store) -> Result<(), StartError> {
        let service = CentralService::new(
            store.clone(),
            self.edges.clock,
            self.referee.clone(),
            self.config.central.clone(),
            self.transport.service_ref(),
        )
        .notifying(&self.config.notifications, &self.config.node.host);
        let service = Arc::new(Inquiring::from(service));
        self.mount(Tier::Central, Central::endpoint(), service, central::api::routes()).await
    }
}
