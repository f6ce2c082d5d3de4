//! Registers a process's instances with the transport, and takes them off it while the process holds back.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::service::guards::fitness::{Activity, Permissions};
use tokio::time::{Instant, timeout};

use super::Assembly;
use crate::actors::central::api::Central;
use crate::actors::lifecycle::Tier;
use crate::deployment::StartError;
use crate::transport::{Endpoint, Host, HostConfig, Inbox, QueueLimits, Routes, Service as _};

/// The time for the requests of an instance that begins to hold back.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// An instance, with what it takes to mount it again.
#[derive(Clone)]
pub(super) struct Mount {
    tier: Tier,
    at: Endpoint,
    start: Arc<dyn Fn() -> Inbox + Send + Sync>,
}

impl fmt::Debug for Mount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mount").field("at", &self.at).finish_non_exhaustive()
    }
}

impl Assembly {
    /// Serves an instance and starts its heartbeat.
    pub(super) async fn mount<H: Send + Sync + 'static>(
        &self,
        tier: Tier,
        at: Endpoint,
        state: Arc<H>,
        routes: fn() -> Routes<H>,
    ) -> Result<(), StartError> {
        self.serve(tier, at, state, routes).await?;
        self.start_heartbeat(self.heartbeat(at));
        Ok(())
    }

    /// Registers an instance with the transport.
    pub(super) async fn serve<H: Send + Sync + 'static>(
        &self,
        tier: Tier,
        at: Endpoint,
        state: Arc<H>,
        routes: fn() -> Routes<H>,
    ) -> Result<(), StartError> {
        let transport = &self.config.transport;
        let queue = QueueLimits { capacity: transport.queue_capacity, patience: transport.queue_timeout };
        let (permits, executor, telemetry) =
            (transport.permits, self.executor.clone(), self.telemetry.clone());
        let start = move || {
            let config = HostConfig { permits, queue, ..HostConfig::default() };
            Host::start_observed(Arc::clone(&state), routes(), config, &executor, &telemetry)
        };
        let mount = Mount { tier, at, start: Arc::new(start) };
        self.register(&mount).await?;
        self.state.lock().mounts.push(mount);
        Ok(())
    }

    async fn register(&self, Mount { tier, at, start }: &Mount) -> Result<(), StartError> {
        let serving = self.transport.serve(*at, start()).await;
        let serving = serving.map_err(|fault| StartError::Service { service: at.service, fault })?;
        tracing::info!(service = at.service, instance = %at.instance, "mounted");
        self.state.lock().lifecycle.serve(*tier, at.service, serving);
        Ok(())
    }

    /// Keeps the broker from handing requests to an instance that must not take them. Without a broker, only this
    /// process can send it any, which the gate prevents.
    pub(super) fn follow_permissions_with_mounts(self: &Arc<Self>) {
        if self.peers.is_none() {
            return;
        }
        // A weak reference, so that a dropped deployment stops.
        let assembly = Arc::downgrade(self);
        let mut changes = self.fitness.permissions();
        self.spawn_until(self.draining.child_token(), Tier::Hearts, "mounts", async move {
            while let Some(assembly) = assembly.upgrade() {
                let permissions = *changes.borrow_and_update();
                let is_settled = assembly.update_mounts(permissions).await;
                drop(assembly);
                // While the process is unfit, a service that is still starting may mount its instance.
                if !is_settled || permissions != Permissions::default() {
                    drop(timeout(RETRY_DELAY, changes.changed()).await);
                } else if changes.changed().await.is_err() {
                    return;
                }
            }
        });
    }

    /// Unmounts the instances that hold back, and mounts the others again. Returns false if that has failed for one.
    async fn update_mounts(&self, permissions: Permissions) -> bool {
        let mounts = self.state.lock().mounts.clone();
        let mut is_settled = true;
        for mount in mounts {
            let name = mount.at.service;
            let may_serve = permissions.allows(Activity::Messages)
                && (name != Central::NAME || permissions.allows(Activity::Writes));
            if !may_serve {
                let serving = self.state.lock().lifecycle.take_serving(name);
                if let Some(serving) = serving {
                    serving.drain(Instant::now() + DRAIN_TIMEOUT).await;
                }
            } else if !self.state.lock().lifecycle.is_serving(name)
                && let Err(error) = self.register(&mount).await
            {
                tracing::warn!(%error, "failed to resume a service");
                is_settled = false;
            }
        }
        is_settled
    }
}
