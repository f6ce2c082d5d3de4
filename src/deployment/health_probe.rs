//! Probes the database periodically, so that the health report is accurate even while the process is idle.
//!
//! Invariant: probes are cheap, run one at a time and have a timeout.

use std::time::Duration;

use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::health::Condition;
use crate::store::Store;

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) fn database(store: Store, condition: Condition) -> Periodic {
    let cadence = Cadence::exact(PROBE_INTERVAL);
    let task = Periodic::new("database watch", cadence, (store, condition), |(store, condition), _| {
        Box::pin(async move {
            match tokio::time::timeout(PROBE_TIMEOUT, store.check()).await {
                Ok(Ok(())) => condition.set_healthy(),
                Ok(Err(error)) => condition.set_unhealthy(error.to_string()),
                Err(_elapsed) => condition.set_unhealthy("the database health probe timed out"),
            }
            Ok(Next::AtTick)
        })
    });
    task.delayed()
}
