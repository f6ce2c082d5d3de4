//! Start-up of the mdns service: loads the published zones, then listens.

use std::sync::Arc;

use tokio::time::Instant;

use super::Assembly;
use crate::actors::lifecycle::Tier;
use crate::actors::mdns::api::Mdns;
use crate::actors::mdns::{self, MdnsService};
use crate::actors::reconcile::{Cadence, Reconciler};
use crate::deployment::StartError;
use crate::deployment::startup_retry::retry_with_backoff;
use crate::health::Condition;
use crate::store::Store;
use crate::transport::{Service, TransportExt};

impl Assembly {
    pub(super) async fn mdns(&self, store: &Store, condition: &Condition) -> Result<(), StartError> {
        let service = Arc::new(MdnsService::new(
            store.clone(),
            self.edges.clock,
            self.config.mdns.clone(),
            Some(self.transport.service_ref()),
        ));
        let zones = retry_with_backoff(condition, || async { Ok(service.load().await?) }).await?;
        tracing::info!(zones, "published zones loaded");
        self.state.lock().responder = Some(Arc::clone(service.responder()));
        if !self.config.mdns.listen.is_empty() {
            let server = service.listen().await?;
            self.state.lock().dns_addresses = server.addresses().to_vec();
            let grace = self.config.node.graceful_shutdown_timeout;
            self.on_shutdown(Tier::Mdns, "dns listeners", async move {
                server.drain(Instant::now() + grace).await;
            });
        }
        let follower = Arc::clone(service.follower());
        self.mount(Tier::Mdns, Mdns::endpoint(), service, mdns::api::routes()).await?;
        let cadence = Cadence::every(self.config.mdns.follow_interval);
        let following = Reconciler::start(follower, cadence, &self.draining, self.runtime());
        self.state.lock().lifecycle.reconcile(Tier::Mdns, following);
        Ok(())
    }
}
