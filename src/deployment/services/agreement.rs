//! Keeps a central or mdns from serving another database than the running centrals.
//!
//! Invariants:
//! - Only a mismatch stops a service. DNS never waits for the broker or for central.
//! - An mdns keeps answering beside a central that is more likely the stray one.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::Assembly;
use crate::actors::central::api::Central;
use crate::actors::central::{Membership, read_findings};
use crate::actors::lifecycle::Tier;
use crate::deployment::comparison::{Answers, Comparison, own_user};
use crate::domain::service::database::{DatabaseUser, Mismatch};
use crate::domain::service::finding::Finding;
use crate::domain::service::setup::DEPLOYMENT;
use crate::store::Store;
use crate::sync::spawn::SpawnBoxed as _;
use crate::transport::Service as _;

/// How long a process that can work without the broker waits for it, or for an answer.
const SHORT_WAIT: Duration = Duration::from_secs(2);
/// How long a central waits for the others to answer. The queue of a crashed one can swallow every call.
const LONG_WAIT: Duration = Duration::from_secs(15);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The time for the requests of a central that gives way.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

impl Assembly {
    /// Waits until the running centrals, if there are any, use the same database.
    pub(super) async fn await_same_database(&self, store: &Store, has_central: bool, has_mdns: bool) {
        let Some(broker) = &self.broker else { return };
        let (comparison, own) = (
            Comparison::new(Arc::new(broker.clone()), store, self.dependencies.clock),
            own_user(&self.config),
        );
        if has_mdns || self.config.transport.local {
            drop(broker.ready(SHORT_WAIT).await);
        } else {
            while broker.ready(LONG_WAIT).await.is_err() {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        let (deadline, mut last) =
            (Instant::now() + if has_mdns { SHORT_WAIT } else { LONG_WAIT }, None::<Mismatch>);
        loop {
            let answers = match last {
                Some(_) => Ok(comparison.run(&own).await),
                None => tokio::time::timeout_at(deadline, comparison.run(&own)).await,
            };
            let Ok(Answers { agreement, mut mismatches, failure }) = answers else { break };
            mismatches.retain(|mismatch| has_central || !mismatch.central_looks_stray());
            if let Some(mismatch) = mismatches.pop() {
                self.health.condition(DEPLOYMENT).wants(mismatch.finding().to_string());
                last = Some(mismatch);
            } else if agreement
                || failure.is_none() && last.as_ref().is_none_or(Mismatch::may_take_over)
                || last.is_none() && !broker.is_connected()
            {
                break;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        self.agree();
    }

    fn agree(&self) {
        if self.health.is_missing(DEPLOYMENT) {
            let condition = self.health.condition(DEPLOYMENT);
            condition.fine();
            condition.over();
        }
    }

    /// Repeats the comparison, because centrals can start together, or while the broker is down.
    pub(super) fn watch_agreement(self: &Arc<Self>, store: &Store, central: Option<Membership>) {
        let Some(broker) = &self.broker else { return };
        let comparison = Comparison::new(Arc::new(broker.clone()), store, self.dependencies.clock);
        // A weak reference, so that a dropped deployment stops.
        let (assembly, store, interval) =
            (Arc::downgrade(self), store.clone(), self.config.heartbeat_interval);
        let own = central.as_ref().map_or_else(|| own_user(&self.config), |central| central.user.clone());
        let clock = self.dependencies.clock;
        let watch = async move {
            let (mut delay, mut logged) = (RETRY_DELAY / 8, Vec::new());
            loop {
                let serving_for =
                    central.as_ref().map(|central| central.started.elapsed()).unwrap_or_default();
                let answers = comparison.run(&DatabaseUser { serving_for, ..own.clone() }).await;
                let Some(assembly) = assembly.upgrade() else { return };
                if central.is_none() {
                    assembly.follow_as_mdns(&answers);
                } else if let Some(mismatch) = answers.mismatches.iter().find(|one| one.must_give_way()) {
                    assembly.disagree(mismatch);
                    let serving = assembly.state.lock().lifecycle.take_serving(Central::NAME);
                    drop(assembly);
                    if let Some(serving) = serving {
                        serving.drain(Instant::now() + DRAIN_TIMEOUT).await;
                    }
                    return;
                }
                drop(assembly);
                if central.is_some()
                    && let Ok(found) =
                        store.read(|tx| Box::pin(read_findings(tx, clock.now(), interval))).await
                {
                    log_changes(&logged, &found);
                    logged = found;
                }
                tokio::time::sleep(delay).await;
                delay = interval.min(delay * 2);
            }
        };
        let stop = self.draining.child_token();
        let stopped = stop.clone();
        let task = self.runtime().spawn_boxed(async move {
            stopped.run_until_cancelled(watch).await;
        });
        self.state.lock().lifecycle.task(Tier::Hearts, "database comparison", stop, task);
    }

    fn follow_as_mdns(&self, answers: &Answers) {
        if answers.agreement {
            self.agree();
            if let Some(responder) = self.responder() {
                responder.suspend(false);
            }
        } else if let Some(mismatch) = answers.mismatches.first() {
            self.disagree(mismatch);
        }
    }

    /// Reports a mismatch, and stops answering DNS requests unless the other side is more likely wrong.
    fn disagree(&self, mismatch: &Mismatch) {
        if let Some(responder) = self.responder() {
            responder.suspend(!mismatch.central_looks_stray());
        }
        self.health.condition(DEPLOYMENT).wants(mismatch.finding().to_string());
    }
}

/// Logs the findings that are new, and the end of the last one.
fn log_changes(before: &[Finding], now: &[Finding]) {
    // The offset of a clock varies by a second.
    let subject =
        |one: &Finding| one.problem.replace(|c: char| one.check == "clock" && c.is_ascii_digit(), "");
    for one in now.iter().filter(|one| before.iter().all(|known| subject(known) != subject(one))) {
        tracing::warn!(
            check = one.check,
            problem = one.problem,
            fix = one.fix,
            "deployment is misconfigured"
        );
    }
    if now.is_empty() && !before.is_empty() {
        tracing::info!("deployment has no findings any more");
    }
}
