//! Keeps a process from serving another database than the running centrals.
//! [`Standing`] has the rule.
//!
//! Invariant: only a mismatch stops a service. DNS never waits for the broker or for central.
//!
//! Databases are compared every 10 seconds, and a standby by its id alone. A separate copy resumes when no central
//! has answered for 60 heartbeats, unless the beacon has found its original.
//!
//! If centrals run but do not answer, a further central starts anyway after 15 s, and a process with mdns after 2
//! s. A central on the wrong database that starts in this way answers requests until its next comparison. So does a
//! central that starts in the same instant as the others.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::service::guards::database::{ProcessDatabase, Timeline};
use ordain_domain::service::guards::fitness::Unfit;
use ordain_domain::service::guards::standing::{ComparisonResult, HeldBack, Standing};
use ordain_store::Store;
use tokio::time::Instant;

use super::Assembly;
use super::fitness::{Fitness, Guard};
use crate::actors::central::Membership;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::comparison::{Comparison, own_user};
use crate::deployment::peers::Peers;

/// How long a process that can work without the broker waits for it, or for an answer.
const SHORT_WAIT: Duration = Duration::from_secs(2);
/// How long a central waits for the others to answer. The queue of a crashed one can swallow every call.
const LONG_WAIT: Duration = Duration::from_secs(15);
/// The heartbeat intervals without an answer after which the other centrals count as gone. A restart takes fewer.
const QUIET_HEARTBEATS: u32 = 60;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The comparisons of a process so far. A process without a broker makes none.
#[derive(Debug)]
pub(super) struct Agreement(Option<Watch>);

#[derive(Debug)]
struct Watch {
    peers: Peers,
    comparison: Comparison,
    standing: Standing,
    /// A running central has shown that this database is the deployment's.
    is_proven: bool,
    /// When a central last answered, or could not be asked.
    accompanied_at: Instant,
    quiet_period: Duration,
}

impl Agreement {
    pub(super) fn is_proven(&self) -> bool {
        self.0.as_ref().is_some_and(|watch| watch.is_proven)
    }

    pub(super) fn first_timeline(&self) -> Option<Timeline> {
        self.0.as_ref()?.comparison.first_timeline.clone()
    }
}

impl Watch {
    async fn ask(&mut self, own: &ProcessDatabase) -> ComparisonResult {
        let mut answers = self.comparison.run(own).await;
        if !self.peers.is_connected() {
            answers.failure = Some(String::from("the broker is unreachable"));
        }
        if answers.agreement || answers.failure.is_some() || !answers.mismatches.is_empty() {
            self.accompanied_at = Instant::now();
        }
        answers.is_long_alone = self.accompanied_at.elapsed() >= self.quiet_period;
        if self.standing.held_back != HeldBack::Nothing {
            answers.timeline = self.comparison.timeline().await.unwrap_or_default();
        }
        answers
    }
}

impl Assembly {
    /// Waits until the running centrals, if there are any, use the same database.
    pub(super) async fn await_same_database(
        &self,
        store: &Store,
        has_central: bool,
        has_mdns: bool,
    ) -> Agreement {
        let Some(peers) = &self.peers else { return Agreement(None) };
        let mut comparison = Comparison::new(Arc::clone(&peers.transport), store, self.dependencies.clock);
        comparison.first_timeline = comparison.timeline().await.unwrap_or_default();
        if has_mdns || self.config.transport.local {
            peers.connects_within(SHORT_WAIT).await;
        } else {
            while !peers.connects_within(LONG_WAIT).await {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        let mut watch = Watch {
            peers: peers.clone(),
            comparison,
            standing: Standing::new(has_central),
            is_proven: false,
            accompanied_at: Instant::now(),
            quiet_period: self.config.heartbeat_interval.saturating_mul(QUIET_HEARTBEATS),
        };
        let (own, deadline) =
            (own_user(&self.config), Instant::now() + if has_mdns { SHORT_WAIT } else { LONG_WAIT });
        loop {
            // Silence delays the start only until the deadline. A process that has found a mismatch waits without one.
            let answers = match watch.standing.held_back {
                HeldBack::Nothing => tokio::time::timeout_at(deadline, watch.ask(&own)).await,
                _ => Ok(watch.ask(&own).await),
            };
            let Ok(answers) = answers else { break };
            watch.standing = watch.standing.before_start(&answers);
            watch.is_proven = answers.proves_own_database();
            self.fitness.report(Guard::Centrals, watch.standing.unfit().map(Unfit::at_start));
            if watch.standing.may_start(&answers, peers.is_connected()) {
                break;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
        Agreement(Some(watch))
    }

    /// Repeats the comparison, because centrals can start together or while the broker is down, and a fail-over can
    /// reach them at different times.
    pub(super) fn watch_agreement(&self, agreement: Agreement, central: Option<Membership>) {
        let Agreement(Some(watch)) = agreement else { return };
        let monitor = Monitor {
            fitness: self.fitness.clone(),
            interval: self.config.heartbeat_interval,
            watch,
            own: central.as_ref().map_or_else(|| own_user(&self.config), |central| central.user.clone()),
            central,
            delay: RETRY_DELAY / 8,
        };
        let cadence = Cadence::exact(self.config.heartbeat_interval);
        self.repeat_until_drain(Periodic::new("database comparison", cadence, monitor, |monitor, _| {
            Box::pin(async move { Ok(monitor.compare().await) })
        }));
    }
}

/// The comparisons of a process whose services have started.
struct Monitor {
    fitness: Fitness,
    /// The heartbeat interval.
    interval: Duration,
    watch: Watch,
    own: ProcessDatabase,
    central: Option<Membership>,
    /// The pause after the next comparison. It doubles up to the heartbeat interval.
    delay: Duration,
}

impl Monitor {
    async fn compare(&mut self) -> Next {
        let Self { fitness, interval, watch, own, central, delay } = self;
        let serving_for = central.as_ref().map(|central| central.started.elapsed()).unwrap_or_default();
        let answers = watch.ask(&ProcessDatabase { serving_for, ..own.clone() }).await;
        watch.standing = watch.standing.clone().while_running(&answers);
        fitness.report(Guard::Centrals, watch.standing.unfit());
        if watch.standing.held_back != HeldBack::Nothing {
            *delay = RETRY_DELAY.min(*delay);
        }
        let next = Next::After(*delay);
        *delay = (*delay * 2).min(*interval);
        next
    }
}
