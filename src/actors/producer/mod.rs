//! The producer service, which runs periodic tasks, sharded across the producers of a deployment.
//!
//! Invariants: tasks are idempotent and any producer can take them over. A producer works only on shards it holds, and
//! stops when its lease may have expired.

mod aliases;
pub(crate) mod api;
mod audit;
mod jobs;
mod notifier;
pub(crate) mod ownership;
pub(crate) mod table;
mod tasks;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{Coordinator, Group, GroupName, Member};
use ordain_config::Settings;
use ordain_domain::service::guards::fitness::Permissions;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Condition;
use ordain_runtime::telemetry::metrics::Samples;
use tokio::runtime::Handle as Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use self::api::RunTask;
pub(crate) use self::notifier::{AmqpPublisher, LogPublisher, NotificationPublisher, OutboxSettings};
pub(crate) use self::ownership::GROUP as PRODUCERS;
use self::ownership::Ownership;
use crate::actors::central::api::Central;
use crate::actors::reconcile::{Nudge, Reconciler};
use crate::actors::worker::api::Worker;
use crate::transport::{Cx, Fault, Handle, ServiceRef};

/// The coordinator group that every service instance joins, as `service:instance`.
pub(crate) const SERVICES: Group = Group::plain(GroupName::literal("services"));

/// One producer instance, with a trigger for each of its tasks.
#[derive(Debug)]
pub(crate) struct ProducerService {
    tasks: BTreeMap<&'static str, Nudge>,
    ownership: Ownership,
}

/// The dependencies of the periodic tasks.
#[derive(Debug, Clone)]
pub(crate) struct Peers {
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
pub(crate) struct Running {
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
        if let Some(warning) = table::recovery_warning(&settings.producer) {
            tracing::warn!(problem = warning.problem, fix = warning.fix, "periodic tasks are turned off");
        }
        let ownership = Ownership::new(own_central);
        let enabled = table::enabled_tasks(settings, &ownership, &coordinator, peers);
        let tasks: Vec<_> = enabled.into_iter().map(|task| task.start(stop, runtime)).collect();
        let tell = tasks.iter().map(|task| task.nudge().clone()).collect();
        let membership =
            ownership.maintain_membership(coordinator, me, tell, peers.seat.clone(), stop.clone(), runtime);
        let nudges = tasks.iter().map(|task| (task.name(), task.nudge().clone())).collect();
        Running { service: Arc::new(Self { tasks: nudges, ownership }), tasks, seat: membership }
    }

    /// Shard statistics for the heartbeat.
    #[must_use]
    pub(crate) fn stats(&self) -> BTreeMap<String, String> {
        self.ownership.stats()
    }

    pub(crate) fn collect(&self, samples: &mut Samples) {
        samples
            .gauge("ordain_producer_shards", "Shards that this producer holds, of 4096.")
            .set(self.ownership.shard_count());
    }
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
