//! Probes the database before the start and then periodically, so that the process knows its state even while idle.
//!
//! Invariants:
//! - Probes are cheap, run one at a time and have a timeout.
//! - A probe that fails withdraws no reason that an earlier one has found.

use std::time::Duration;

use ordain_config::Settings;
use ordain_domain::service::guards::fitness::{Activity, Reason, Unfit};
use ordain_domain::service::guards::identity::DatabaseIdentity;
use ordain_runtime::health::Condition;
use ordain_store::{Store, StoreError};
use tokio::time::{Instant, sleep, timeout_at};

use super::clock_watch::ClockWatch;
use super::fitness::{Fitness, Guard};
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::StartError;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::deployment::startup_retry::retry_with_backoff;

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct DatabaseProbe {
    /// A handle that is not subject to the permissions, so that the probe sees a reason end.
    store: Store,
    fitness: Fitness,
    served: ServedDatabase,
    clock: ClockWatch,
}

impl DatabaseProbe {
    pub(super) fn new(settings: &Settings, store: Store, fitness: Fitness, clock: ClockWatch) -> Self {
        Self { store, fitness, served: ServedDatabase::load(settings), clock }
    }

    /// Waits until the process may use the database, and so migrate it. The clock is compared before anything is signed.
    pub(super) async fn admit(&mut self, condition: &Condition) -> Result<(), StartError> {
        while self.store.is_remote() && self.served.id.is_some() {
            let read = || async { Ok(served_database::read(&self.store).await?) };
            let found = retry_with_backoff(condition, read).await?;
            self.report_contents(&found);
            if self.fitness.allows(Activity::Database) {
                break;
            }
            condition.set_healthy();
            sleep(PROBE_INTERVAL).await;
        }
        self.clock.compare_at_start(condition).await
    }

    pub(super) fn into_task(self) -> Periodic {
        let task = Periodic::new("database watch", Cadence::exact(PROBE_INTERVAL), self, |probe, _| {
            Box::pin(async move {
                let deadline = Instant::now() + PROBE_TIMEOUT;
                let unfit = match failure(deadline, probe.read()).await {
                    Some(message) => Some(Unfit::new(Reason::NoDatabase, message)),
                    None => failure(deadline, probe.store.check())
                        .await
                        .map(|message| Unfit::new(Reason::NoWrites, message)),
                };
                probe.fitness.report(Guard::Database, unfit);
                Ok(Next::AtTick)
            })
        });
        task.delayed()
    }

    async fn read(&mut self) -> Result<(), StoreError> {
        // A local file cannot be replaced under a running process.
        if self.store.is_remote() {
            let found = served_database::read(&self.store).await?;
            self.report_contents(&found);
        }
        self.clock.compare().await
    }

    fn report_contents(&mut self, found: &DatabaseIdentity) {
        self.served.record(found);
        let unfit =
            self.served.compare(found).map(|finding| Unfit::new(Reason::EmptyDatabase, finding.to_string()));
        self.fitness.report(Guard::Contents, unfit);
    }
}

async fn failure(deadline: Instant, probe: impl Future<Output = Result<(), StoreError>>) -> Option<String> {
    match timeout_at(deadline, probe).await {
        Ok(probed) => probed.err().map(|error| error.to_string()),
        Err(_elapsed) => Some(String::from("the database health probe timed out")),
    }
}
