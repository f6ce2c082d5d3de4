//! Probes the database periodically, so that the health report is accurate even while the process is idle.
//!
//! Invariant: probes are cheap, run one at a time and have a timeout.

use std::time::Duration;

use super::fitness::{Fitness, Guard};
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::domain::service::fitness::{Reason, Unfit};
use crate::store::Store;

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn task(store: Store, fitness: Fitness) -> Periodic {
    let cadence = Cadence::exact(PROBE_INTERVAL);
    let task = Periodic::new("database watch", cadence, (store, fitness), |(store, fitness), _| {
        Box::pin(async move {
            let failure = match tokio::time::timeout(PROBE_TIMEOUT, store.check()).await {
                Ok(checked) => checked.err().map(|error| error.to_string()),
                Err(_elapsed) => Some(String::from("the database health probe timed out")),
            };
            fitness.report(Guard::Database, failure.map(|message| Unfit::new(Reason::NoDatabase, message)));
            Ok(Next::AtTick)
        })
    });
    task.delayed()
}
