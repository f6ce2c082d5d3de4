//! The producer service, which runs periodic tasks, sharded across the producers of a deployment.
//!
//! Invariants: tasks are idempotent and any producer can take them over. A producer works only on shards it holds, and
//! stops when its lease may have expired.

mod aliases;
pub mod api;
mod audit;
mod jobs;
mod notifier;
mod ownership;
mod tasks;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use coordinator::{Coordinator, Group, GroupName, Member};
use parking_lot::Mutex;
use tokio::runtime::Handle as Runtime;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use self::api::RunTask;
pub use self::notifier::{AmqpPublisher, LogPublisher, NotificationPublisher, OutboxSettings};
pub(crate) use self::ownership::GROUP as PRODUCERS;
use self::ownership::Ownership;
use crate::actors::central::api::Central;
use crate::actors::reconcile::{Cadence, Nudge, Reconcile, Reconciler};
use crate::actors::worker::api::Worker;
use crate::clock::Clock;
#[doc(hidden)]
pub use crate::compat::names::{AmqpOutlet, Emission, LogOutlet, Outlet};
use crate::config::{ProducerConfig, Settings, TaskName};
use crate::health::Condition;
use crate::telemetry::metrics::Samples;
use crate::transport::{Cx, Fault, Handle, ServiceRef};

/// The coordinator group that every service instance joins, as `service:instance`.
pub const SERVICES: Group = Group::plain(GroupName::literal("services"));
/// Interval between checks for expired leases.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum interval between checks for the end of an `exists` notification period.
const EXISTS_POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Timeout for one pass of a task.
const PASS_BUDGET: Duration = Duration::from_secs(60);

/// One producer instance, with a trigger for each of its tasks.
#[derive(Debug)]
pub struct ProducerService {
    tasks: BTreeMap<&'static str, Nudge>,
    ownership: Ownership,
}

/// The dependencies of the periodic tasks.
#[derive(Debug, Clone)]
pub struct Peers {
    /// Performs the database writes.
    pub central: ServiceRef<Central>,
    /// Propagates zones.
    pub worker: ServiceRef<Worker>,
    /// Health condition for membership in the producer group.
    pub seat: Condition,
    /// Wall clock.
    pub clock: Clock,
    /// Notification publishing; `None` if notifications are disabled.
    pub emission: Option<OutboxSettings>,
}

/// Handles to a started producer.
#[derive(Debug)]
pub struct Running {
    /// The service to mount on a transport.
    pub service: Arc<ProducerService>,
    /// The enabled tasks.
    pub tasks: Vec<Reconciler>,
    /// The group membership task. It ends after `stop`, once the producer has left the group.
    pub seat: JoinHandle<()>,
}

impl ProducerService {
    /// Joins the producer group as `me` and runs the enabled tasks until `stop` is cancelled.
    pub(crate) fn from_settings(
        settings: &Settings,
        coordinator: Arc<dyn Coordinator>,
        me: Member,
        peers: &Peers,
        stop: &CancellationToken,
        runtime: &Runtime,
    ) -> Running {
        let config = &task_config(settings);
        let ownership = Ownership::default();
        let start = |name: &TaskName| -> Option<Reconciler> {
            let ownership = ownership.clone();
            let (central, worker) = (peers.central.clone(), peers.worker.clone());
            Some(match name {
                TaskName::Recovery => {
                    let task = tasks::Recovery { ownership, worker, config: config.recovery };
                    reconciler(task, config.recovery.interval, stop, runtime)
                }
                TaskName::ZonePurge => {
                    let task = tasks::ZonePurge { ownership, central, config: config.zone_purge };
                    reconciler(task, config.zone_purge.interval, stop, runtime)
                }
                TaskName::ServiceStatus => {
                    let task =
                        tasks::ServiceStatusCheck { ownership, central, config: config.service_status };
                    reconciler(task, config.service_status.interval, stop, runtime)
                }
                TaskName::JournalTrim => {
                    let task = tasks::JournalTrim {
                        ownership,
                        central,
                        config: config.journal_trim,
                        has_more: AtomicBool::default(),
                    };
                    reconciler(task, config.journal_trim.interval, stop, runtime)
                }
                TaskName::PeriodicExists => {
                    peers.emission.as_ref()?;
                    let (clock, config) = (peers.clock, config.periodic_exists);
                    let emitted = Mutex::default();
                    let task = tasks::PeriodicExists { ownership, central, clock, config, emitted };
                    // Periods follow the wall clock, and one pass may not cover all zones, so poll more often.
                    reconciler(task, config.interval.min(EXISTS_POLL_INTERVAL), stop, runtime)
                }
                TaskName::InboxTrim => {
                    let task = tasks::InboxTrim { ownership, central, config: config.inbox_trim };
                    reconciler(task, config.inbox_trim.interval, stop, runtime)
                }
                TaskName::ZoneTasks => {
                    let task = jobs::ZoneTasks { ownership, central, config: config.zone_tasks };
                    reconciler(task, config.zone_tasks.interval, stop, runtime)
                }
                TaskName::PoolWork => {
                    let task = jobs::PoolWork { ownership, central };
                    reconciler(task, config.pool_work.interval, stop, runtime)
                }
                TaskName::SecondaryRefresh => {
                    let task = jobs::SecondaryRefresh { ownership, worker, config: config.secondary_refresh };
                    reconciler(task, config.secondary_refresh.interval, stop, runtime)
                }
                TaskName::ServiceCleanup => {
                    let task = tasks::ServiceCleanup { ownership, central, config: config.service_cleanup };
                    reconciler(task, config.service_cleanup.interval, stop, runtime)
                }
            })
        };
        let mut tasks: Vec<_> = config.enabled_tasks.iter().filter_map(start).collect();
        if config.enabled_tasks.contains(&TaskName::ServiceStatus) {
            let (ownership, central) = (ownership.clone(), peers.central.clone());
            let coordinator = Arc::clone(&coordinator);
            let task = tasks::Liveness { ownership, central, coordinator, seen: Mutex::default() };
            tasks.push(reconciler(task, LIVENESS_INTERVAL, stop, runtime));
        }
        // These have no names in `enabled_tasks`: a list written before they existed would switch them off.
        if config.enabled_tasks.contains(&TaskName::Recovery) {
            let aliases = aliases::Aliases::new(ownership.clone(), peers.worker.clone());
            let task =
                audit::Audit::new(ownership.clone(), peers.worker.clone(), peers.clock, settings.audit);
            let tick = task.tick().max(config.recovery.interval);
            tasks.push(reconciler(task, tick, stop, runtime));
            let (ownership, worker) = (ownership.clone(), peers.worker.clone());
            let task = jobs::Dnssec { ownership, worker, has_more: AtomicBool::default() };
            tasks.push(reconciler(task, config.recovery.interval, stop, runtime));
            tasks.push(reconciler(aliases, config.recovery.interval, stop, runtime));
        }
        if let Some(emission) = peers.emission.clone() {
            let (ownership, central, interval) =
                (ownership.clone(), peers.central.clone(), emission.interval);
            let outbox = notifier::Outbox { ownership, central, emission };
            tasks.push(reconciler(outbox, interval, stop, runtime));
        }
        let tell = tasks.iter().map(|task| task.nudge().clone()).collect();
        let membership =
            ownership.maintain_membership(coordinator, me, tell, peers.seat.clone(), stop.clone(), runtime);
        let nudges = tasks.iter().map(|task| (task.name(), task.nudge().clone())).collect();
        Running { service: Arc::new(Self { tasks: nudges, ownership }), tasks, seat: membership }
    }

    /// Shard statistics for the heartbeat.
    #[must_use]
    pub fn stats(&self) -> BTreeMap<String, String> {
        self.ownership.stats()
    }

    pub(crate) fn collect(&self, samples: &mut Samples) {
        samples
            .gauge("ordain_producer_shards", "Shards that this producer holds, of 4096.")
            .set(self.ownership.shard_count());
    }
}

/// Returns the `[producer]` settings, with time for three heartbeats before an instance counts as DOWN.
fn task_config(settings: &Settings) -> ProducerConfig {
    let (mut config, heartbeat) = (settings.producer.clone(), settings.heartbeat_interval);
    let (check, minimum) = (&mut config.service_status, heartbeat.saturating_mul(3));
    if check.time_threshold < minimum {
        (check.time_threshold, check.interval) = (minimum, check.interval.max(heartbeat / 2));
    }
    config
}

fn reconciler<R: Reconcile>(
    task: R,
    every: Duration,
    stop: &CancellationToken,
    runtime: &Runtime,
) -> Reconciler {
    let cadence = Cadence { budget: PASS_BUDGET, ..Cadence::every(every) };
    Reconciler::start(Arc::new(task), cadence, stop, runtime)
}

impl Handle<RunTask> for ProducerService {
    async fn handle(&self, _: &Cx, m: RunTask) -> Result<(), Fault> {
        match self.tasks.get(m.task.as_str()) {
            Some(task) => {
                task.nudge();
                Ok(())
            }
            None => Err(Fault::not_found("task_not_found", format!("there is no enabled task {}", m.task))),
        }
    }
}
