//! Shares the read connections fairly between projects, and stops a tenant's read at its request's deadline.
//!
//! Every [`Store::read`](super::Store::read) passes here, so a new request cannot lack the limit. The services' own
//! reads, such as those for DNS answers, and the batches that serve several projects at once are not limited.

use std::time::Duration;

use futures::future::BoxFuture;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use ordain_runtime::telemetry::operation::Tenant;
use tokio::time::Instant;

use super::{Connections, StoreError};

#[derive(Debug, Clone)]
pub(super) struct TenantReads {
    limit: FairLimit,
    max_wait: Duration,
}

impl TenantReads {
    pub(super) fn new(connections: Connections, is_remote: bool) -> Self {
        let running = if is_remote { connections.pool } else { connections.readers };
        // The transport's permits bound the reads that wait.
        Self { limit: FairLimit::new(Limits { running, ..Limits::NONE }), max_wait: connections.patience }
    }

    /// Waits until the tenant may use one more connection. Boxed, so that it is compiled once.
    #[inline(never)]
    pub(super) fn permit<'a>(&'a self, tenant: &'a Tenant) -> BoxFuture<'a, Result<Permit, StoreError>> {
        Box::pin(async move {
            let latest = Instant::now() + self.max_wait;
            match self.limit.acquire(&tenant.project, tenant.deadline.unwrap_or(latest).min(latest)).await {
                _ if tenant.deadline.is_some_and(|at| Instant::now() >= at) => {
                    Err(StoreError::deadline_passed())
                }
                Ok(permit) => Ok(permit),
                Err(_) => Err(StoreError::Unavailable {
                    reason: "timed out waiting for the project's share of the read connections".into(),
                }),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures::poll;
    use ordain_domain::ids::ProjectId;
    use ordain_runtime::telemetry::operation;

    use super::*;
    use crate::Store;

    const DEADLINE: Duration = Duration::from_secs(10);

    /// A read that never ends by itself, or one that ends immediately.
    async fn read(store: &Store, project: &str, is_endless: bool) -> Result<(), StoreError> {
        let tenant =
            Tenant { project: Some(ProjectId::new(project)), deadline: Some(Instant::now() + DEADLINE) };
        let read = store.read(|_| Box::pin(async move { if is_endless { pending().await } else { Ok(()) } }));
        operation::scope_of_request("test", None, Some(tenant), read).await
    }

    #[tokio::test(start_paused = true)]
    async fn one_project_leaves_connections_for_others_and_stops_at_its_deadline() {
        let store = Store::open("sqlite::memory:").await.unwrap();
        let begun = Instant::now();
        let mut flood = futures::future::join_all((0..30).map(|_| read(&store, "a", true)));
        assert!(poll!(&mut flood).is_pending());
        assert_eq!(store.tenant_reads.limit.running(), Connections::default().readers / 2);
        read(&store, "b", false).await.unwrap();
        store.check().await.unwrap();
        assert!(begun.elapsed() < DEADLINE);

        assert!(flood.await.into_iter().all(|read| read == Err(StoreError::deadline_passed())));
        assert_eq!((begun.elapsed(), store.tenant_reads.limit.running()), (DEADLINE, 0));
    }
}
