//! Start-up of the worker service.

use std::sync::Arc;

use super::Assembly;
use crate::actors::lifecycle::Tier;
use crate::actors::worker::api::Worker;
use crate::actors::worker::{self, WorkerParts, WorkerService};
use crate::deployment::StartError;
use crate::store::Store;
use crate::transport::{Service, TransportExt};

impl Assembly {
    pub(super) async fn worker(&self, store: &Store) -> Result<(), StartError> {
        let at = Worker::endpoint();
        let service = Arc::new(WorkerService::new(WorkerParts {
            instance: at.instance,
            store: store.clone(),
            clock: self.edges.clock,
            config: self.config.worker.clone(),
            recovery: self.config.producer.recovery,
            exchange: Arc::clone(&self.edges.exchange),
            transfers: Arc::clone(&self.edges.transfers),
            notifications: (self.config.notifications.clone(), self.config.node.host.clone()),
            backends: self.edges.backends.clone(),
            central: self.transport.service_ref(),
            mdns: self.transport.service_ref(),
            workers: self.transport.service_ref(),
        }));
        // Registered before the mount, so that propagation continues until the worker stops receiving messages.
        let stopped = Arc::clone(&service);
        self.on_shutdown(Tier::Worker, "worker propagations", async move { stopped.stop().await });
        self.mount(Tier::Worker, at, service, worker::api::routes()).await
    }
}
