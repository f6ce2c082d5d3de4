//! Heartbeats and liveness leases of the service instances in this process.

use std::sync::atomic::Ordering;
use std::time::Duration;

use coordinator::{Member, MemberId};
use tokio_util::sync::CancellationToken;

use super::Assembly;
use crate::actors::heartbeat::Heartbeat;
use crate::actors::lifecycle::Tier;
use crate::actors::producer::SERVICES;
use crate::config::CoordinatorKind;
use crate::transport::{Cx, Endpoint, TransportExt};

const SHUTDOWN_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

const LEASE_RETRY_DELAY: Duration = Duration::from_millis(500);

impl Assembly {
    pub(super) fn heartbeat(&self, at: Endpoint) -> Heartbeat {
        let host = self.config.node.host.clone();
        let heartbeat = Heartbeat::new(self.transport.service_ref(), at.service, host, at.instance);
        match &self.state.lock().central {
            Some(central) => heartbeat.reaching(central.clone()),
            None => heartbeat,
        }
    }

    /// Sends heartbeats to central, and reports the instance as stopped at shutdown.
    pub(super) fn start_heartbeat(&self, heartbeat: Heartbeat) {
        if self.config.coordinator.kind == CoordinatorKind::Raft {
            self.hold_lease(&heartbeat);
        }
        let sender = heartbeat.start(self.config.heartbeat_interval, &self.draining, self.runtime());
        self.on_shutdown(Tier::Hearts, "shutdown report", async move {
            if let Err(fault) = heartbeat.stopped(&Cx::system(SHUTDOWN_REPORT_TIMEOUT)).await {
                tracing::debug!(%fault, "failed to report shutdown to central");
            }
        });
        self.state.lock().lifecycle.reconcile(Tier::Hearts, sender);
    }

    /// Holds a membership in the services group for the instance, so that a crash is detected when its lease expires.
    fn hold_lease(&self, heartbeat: &Heartbeat) {
        let (leased, (service, instance)) = (heartbeat.leased(), heartbeat.instance());
        let name = MemberId::new(format!("{service}:{instance}"));
        let name = name.unwrap_or_else(|_| MemberId::literal("service"));
        let me = Member::new(name, self.config.node.host.clone()).with_ttl(self.config.coordinator.lease_ttl);
        let stop = CancellationToken::new();
        let (stopped, coordinator) = (stop.clone(), self.coordinator.clone());
        let task = self.runtime().spawn(async move {
            let hold = async {
                loop {
                    // The coordinator is opened during service start-up and may not exist yet.
                    if let Some(coordinator) = coordinator.get()
                        && let Ok(membership) = coordinator.join(&SERVICES, me.clone()).await
                    {
                        leased.store(true, Ordering::Relaxed);
                        let lost = membership.lost().await;
                        leased.store(false, Ordering::Relaxed);
                        tracing::info!(service, %lost, "service lease lost; reacquiring");
                    }
                    tokio::time::sleep(LEASE_RETRY_DELAY).await;
                }
            };
            tokio::select! {
                biased;
                () = hold => {}
                () = stopped.cancelled() => {}
            }
        });
        self.state.lock().lifecycle.task(Tier::Hearts, "lease", stop, task);
    }
}
