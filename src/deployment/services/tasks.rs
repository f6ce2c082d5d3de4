//! Runs a process's background tasks until its shutdown, and finds the periodic ones that keep failing.

use futures::FutureExt as _;
use ordain_domain::service::problems::alarm::GRACE_HEARTBEATS;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::{Finding, Streaks};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio_util::sync::CancellationToken;

use super::Assembly;
use crate::actors::lifecycle::Tier;
use crate::actors::reconcile::{Periodic, Reconciler, TaskWatch};
use crate::transport::FaultCode;

/// The periodic tasks of a process.
#[derive(Debug, Default)]
pub(super) struct Tasks {
    watched: Vec<TaskWatch>,
    streaks: Streaks,
    /// A problem for each task that keeps failing.
    pub(super) findings: Vec<Finding>,
}

impl Tasks {
    /// Updates the problems; call it at each heartbeat. It wakes the failed tasks, or a daily task's problem would
    /// outlast its cause by a day. Failures do not count during an outage, which is reported by itself.
    pub(super) fn check(&mut self, host: &str, is_outage: bool) {
        let mut found = Vec::new();
        for task in &self.watched {
            let Some(fault) = task.failure() else { continue };
            // During a rolling upgrade, a service of the earlier release may not know a message. A service
            // without any instance is reported by itself.
            if is_outage || matches!(fault.code, FaultCode::UnknownSchema | FaultCode::Unreachable) {
                task.excuse();
                continue;
            }
            task.retry();
            if !task.keeps_failing() {
                continue;
            }
            let problem = format!("on {host}, the periodic task {} keeps failing: {fault}", task.name);
            let fix = "remove that cause, and the task resumes by itself; the logs of that process and of central have \
                       the details (`journalctl -p warning`)";
            found.push(Finding::new(Check::Task, problem, fix).about(task.name));
        }
        self.findings = self.streaks.lasting(found, |_| GRACE_HEARTBEATS);
    }
}

impl Assembly {
    /// Runs `task` until the shutdown reaches `tier`.
    pub(in crate::deployment) fn repeat(&self, tier: Tier, task: Periodic) {
        self.watch_task(task.watch.clone());
        self.spawn_until(CancellationToken::new(), tier, task.watch.name, task.run());
    }

    /// Runs `task` until the shutdown begins.
    pub(super) fn repeat_until_drain(&self, task: Periodic) {
        self.watch_task(task.watch.clone());
        self.spawn_until(self.draining.child_token(), Tier::Hearts, task.watch.name, task.run());
    }

    /// Keeps a started task until the shutdown reaches `tier`, which waits for its current pass.
    pub(super) fn keep_running(&self, tier: Tier, task: Reconciler) {
        self.watch_task(task.watch.clone());
        self.state.lock().lifecycle.reconcile(tier, task);
    }

    /// Reports a problem while `task` keeps failing.
    pub(super) fn watch_task(&self, task: TaskWatch) {
        if let Some(controls) = &self.controls {
            controls.tasks.add(task.clone());
        }
        self.setup.lock().tasks.watched.push(task);
    }

    /// Runs `work` until `stop` is cancelled, which the shutdown does when it reaches `tier`.
    pub(super) fn spawn_until(
        &self,
        stop: CancellationToken,
        tier: Tier,
        part: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let task = self.runtime().spawn_boxed(stop.clone().run_until_cancelled_owned(work).map(drop));
        self.state.lock().lifecycle.task(tier, part, stop, task);
    }

    /// Runs `work` when the shutdown reaches `tier`.
    pub(in crate::deployment) fn on_shutdown(
        &self,
        tier: Tier,
        part: &'static str,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        let task = self.runtime().spawn_boxed(async move {
            stopped.cancelled().await;
            work.await;
        });
        self.state.lock().lifecycle.task(tier, part, stop, task);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use parking_lot::Mutex;

    use super::*;
    use crate::actors::reconcile::{Cadence, Next};
    use crate::transport::Fault;

    #[tokio::test(start_paused = true)]
    async fn daily_task_is_a_problem_only_while_it_keeps_failing() {
        let broken = || Fault::internal("broken", "no table");
        for (fault, is_outage, heartbeats, is_problem) in [
            (broken(), false, GRACE_HEARTBEATS + 1, true),
            (broken(), false, GRACE_HEARTBEATS, false),
            (broken(), true, GRACE_HEARTBEATS + 1, false),
            (Fault::unreachable("worker"), false, GRACE_HEARTBEATS + 1, false),
            (Fault::unknown_method("central", "new"), false, GRACE_HEARTBEATS + 1, false),
        ] {
            let result = Arc::new(Mutex::new(Err(fault)));
            let daily = Cadence::exact(Duration::from_secs(86_400));
            let task = Periodic::new("daily", daily, Arc::clone(&result), |result, _| {
                Box::pin(std::future::ready(result.lock().clone()))
            });
            let mut tasks = Tasks { watched: vec![task.watch.clone()], ..Tasks::default() };
            tokio::spawn(task.run());
            let mut has_problem_after = async |heartbeats| {
                for _ in 0..heartbeats {
                    tokio::time::sleep(Duration::from_secs(10)).await;
                    tasks.check("a", is_outage);
                }
                !tasks.findings.is_empty()
            };
            assert_eq!(has_problem_after(heartbeats).await, is_problem, "{result:?} {heartbeats}");
            *result.lock() = Ok(Next::AtTick);
            assert!(!has_problem_after(2).await);
        }
    }
}
