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

/// How long saying goodbye may take.
const GOODBYE: Duration = Duration::from_secs(2);

/// The pause before a lease is asked for again.
const LEASE_PAUSE: Duration = Duration::from_millis(500);

impl Assembly {
    pub(super) fn heart(&self, at: Endpoint) -> Heartbeat {
        let host = self.config.node.host.clone();
        let heart = Heartbeat::new(self.transport.service_ref(), at.service, host, at.instance);
        match &self.state.lock().central {
            Some(central) => heart.reaching(central.clone()),
            None => heart,
        }
    }

    /// Lets an instance tell central that it is there, and at the end that it goes.
    pub(super) fn beat(&self, heart: Heartbeat) {
        if self.config.coordinator.kind == CoordinatorKind::Raft {
            self.hold_lease(&heart);
        }
        let beating = heart.start(self.config.heartbeat_interval, &self.draining, self.runtime());
        self.at_the_end(Tier::Hearts, "goodbye", async move {
            if let Err(fault) = heart.stopped(&Cx::system(GOODBYE)).await {
                tracing::debug!(%fault, "nobody took the goodbye");
            }
        });
        self.state.lock().lifecycle.reconcile(Tier::Hearts, beating);
    }

    /// Keeps a seat among the services for an instance, so that its end is noticed as soon as its lease is over.
    fn hold_lease(&self, heart: &Heartbeat) {
        let (leased, (service, instance)) = (heart.leased(), heart.instance());
        let name = MemberId::new(format!("{service}:{instance}"));
        let name = name.unwrap_or_else(|_| MemberId::literal("service"));
        let me = Member::new(name, self.config.node.host.clone()).with_ttl(self.config.coordinator.lease_ttl);
        let stop = CancellationToken::new();
        let (stopped, coordinator) = (stop.clone(), self.coordinator.clone());
        let task = self.runtime().spawn(async move {
            let keep = async {
                loop {
                    // Opened by whoever starts a service; until then there is nothing to hold.
                    if let Some(coordinator) = coordinator.get()
                        && let Ok(seat) = coordinator.join(&SERVICES, me.clone()).await
                    {
                        leased.store(true, Ordering::Relaxed);
                        let lost = seat.lost().await;
                        leased.store(false, Ordering::Relaxed);
                        tracing::info!(service, %lost, "the lease of a service is lost and will be taken anew");
                    }
                    tokio::time::sleep(LEASE_PAUSE).await;
                }
            };
            tokio::select! {
                biased;
                () = keep => {}
                () = stopped.cancelled() => {}
            }
        });
        self.state.lock().lifecycle.task(Tier::Hearts, "lease", stop, task);
    }
}
