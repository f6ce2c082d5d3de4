//! Keeps central from serving a new database before this process has created its pools. Clients retry the 503 that
//! they get meanwhile, but not the 404 `no_valid_pool_found` that central would give them.
//!
//! Invariants: central waits only for work of its own process, and for a bounded time. It never waits if a pool exists,
//! because a pool update may visit every zone.

use std::time::Duration;

use ordain_domain::service::guards::fitness::{Reason, Unfit};
use ordain_runtime::health::Condition;
use ordain_store::Store;
use ordain_store::repo::pools;
use tokio_util::sync::CancellationToken;

use super::Assembly;
use super::fitness::Guard;
use crate::deployment::StartError;
use crate::deployment::startup_retry::retry_with_backoff;

/// Longer than a pool update waits for a coordinator without a quorum.
const MAX_WAIT: Duration = Duration::from_secs(20);

impl Assembly {
    /// True if the database has no pool, and this process has a pool file or a name server to make one from.
    pub(super) async fn creates_first_pool(
        &self,
        store: &Store,
        has_mdns: bool,
        condition: &Condition,
    ) -> Result<bool, StartError> {
        let has_name_server = has_mdns && !self.config.mdns.listen.is_empty();
        if self.config.pools_file.is_none() && !has_name_server {
            return Ok(false);
        }
        let has_none = || async { Ok(store.read(|tx| Box::pin(pools::ids(tx))).await?.is_empty()) };
        retry_with_backoff(condition, has_none).await
    }

    pub(super) async fn await_first_pool(&self, pools_applied: &CancellationToken) {
        let unfit = Unfit::new(Reason::NoPool, "the first pool is not created yet");
        self.fitness.report(Guard::FirstPool, Some(unfit));
        if tokio::time::timeout(MAX_WAIT, pools_applied.cancelled()).await.is_err() {
            tracing::warn!("pools are not created yet; starting central without them");
        }
        self.fitness.report(Guard::FirstPool, None);
    }
}
