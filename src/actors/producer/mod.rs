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

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, Group, GroupName, Member};
use tokio::runtime::Handle as Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use self::api::RunTask;
pub use self::notifier::{AmqpPublisher, LogPublisher, NotificationPublisher, OutboxSettings};
pub(crate) use self::ownership::GROUP as PRODUCERS;
use self::ownership::Ownership;
use self::tasks::Task;
use crate::actors::central::api::Central;
use crate::actors::reconcile::{Cadence, Nudge, Pass, Periodic, Reconciler};
use crate::actors::worker::api::Worker;
use crate::clock::Clock;
#[doc(hidden)]
pub use crate::compat::names::{AmqpOutlet, Emission, LogOutlet, Outlet};
use crate::config::{ProducerConfig, Settings, TaskName};
use crate::domain::service::fitness::Permissions;
use crate::health::Condition;
use crate::telemetry::metrics::Samples;
use crate::transport::{Cx, Fault, Handle, ServiceRef};

/// The coordinator group that every service instance joins, as `service:instance`.
pub const SERVICES: Group = Group::plain(GroupName::literal("services"));
/// Interval between checks for expired leases.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum interval between checks for the end of an `exists` notification period.
const EXISTS_POLL_INTERVAL: Duration = Duration::from_secs(60);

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
    /// Joins the producer group as `me` and runs the enabled tasks until `stop` is cancelled. `own_central` has the
    /// permissions of this process, if the tasks can call no central of another.
    pub(crate) fn from_settings(
        settings: &Settings,
        coordinator: Arc<dyn Coordinator>,
        me: Member,
        peers: &Peers,
        own_central: Option<watch::Receiver<Permissions>>,
        stop: &CancellationToken,
        runtime: &Runtime,
    ) -> Running {
        let ownership = Ownership::new(own_central);
        let enabled = enabled_tasks(settings, &ownership, &coordinator, peers);
        let tasks: Vec<_> = enabled.into_iter().map(|task| task.start(stop, runtime)).collect();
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

fn enabled_tasks(
    settings: &Settings,
    ownership: &Ownership,
    coordinator: &Arc<dyn Coordinator>,
    peers: &Peers,
) -> Vec<Periodic> {
    let config = &task_config(settings);
    let every = |name, interval, pass: for<'a> fn(&'a Task, &'a Cx) -> Pass<'a>| {
        let (central, worker) = (peers.central.clone(), peers.worker.clone());
        let task = Task { name, ownership: ownership.clone(), central, worker, config: config.clone() };
        Periodic::new(name, Cadence::every(interval), task, move |task, cx| pass(task, cx))
    };
    let named = |task: &TaskName| -> Option<Periodic> {
        let name = task.word();
        Some(match task {
            TaskName::Recovery => {
                every(name, config.recovery.interval, |task, cx| Box::pin(tasks::recover(task, cx)))
            }
            TaskName::ZonePurge => {
                every(name, config.zone_purge.interval, |task, cx| Box::pin(tasks::purge_zones(task, cx)))
            }
            TaskName::ServiceStatus => every(name, config.service_status.interval, |task, cx| {
                Box::pin(tasks::mark_services_down(task, cx))
            }),
            TaskName::ServiceCleanup => every(name, config.service_cleanup.interval, |task, cx| {
                Box::pin(tasks::remove_services(task, cx))
            }),
            TaskName::JournalTrim => {
                every(name, config.journal_trim.interval, |task, cx| Box::pin(tasks::trim_journals(task, cx)))
            }
            TaskName::InboxTrim => {
                every(name, config.inbox_trim.interval, |task, cx| Box::pin(tasks::trim_inbox(task, cx)))
            }
            TaskName::ZoneTasks => every(name, config.zone_tasks.interval, |task, cx| {
                Box::pin(jobs::resume_zone_tasks(task, cx))
            }),
            TaskName::PoolWork => {
                every(name, config.pool_work.interval, |task, cx| Box::pin(jobs::resume_pools(task, cx)))
            }
            TaskName::SecondaryRefresh => every(name, config.secondary_refresh.interval, |task, cx| {
                Box::pin(jobs::refresh_secondaries(task, cx))
            }),
            TaskName::PeriodicExists => {
                peers.emission.as_ref()?;
                let (ownership, central) = (ownership.clone(), peers.central.clone());
                let (clock, config) = (peers.clock, config.periodic_exists);
                let task =
                    tasks::PeriodicExists { ownership, central, clock, config, emitted: HashMap::new() };
                // Periods follow the wall clock, and one pass may not cover all zones, so poll more often.
                let cadence = Cadence::every(config.interval.min(EXISTS_POLL_INTERVAL));
                Periodic::new(name, cadence, task, |task, cx| Box::pin(task.pass(cx)))
            }
        })
    };
    let mut tasks: Vec<_> = config.enabled_tasks.iter().filter_map(named).collect();
    if config.enabled_tasks.contains(&TaskName::ServiceStatus) {
        let (ownership, central) = (ownership.clone(), peers.central.clone());
        let coordinator = Arc::clone(coordinator);
        let task = tasks::Liveness { ownership, central, coordinator, seen: None };
        let cadence = Cadence::every(LIVENESS_INTERVAL);
        tasks.push(Periodic::new(tasks::Liveness::NAME, cadence, task, |task, cx| Box::pin(task.pass(cx))));
    }
    // These have no names in `enabled_tasks`: a list written before they existed would switch them off.
    if config.enabled_tasks.contains(&TaskName::Recovery) {
        let interval = config.recovery.interval;
        let audit = audit::Audit::new(ownership.clone(), peers.worker.clone(), peers.clock, settings.audit);
        let cadence = Cadence::every(audit.tick().max(interval));
        tasks.push(Periodic::new("audit", cadence, audit, |task, cx| Box::pin(task.pass(cx))));
        tasks.push(every("dnssec", interval, |task, cx| Box::pin(jobs::check_dnssec(task, cx))));
        let task = aliases::Aliases::new(ownership.clone(), peers.worker.clone());
        tasks.push(Periodic::new("aliases", Cadence::every(interval), task, |task, cx| {
            Box::pin(task.pass(cx))
        }));
    }
    if let Some(emission) = peers.emission.clone() {
        let cadence = Cadence::every(emission.interval);
        let task =
            notifier::Outbox { ownership: ownership.clone(), central: peers.central.clone(), emission };
        tasks.push(Periodic::new("outbox", cadence, task, |task, cx| Box::pin(task.pass(cx))));
    }
    tasks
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
