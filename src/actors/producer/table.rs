//! The table of the producer's periodic tasks.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::Coordinator;
use ordain_config::{AuditConfig, ProducerConfig, Settings, TaskName};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;

use super::ownership::Ownership;
use super::tasks::{self, Task};
use super::{Peers, aliases, audit, jobs, notifier};
use crate::actors::reconcile::{Cadence, Pass, Periodic};
use crate::transport::Cx;

pub(crate) const ALIASES: &str = "aliases";
pub(crate) const DNSSEC: &str = "dnssec";
pub(crate) const LIVENESS: &str = "liveness";

/// Interval between checks for expired leases.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum interval between checks for the end of an `exists` notification period.
const EXISTS_POLL_INTERVAL: Duration = Duration::from_secs(60);

/// One periodic task.
struct Row {
    /// The name in logs, in findings and in `run_task`.
    name: &'static str,
    /// What stops without the task, for a warning.
    purpose: &'static str,
    /// The entry of `[producer] enabled_tasks` that the task needs, if any.
    switch: Option<TaskName>,
    interval: fn(&Context<'_>) -> Duration,
    pass: Work,
}

enum Work {
    /// A pass that remembers nothing of the previous one.
    Function(for<'a> fn(&'a Task, &'a Cx) -> Pass<'a>),
    /// Builds a task with a state of its own. Those that emit notifications give `None` while these are disabled.
    Stateful(fn(&Context<'_>, &'static str, Cadence) -> Option<Periodic>),
}

/// A new task shares the switch of an older one, because a list that was written before it existed would turn it off.
const TASKS: &[Row] = &[
    Row {
        name: TaskName::Recovery.word(),
        purpose: "the retry of lagging zones",
        switch: Some(TaskName::Recovery),
        interval: |context| context.config.recovery.interval,
        pass: Work::Function(|task, cx| Box::pin(tasks::recover(task, cx))),
    },
    Row {
        name: TaskName::ZonePurge.word(),
        purpose: "the purge of deleted zones",
        switch: Some(TaskName::ZonePurge),
        interval: |context| context.config.zone_purge.interval,
        pass: Work::Function(|task, cx| Box::pin(tasks::purge_zones(task, cx))),
    },
    Row {
        name: TaskName::ServiceStatus.word(),
        purpose: "the check for silent services",
        switch: Some(TaskName::ServiceStatus),
        interval: |context| context.config.service_status.interval,
        pass: Work::Function(|task, cx| Box::pin(tasks::mark_services_down(task, cx))),
    },
    Row {
        name: TaskName::ServiceCleanup.word(),
        purpose: "the removal of old service statuses",
        switch: Some(TaskName::ServiceCleanup),
        interval: |context| context.config.service_cleanup.interval,
        pass: Work::Function(|task, cx| Box::pin(tasks::remove_services(task, cx))),
    },
    Row {
        name: TaskName::JournalTrim.word(),
        purpose: "the trimming of zone journals",
        switch: Some(TaskName::JournalTrim),
        interval: |context| context.config.journal_trim.interval,
        pass: Work::Function(|task, cx| Box::pin(tasks::trim_journals(task, cx))),
    },
    Row {
        name: TaskName::InboxTrim.word(),
        purpose: "the removal of old request outcomes",
        switch: Some(TaskName::InboxTrim),
        interval: |context| context.config.inbox_trim.interval,
        pass: Work::Function(|task, cx| Box::pin(tasks::trim_inbox(task, cx))),
    },
    Row {
        name: TaskName::PeriodicExists.word(),
        purpose: "the `exists` notifications",
        switch: Some(TaskName::PeriodicExists),
        // Periods follow the wall clock, and one pass may not cover all zones, so poll more often.
        interval: |context| context.config.periodic_exists.interval.min(EXISTS_POLL_INTERVAL),
        pass: Work::Stateful(periodic_exists),
    },
    Row {
        name: TaskName::ZoneTasks.word(),
        purpose: "the resumption of imports and exports",
        switch: Some(TaskName::ZoneTasks),
        interval: |context| context.config.zone_tasks.interval,
        pass: Work::Function(|task, cx| Box::pin(jobs::resume_zone_tasks(task, cx))),
    },
    Row {
        name: TaskName::PoolWork.word(),
        purpose: "the resumption of pool updates",
        switch: Some(TaskName::PoolWork),
        interval: |context| context.config.pool_work.interval,
        pass: Work::Function(|task, cx| Box::pin(jobs::resume_pools(task, cx))),
    },
    Row {
        name: TaskName::SecondaryRefresh.word(),
        purpose: "the refresh of secondary zones",
        switch: Some(TaskName::SecondaryRefresh),
        interval: |context| context.config.secondary_refresh.interval,
        pass: Work::Function(|task, cx| Box::pin(jobs::refresh_secondaries(task, cx))),
    },
    Row {
        name: LIVENESS,
        purpose: "the check for lost leases",
        switch: Some(TaskName::ServiceStatus),
        interval: |_| LIVENESS_INTERVAL,
        pass: Work::Stateful(liveness),
    },
    Row {
        name: "audit",
        purpose: "the serial check",
        switch: Some(TaskName::Recovery),
        interval: |context| audit::tick(context.audit).max(context.config.recovery.interval),
        pass: Work::Stateful(audit),
    },
    Row {
        name: DNSSEC,
        purpose: "the renewal of DNSSEC signatures",
        switch: Some(TaskName::Recovery),
        interval: |context| context.config.recovery.interval,
        pass: Work::Function(|task, cx| Box::pin(jobs::check_dnssec(task, cx))),
    },
    Row {
        name: ALIASES,
        purpose: "the lookup of ALIAS targets",
        switch: Some(TaskName::Recovery),
        interval: |context| context.config.recovery.interval,
        pass: Work::Stateful(aliases),
    },
    Row {
        name: "outbox",
        purpose: "the sending of notifications",
        switch: None,
        interval: |context| {
            context.peers.emission.as_ref().map_or(Duration::MAX, |emission| emission.interval)
        },
        pass: Work::Stateful(outbox),
    },
];

/// What the tasks are built from.
struct Context<'a> {
    config: ProducerConfig,
    audit: AuditConfig,
    ownership: &'a Ownership,
    coordinator: &'a Arc<dyn Coordinator>,
    peers: &'a Peers,
}

impl Row {
    fn is_on(&self, config: &ProducerConfig) -> bool {
        self.switch.is_none_or(|switch| config.enabled_tasks.contains(&switch))
    }

    fn build(&self, context: &Context<'_>) -> Option<Periodic> {
        let cadence = Cadence::every((self.interval)(context));
        match self.pass {
            Work::Function(pass) => {
                let task = Task {
                    name: self.name,
                    ownership: context.ownership.clone(),
                    central: context.peers.central.clone(),
                    worker: context.peers.worker.clone(),
                    config: context.config.clone(),
                };
                Some(Periodic::new(self.name, cadence, task, move |task, cx| pass(task, cx)))
            }
            Work::Stateful(build) => build(context, self.name, cadence),
        }
    }
}

/// Builds the tasks that `settings` turn on.
pub(super) fn enabled_tasks(
    settings: &Settings,
    ownership: &Ownership,
    coordinator: &Arc<dyn Coordinator>,
    peers: &Peers,
) -> Vec<Periodic> {
    let context = Context {
        config: task_config(settings),
        audit: settings.producer.audit,
        ownership,
        coordinator,
        peers,
    };
    TASKS.iter().filter(|row| row.is_on(&context.config)).filter_map(|row| row.build(&context)).collect()
}

/// The warning for a list of tasks without `recovery`, whose name does not show what else depends on it.
pub(crate) fn recovery_warning(config: &ProducerConfig) -> Option<Finding> {
    let stopped = TASKS.iter().filter(|row| row.switch == Some(TaskName::Recovery) && !row.is_on(config));
    let purposes = Vec::from_iter(stopped.map(|row| row.purpose));
    let (last, others) = purposes.split_last()?;
    let problem =
        format!("[producer] enabled_tasks omits \"recovery\", which stops {} and {last}", others.join(", "));
    let fix = "add \"recovery\" to that list and restart the producer, or signed zones will fail validation when \
               their signatures expire";
    Some(Finding::new(Check::Task, problem, fix).about("enabled_tasks"))
}

/// Returns the `[producer]` settings, with time for three heartbeats before an instance counts as DOWN.
fn task_config(settings: &Settings) -> ProducerConfig {
    let mut config = settings.producer.clone();
    let check = &mut config.service_status;
    let minimum = settings.heartbeat_interval.saturating_mul(3);
    if check.time_threshold < minimum {
        check.time_threshold = minimum;
        check.interval = check.interval.max(settings.heartbeat_interval / 2);
    }
    config
}

fn periodic_exists(context: &Context<'_>, name: &'static str, cadence: Cadence) -> Option<Periodic> {
    context.peers.emission.as_ref()?;
    let task = tasks::PeriodicExists {
        ownership: context.ownership.clone(),
        central: context.peers.central.clone(),
        clock: context.peers.clock,
        config: context.config.periodic_exists,
        emitted: HashMap::new(),
    };
    Some(Periodic::new(name, cadence, task, |task, cx| Box::pin(task.pass(cx))))
}

fn liveness(context: &Context<'_>, name: &'static str, cadence: Cadence) -> Option<Periodic> {
    let task = tasks::Liveness {
        ownership: context.ownership.clone(),
        central: context.peers.central.clone(),
        coordinator: Arc::clone(context.coordinator),
        seen: None,
    };
    Some(Periodic::new(name, cadence, task, |task, cx| Box::pin(task.pass(cx))))
}

fn audit(context: &Context<'_>, name: &'static str, cadence: Cadence) -> Option<Periodic> {
    let Peers { worker, clock, .. } = context.peers;
    let task = audit::Audit::new(context.ownership.clone(), worker.clone(), *clock, context.audit);
    Some(Periodic::new(name, cadence, task, |task, cx| Box::pin(task.pass(cx))))
}

fn aliases(context: &Context<'_>, name: &'static str, cadence: Cadence) -> Option<Periodic> {
    let task = aliases::Aliases::new(context.ownership.clone(), context.peers.worker.clone());
    Some(Periodic::new(name, cadence, task, |task, cx| Box::pin(task.pass(cx))))
}

fn outbox(context: &Context<'_>, name: &'static str, cadence: Cadence) -> Option<Periodic> {
    let task = notifier::Outbox {
        emission: context.peers.emission.clone()?,
        ownership: context.ownership.clone(),
        central: context.peers.central.clone(),
    };
    Some(Periodic::new(name, cadence, task, |task, cx| Box::pin(task.pass(cx))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(enabled_tasks: &[TaskName]) -> Vec<&'static str> {
        let config = ProducerConfig { enabled_tasks: enabled_tasks.to_vec(), ..Settings::default().producer };
        TASKS.iter().filter(|row| row.is_on(&config)).map(|row| row.name).collect()
    }

    #[test]
    fn list_without_recovery_gets_a_warning_that_names_what_stops() {
        let mut config = Settings::default().producer.clone();
        config.enabled_tasks = vec![TaskName::Recovery];
        assert_eq!(recovery_warning(&config), None);
        config.enabled_tasks = vec![TaskName::ZonePurge];
        assert_eq!(
            recovery_warning(&config).unwrap().problem,
            "[producer] enabled_tasks omits \"recovery\", which stops the retry of lagging zones, the serial check, \
             the renewal of DNSSEC signatures and the lookup of ALIAS targets"
        );
    }

    #[test]
    fn each_switch_turns_on_the_tasks_that_it_did_in_earlier_releases() {
        assert_eq!(names(&[]), ["outbox"]);
        for switch in TaskName::ALL {
            let others: &[&str] = match switch {
                TaskName::Recovery => &["audit", "dnssec", "aliases"],
                TaskName::ServiceStatus => &["liveness"],
                _ => &[],
            };
            assert_eq!(names(&[*switch]), [&[switch.word()], others, &["outbox"]].concat());
        }
    }
}
