//! A process's periodic checks of the pools' servers and of secondary zones. Its heartbeats carry the results.
//!
//! The first round runs five minutes after the start. A failed check is repeated every minute, and reported from
//! its second failure. The worker's checks pause while a name server of the pool fails.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ordain_domain::service::problems::alarm::GRACE_HEARTBEATS;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::setup::on_host;
use ordain_domain::time::Timestamp;
use ordain_store::Store;
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::{Assembly, secondary_signatures};
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::actors::worker::WorkerService;
use crate::deployment::ServiceName;
use crate::deployment::doctor::periodic;

/// Spares a process that restarts often, or lives for one test, the requests to other servers.
const FIRST_CHECK: Duration = Duration::from_secs(300);
/// A problem is reported once a second check has found one too, and ends soon after its cause.
const RECHECK: Duration = Duration::from_secs(60);
const HEARTBEATS_PER_OUTSIDE_CHECK: u32 = 2;

impl Assembly {
    /// Repeats those of the checks of `ordain doctor` that show whether the pools' servers can take a change. A
    /// process with a central also checks the signatures of secondary zones.
    pub(super) fn watch_pools(&self, services: Vec<ServiceName>, store: Arc<OnceLock<Store>>) {
        let interval = self.config.pool_check_interval;
        // The checks use the real network, whatever a test has put in its place.
        let is_real = self.dependencies.transfers.uses_system_resolver() && self.controls.is_none();
        let is_concerned =
            [ServiceName::Central, ServiceName::Mdns, ServiceName::Worker].map(|one| services.contains(&one));
        if interval.is_zero() || !is_real || !is_concerned.contains(&true) {
            return;
        }
        let shared = Arc::new((self.config.clone(), services, store, Arc::clone(&self.transport)));
        let state = (shared, Arc::clone(&self.setup), false, None::<Finding>, None::<Timestamp>);
        let cadence = Cadence::exact(interval.min(FIRST_CHECK));
        let clock = self.dependencies.clock;
        let task = Periodic::new(
            "pool check",
            cadence,
            state,
            move |(shared, setup, has_found, signatures, read_at), _| {
                Box::pin(async move {
                    let host = shared.0.node.host.clone();
                    let store = shared.2.get().cloned();
                    let shared = Arc::clone(shared);
                    let cancelled = CancellationToken::new();
                    let _cancels = cancelled.clone().drop_guard();
                    // The checks borrow from each other in a way that keeps their future from being `Send`.
                    let checked = spawn_blocking(move || {
                        let (settings, services, store, transport) = &*shared;
                        let checks = periodic::findings(
                            settings,
                            services,
                            store.get().cloned(),
                            Arc::clone(transport),
                        );
                        Handle::current().block_on(cancelled.run_until_cancelled(checks))
                    });
                    let Ok(Some(Some(mut found))) = checked.await else { return Ok(Next::AtTick) };
                    if !std::mem::replace(has_found, !found.is_empty()) {
                        found.clear();
                    }
                    // Signatures do not count for `has_found`, so that no tenant can have the servers checked more often. Nor
                    // are they read again in a recheck of the servers.
                    if let Some(store) =
                        store.filter(|_| read_at.is_none_or(|at| clock.now().since(at) >= interval))
                    {
                        match secondary_signatures::finding(&store, clock.now()).await {
                            Ok(finding) => *signatures = finding,
                            Err(error) => {
                                tracing::warn!(%error, "failed to read the signatures of secondary zones");
                            }
                        }
                        *read_at = Some(clock.now());
                    }
                    found.extend(signatures.clone());
                    setup.lock().pool_findings = seen_from(&host, found);
                    Ok(Next::After(if *has_found { interval.min(RECHECK) } else { interval }))
                })
            },
        );
        self.repeat_until_drain(task.delayed());
    }

    /// Watches the servers in the pools' `also_notifies`.
    pub(super) fn watch_outside_servers(&self, worker: Arc<WorkerService>) {
        let heartbeat = self.config.heartbeat_interval;
        let cadence = Cadence::exact(
            heartbeat.saturating_mul(HEARTBEATS_PER_OUTSIDE_CHECK).max(Duration::from_secs(1)),
        );
        let grace = heartbeat.saturating_mul(GRACE_HEARTBEATS);
        let state = (worker, Arc::clone(&self.setup), self.config.node.host.clone());
        let task = Periodic::new("outside secondaries", cadence, state, move |(worker, setup, host), _| {
            Box::pin(async move {
                let found = worker.check_outside_servers(grace).await?;
                setup.lock().outside_findings = seen_from(host, found);
                Ok(Next::AtTick)
            })
        });
        self.repeat_until_drain(task);
    }
}

/// Names the host in each finding but not in its subject, so that a problem that all hosts see is listed once.
fn seen_from(host: &str, found: Vec<Finding>) -> Vec<Finding> {
    found.into_iter().map(|one| Finding { subject: one.subject.clone(), ..on_host(one, host) }).collect()
}
