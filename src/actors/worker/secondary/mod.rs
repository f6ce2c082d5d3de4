//! Refreshes secondary zones from their masters.
//!
//! ```text
//!   create, new masters, tasks/xfr ──► central ──┐
//!   SOA timers ──► producer finds due zones ─────┤
//!   NOTIFY ──► mdns ─────────────────────────────┴─► task ─► SOA query ─► IXFR or AXFR ─► central ─► push
//! ```
//!
//! A refresh falls back from IXFR to AXFR if the master refuses IXFR, or if the response is invalid or has more than
//! 2 MiB of changes. It also does if the changes delete a record that the stored zone lacks, if the zone was changed
//! through the API since its last transfer, or if the result would exceed `max_records` or `max_size`. A forced
//! transfer is made twice if the zone falls due as it starts.
//!
//! Invariants:
//! - A zone has at most one refresh task per worker. A request during a refresh causes another refresh afterwards.
//! - During a refresh the due time is kept slightly ahead, so another worker takes over if this one dies.
//! - Whether a transfer is newer is decided in the transaction that stores it.
//! - One project's slow masters cannot use up the capacity for other projects.

mod attempt;
mod masters;
mod receive;
mod retransfer;
mod upload;

use std::collections::HashMap;
use std::sync::Arc;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tracing::Instrument as _;

pub(crate) use self::masters::MasterAccess;
use super::WorkerService;
use super::api::{Recovered, RefreshShards, RefreshZone, Worker};
use super::context::WorkerContext;
use super::task_registry::{TaskGuard, TaskRegistry, WakeResult};
use crate::actors::central::api::work::{ClaimRefreshes, Found, Lookup};
use crate::dns::client::Transfers;
use crate::transport::{Cx, Fault, Handle, Service as _};

/// Refresh tasks per concurrently running refresh.
const TASKS_PER_PERMIT: usize = 512;

#[derive(Debug)]
pub(super) struct Secondaries {
    transfers: Arc<dyn Transfers>,
    pub(super) access: MasterAccess,
    pub(super) registry: Arc<TaskRegistry>,
    /// A project gets a quarter of the refresh tasks, and of the refreshes that run.
    by_project: FairLimit,
    /// The master that sent each zone's latest NOTIFY.
    hints: Mutex<HashMap<ZoneId, HostPort>>,
    max_hints: usize,
}

impl Secondaries {
    pub(super) fn new(transfers: Arc<dyn Transfers>, access: MasterAccess, max_running: usize) -> Self {
        let max_running = max_running.max(1);
        let max_tasks = max_running.saturating_mul(TASKS_PER_PERMIT);
        Self {
            transfers,
            access,
            registry: TaskRegistry::new(max_tasks),
            by_project: FairLimit::new(Limits {
                admitted_per_key: max_tasks / 4,
                running_per_key: max_running / 4,
                running: max_running,
            }),
            hints: Mutex::default(),
            max_hints: max_tasks.saturating_mul(2),
        }
    }

    fn hint(&self, zone: ZoneId, from: HostPort) {
        let mut hints = self.hints.lock();
        if hints.len() < self.max_hints || hints.contains_key(&zone) {
            hints.insert(zone, from);
        }
    }
}

impl Handle<RefreshZone> for WorkerService {
    async fn handle(&self, _cx: &Cx, message: RefreshZone) -> Result<(), Fault> {
        if let Some(from) = message.from {
            self.core.secondaries.hint(message.zone, from);
        }
        self.schedule_refresh(message.zone)
    }
}

impl Handle<RefreshShards> for WorkerService {
    async fn handle(&self, cx: &Cx, message: RefreshShards) -> Result<Recovered, Fault> {
        let RefreshShards { leases, limit, tick } = message;
        let due = self
            .core
            .ctx
            .central
            .service
            .call(&cx.as_system(), ClaimRefreshes { leases, limit, tick })
            .await?;
        // Zones rejected for lack of capacity become due again soon.
        let started = due.into_iter().filter(|zone| self.schedule_refresh(*zone).is_ok()).count();
        Ok(Recovered { zones: u32::try_from(started).unwrap_or(u32::MAX) })
    }
}

impl WorkerService {
    fn schedule_refresh(&self, zone: ZoneId) -> Result<(), Fault> {
        match self.core.secondaries.registry.wake(zone) {
            WakeResult::Started(guard) => {
                self.core.ctx.tasks.spawn_boxed(run_refresh_tasks(Arc::clone(&self.core), guard));
                Ok(())
            }
            WakeResult::Notified | WakeResult::Queued => Ok(()),
            WakeResult::Full => Err(Fault::overloaded(Worker::NAME)),
        }
    }
}

/// Refreshes one zone, then queued zones while the registry has capacity.
async fn run_refresh_tasks(core: Arc<WorkerContext>, guard: TaskGuard) {
    let mut next = Some(guard);
    while let Some(guard) = next {
        let span = tracing::info_span!("refresh", zone_id = %guard.zone());
        let refreshing = refresh_while_woken(&core, guard).instrument(span);
        next = match core.ctx.stop.run_until_cancelled(refreshing).await {
            Some(()) => core.secondaries.registry.next(),
            None => None,
        };
    }
}

async fn refresh_while_woken(core: &Arc<WorkerContext>, guard: TaskGuard) {
    let mut guard = guard;
    loop {
        {
            let zone = guard.zone();
            let project = match core.ctx.central.look_up(Lookup::LiveZone(zone)).await {
                Ok(Found::Zone(_, _, project)) => project,
                _ => None,
            };
            // If the project is at its limit, the zone is retried when it is next due.
            let Ok(ticket) = core.secondaries.by_project.admit(&project) else { return };
            let _permit = ticket.run().await;
            guard.clear_wakeup();
            let hint = core.secondaries.hints.lock().remove(&zone);
            // Boxed to keep the futures of waiting tasks small.
            if let Err(error) = Box::pin(attempt::attempt(core, zone, project.as_ref(), hint)).await {
                tracing::warn!(%error, "failed to refresh secondary zone");
            }
        }
        match guard.end() {
            Some(again) => guard = again,
            None => return,
        }
    }
}
