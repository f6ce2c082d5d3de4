//! Start-up of the worker service.

use std::sync::Arc;

use ordain_config::Settings;

use super::Assembly;
use crate::actors::lifecycle::Tier;
use crate::actors::worker::api::Worker;
use crate::actors::worker::{self, MasterAccess, WorkerDependencies, WorkerService};
use crate::deployment::StartError;
use crate::transport::{Fault, Service, TransportExt};

impl Assembly {
    pub(super) async fn worker(&self) -> Result<(), StartError> {
        let at = Worker::endpoint();
        let dependencies = WorkerDependencies {
            instance: at.instance,
            clock: self.dependencies.clock,
            exchange: Arc::clone(&self.dependencies.exchange),
            transfers: Arc::clone(&self.dependencies.transfers),
            backends: self.dependencies.backends.clone(),
            work: self.transport.service_ref(),
            central: self.transport.service_ref(),
            mdns: self.transport.service_ref(),
            workers: self.transport.service_ref(),
            telemetry: self.telemetry.clone(),
            publishing: self
                .controls
                .as_ref()
                .map(|controls| controls.publishing.clone())
                .unwrap_or_default(),
        };
        let service = WorkerService::from_settings(&self.config, dependencies);
        let service = Arc::new(service.map_err(|error| invalid_ca_file(&error))?);
        self.watch_task(service.probe_servers(self.config.heartbeat_interval));
        self.watch_outside_servers(Arc::clone(&service));
        let observed = Arc::clone(&service);
        self.telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        // Registered before the mount, so that propagation continues until the worker stops receiving messages.
        let stopped = Arc::clone(&service);
        self.on_shutdown(Tier::Worker, "worker propagations", async move { stopped.stop().await });
        self.mount(Tier::Worker, at, service, worker::api::all_routes).await
    }
}

/// Checks the CA file of `[worker.xfr]` without starting a worker.
pub(super) fn check_ca_file(settings: &Settings) -> Result<(), StartError> {
    MasterAccess::new(settings).map(drop).map_err(|error| invalid_ca_file(&error))
}

fn invalid_ca_file(error: &std::io::Error) -> StartError {
    StartError::Service { service: Worker::NAME, fault: Fault::invalid("certificate", error.to_string()) }
}
