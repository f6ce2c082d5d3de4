//! Probes the database periodically, so that the process knows its state even while idle.
//!
//! Invariants:
//! - Probes are cheap, run one at a time and have a timeout.
//! - A probe that fails withdraws no reason that an earlier one has found.

use std::time::Duration;

use ordain_domain::service::guards::fitness::{Reason, Unfit};
use ordain_store::repo::admin::deployment;
use ordain_store::{Store, StoreError};
use tokio::time::{Instant, timeout_at};

use super::clock_watch::ClockWatch;
use super::fitness::{Fitness, Guard};
use crate::actors::reconcile::{Cadence, Next, Periodic};

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct DatabaseProbe {
    /// A handle that is not subject to the permissions, so that the probe sees a reason end.
    pub(super) store: Store,
    pub(super) fitness: Fitness,
    pub(super) clock: ClockWatch,
}

impl DatabaseProbe {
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
        self.store.read(|tx| Box::pin(deployment::is_whole(tx))).await?;
        self.clock.compare().await
    }
}

async fn failure(deadline: Instant, probe: impl Future<Output = Result<(), StoreError>>) -> Option<String> {
    match timeout_at(deadline, probe).await {
        Ok(probed) => probed.err().map(|error| error.to_string()),
        Err(_elapsed) => Some(String::from("the database health probe timed out")),
    }
}
