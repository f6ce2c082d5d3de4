//! Start-up of the central service.

use std::sync::Arc;

use super::Assembly;
use crate::actors::central::api::Central;
use crate::actors::central::{self, CentralService, Inquiring, ZoneWork};
use crate::actors::lifecycle::Tier;
use crate::deployment::StartError;
use crate::store::Store;
use crate::transport::{Service, TransportExt};

impl Assembly {
    pub(super) async fn central(&self, store: &Store) -> Result<(), StartError> {
        let (at, host) = (Central::endpoint(), &self.config.node.host);
        let work = ZoneWork::new(store.clone(), self.edges.clock).notifying(&self.config.notifications, host);
        let service = CentralService::new(
            store.clone(),
            self.edges.clock,
            self.referee.clone(),
            self.config.central.clone(),
            self.transport.service_ref(),
        )
        .notifying(&self.config.notifications, host)
        .with_work(work.mounted_as(at.instance));
        let service = Arc::new(Inquiring::from(service));
        self.mount(Tier::Central, at, service, central::api::routes().and(central::api::work::routes())).await
    }
}
