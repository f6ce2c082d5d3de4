//! Probes the database periodically, so that the health report is accurate even while the process is idle.
//!
//! Invariant: probes are cheap, run one at a time and have a timeout.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

use crate::health::Condition;
use crate::store::Store;

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Probes the database until `stop` is cancelled.
pub(super) async fn database(store: Store, condition: Condition, stop: CancellationToken) {
    loop {
        tokio::select! {
            biased;
            () = tokio::time::sleep(PROBE_INTERVAL) => {}
            () = stop.cancelled() => return,
        }
        match tokio::time::timeout(PROBE_TIMEOUT, store.check()).await {
            Ok(Ok(())) => condition.set_healthy(),
            Ok(Err(error)) => condition.set_unhealthy(error.to_string()),
            Err(_elapsed) => condition.set_unhealthy("the database health probe timed out"),
        }
    }
}
