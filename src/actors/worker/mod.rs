//! The worker service: propagates zones to their pool's name servers and verifies that they arrive.
//!
//! A wake-up only names a zone. The worker has no database, so it asks central what the zone needs.
//!
//! Invariants:
//! - Each zone has at most one task.
//! - A zone that waits for its name servers holds no thread and no transaction.
//! - Recovery resumes any work that is interrupted.

mod aliases;
#[doc(hidden)]
pub mod api;
mod audit;
pub mod backends;
mod central_client;
mod context;
mod dnssec;
mod parent;
mod propagate;
mod publish;
mod recover;
mod reports;
mod restore_reports;
mod secondary;
mod task_registry;
mod zone_task;

use std::io;
use std::sync::Arc;

use ordain_config::Settings;
use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use ordain_runtime::telemetry::metrics::Samples;
use ordain_runtime::telemetry::traces::{Span, SpanKind};
use ordain_runtime::telemetry::{REQUEST_LOG, Telemetry};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument as _;

use self::api::lists::WakeZones;
use self::api::{PublishZone, Worker};
use self::backends::Backends;
use self::backends::pool_cache::PoolCache;
use self::central_client::CentralClient;
use self::context::WorkerContext;
use self::propagate::context::PropagationContext;
use self::propagate::master_health::MasterHealth;
use self::propagate::outside_notify::AcceptedKeys;
use self::propagate::tsig::SignerCache;
use self::publish::queue::PublishQueue;
pub(crate) use self::publish::switch::PublishingSwitch;
use self::publish::throttle::Throttle;
pub(crate) use self::secondary::MasterAccess;
use self::secondary::Secondaries;
use self::task_registry::{TaskGuard, TaskRegistry, WakeResult};
use self::zone_task::ZoneTask;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
use crate::dns::client::{Exchange, Transfers};
use crate::transport::{Cx, Fault, Handle, RetryPolicy, Service as _, ServiceRef};

/// Zone tasks per propagation permit. Tasks without a permit publish, then wait.
const TASKS_PER_PERMIT: usize = 16;

/// What a worker needs besides its settings.
#[derive(Debug)]
pub struct WorkerDependencies {
    pub(crate) instance: InstanceId,
    pub(crate) clock: Clock,
    pub(crate) exchange: Arc<dyn Exchange>,
    pub(crate) transfers: Arc<dyn Transfers>,
    pub(crate) backends: Backends,
    /// Handles the messages of [`work`](crate::actors::central::api::work).
    pub(crate) work: ServiceRef<Central>,
    /// Receives propagation reports.
    pub(crate) central: ServiceRef<Central>,
    pub(crate) mdns: ServiceRef<Mdns>,
    pub(crate) workers: ServiceRef<Worker>,
    pub(crate) telemetry: Telemetry,
    pub(crate) publishing: PublishingSwitch,
}

/// One instance of the worker service.
#[derive(Debug)]
#[doc(hidden)]
pub struct WorkerService {
    core: Arc<WorkerContext>,
}

impl WorkerService {
    /// Creates an idle worker. Fails if `worker.xfr.tls_ca_file` is unusable.
    pub(crate) fn from_settings(settings: &Settings, dependencies: WorkerDependencies) -> io::Result<Self> {
        let config = &settings.worker;
        let master_access = MasterAccess::new(settings)?;
        let limit = config.max_propagations.clamp(1, Semaphore::MAX_PERMITS);
        let throttle = Throttle::new(config.batch_window_max);
        let secondaries = Secondaries::new(dependencies.transfers, master_access, config.xfr.max_running);
        let central = CentralClient::new(dependencies.work);
        let ctx = Arc::new(PropagationContext {
            exchange: dependencies.exchange,
            signers: SignerCache::new(central.clone(), dependencies.clock),
            central,
            masters: MasterHealth::default(),
            accepted_keys: AcceptedKeys::default(),
            config: config.clone(),
            threshold_wait: settings.worker.threshold_wait,
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
        });
        let core = WorkerContext {
            instance: dependencies.instance,
            ctx,
            recovery: settings.producer.recovery,
            pool_cache: PoolCache::new(dependencies.backends),
            throttle,
            publish_queue: PublishQueue::default(),
            registry: TaskRegistry::new(limit.saturating_mul(TASKS_PER_PERMIT)),
            permits: FairLimit::new(Limits { running_per_key: limit, ..Limits::NONE }),
            secondaries,
            listings: audit::Listings::default(),
            outside: audit::OutsideWatch::default(),
            aliases: aliases::AliasLookups::default(),
            reports: reports::Reports::default(),
            central: dependencies.central,
            mdns: dependencies.mdns,
            workers: dependencies.workers.retrying(RetryPolicy::NEVER),
            telemetry: dependencies.telemetry,
            publishing: dependencies.publishing,
        };
        Ok(Self { core: Arc::new(core) })
    }

    /// Cancels all zone tasks and waits for them to exit. Recovery resumes their work.
    pub async fn stop(&self) {
        self.core.ctx.stop.cancel();
        self.core.ctx.tasks.close();
        self.core.ctx.tasks.wait().await;
    }

    pub(crate) fn collect(&self, samples: &mut Samples) {
        for (work, registry) in
            [("propagation", &self.core.registry), ("refresh", &self.core.secondaries.registry)]
        {
            let ((tasks, queued), of) = (registry.load(), [("work", work)]);
            samples
                .gauge("ordain_worker_tasks", "Zones that the worker is processing.")
                .with(&of, tasks as u64);
            samples
                .gauge("ordain_worker_queued_zones", "Zones that wait for a task.")
                .with(&of, queued as u64);
        }
    }

    fn schedule_zone(&self, zone: ZoneId) -> Result<(), Fault> {
        schedule_zone(&self.core, zone)
    }
}

/// Starts, wakes or queues the task for `zone`.
fn schedule_zone(core: &Arc<WorkerContext>, zone: ZoneId) -> Result<(), Fault> {
    schedule_traced(core, zone, None)
}

fn schedule_traced(core: &Arc<WorkerContext>, zone: ZoneId, span: Option<Span>) -> Result<(), Fault> {
    match core.registry.wake_traced(zone, span) {
        WakeResult::Started(guard) => {
            core.ctx.tasks.spawn_boxed(run_zone_tasks(Arc::clone(core), guard));
            Ok(())
        }
        WakeResult::Notified | WakeResult::Queued => Ok(()),
        WakeResult::Full => Err(Fault::overloaded(Worker::NAME)),
    }
}

/// Processes one zone, then queued zones while the registry has capacity.
async fn run_zone_tasks(core: Arc<WorkerContext>, guard: TaskGuard) {
    let mut next = Some(guard);
    while let Some(guard) = next {
        let span = tracing::info_span!("zone_task", zone_id = %guard.zone());
        ZoneTask::new(Arc::clone(&core), guard).run().instrument(span).await;
        next = if core.ctx.stop.is_cancelled() { None } else { core.registry.next() };
    }
}

impl Drop for WorkerService {
    fn drop(&mut self) {
        self.core.ctx.stop.cancel();
    }
}

impl Handle<PublishZone> for WorkerService {
    async fn handle(&self, cx: &Cx, message: PublishZone) -> Result<(), Fault> {
        let mut span = self.core.telemetry.tracer.child(cx.trace.sampled(), SpanKind::Internal);
        if let Some(span) = &mut span {
            span.name("propagate zone").set("ordain.zone_id", message.zone.to_string());
        }
        tracing::info!(target: REQUEST_LOG, request_id = %cx.request, zone_id = %message.zone, "change received");
        schedule_traced(&self.core, message.zone, span)
    }
}

impl Handle<WakeZones> for WorkerService {
    async fn handle(&self, _cx: &Cx, WakeZones(zones): WakeZones) -> Result<(), Fault> {
        for zone in zones {
            tracing::info!(target: REQUEST_LOG, zone_id = %zone, "change received");
            // If the worker is full, recovery publishes the zone.
            drop(self.schedule_zone(zone));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
