//! Start-up of the worker service.

use std::sync::Arc;

use super::Assembly;
use crate::actors::central::ZoneWork;
use crate::actors::lifecycle::Tier;
use crate::actors::worker::api::Worker;
use crate::actors::worker::{self, MasterAccess, WorkerParts, WorkerService, WorkerSetup};
use crate::config::Settings;
use crate::deployment::StartError;
use crate::telemetry::Telemetry;
use crate::transport::{Fault, Service, TransportExt};

impl Assembly {
    pub(super) async fn worker(&self) -> Result<(), StartError> {
        let at = Worker::endpoint();
        let service = Arc::new(WorkerService::with_setup(WorkerSetup {
            instance: at.instance,
            clock: self.dependencies.clock,
            config: self.config.worker.clone(),
            recovery: self.config.producer.recovery,
            exchange: Arc::clone(&self.dependencies.exchange),
            transfers: Arc::clone(&self.dependencies.transfers),
            master_access: master_access(&self.config)?,
            work: self.transport.service_ref(),
            backends: self.dependencies.backends.clone(),
            central: self.transport.service_ref(),
            mdns: self.transport.service_ref(),
            workers: self.transport.service_ref(),
            telemetry: self.telemetry.clone(),
        }));
        service.probe_servers(self.config.heartbeat_interval);
        let observed = Arc::clone(&service);
        self.telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        // Registered before the mount, so that propagation continues until the worker stops receiving messages.
        let stopped = Arc::clone(&service);
        self.on_shutdown(Tier::Worker, "worker propagations", async move { stopped.stop().await });
        self.mount(Tier::Worker, at, service, worker::api::all_routes).await
    }
}

pub(super) fn master_access(settings: &Settings) -> Result<MasterAccess, StartError> {
    MasterAccess::new(&settings.masters).map_err(|error| StartError::Service {
        service: Worker::NAME,
        fault: Fault::invalid("certificate", error.to_string()),
    })
}

impl WorkerService {
    /// Creates an idle worker that runs central's handlers for workers itself, on `parts.store`.
    #[must_use]
    pub fn new(parts: WorkerParts) -> Self {
        let (notifications, host) = &parts.notifications;
        Self::with_setup(WorkerSetup {
            instance: parts.instance,
            clock: parts.clock,
            config: parts.config,
            recovery: parts.recovery,
            exchange: parts.exchange,
            transfers: parts.transfers,
            master_access: MasterAccess::default(),
            backends: parts.backends,
            work: ZoneWork::new(parts.store, parts.clock).notifying(notifications, host).into_service(),
            central: parts.central,
            mdns: parts.mdns,
            workers: parts.workers,
            telemetry: Telemetry::default(),
        })
    }
}
