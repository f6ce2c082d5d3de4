//! Handler for [`ResumePools`], which finishes interrupted pool updates and admits joining name servers.
//!
//! Invariants: work resumes after the last committed batch, under the caller's fencing token.

use ordain_store::repo::{fences, pool_work, pools as rows};

use super::apply::{self, Fence, PoolUpdateError};
use crate::actors::central::CentralService;
use crate::actors::central::api::pools::ResumePools;
use crate::actors::central::error::CentralError;
use crate::transport::{Cx, Fault, Handle};

/// Name of the fenced resource.
const RESOURCE: &str = "pool_work";

impl Handle<ResumePools> for CentralService {
    async fn handle(&self, cx: &Cx, m: ResumePools) -> Result<bool, Fault> {
        self.allow_housekeeping(cx)?;
        let (now, token) = (self.clock.now(), m.token);
        // Usually there is no work, so check with a read before starting a write transaction.
        let idle = self.store.read(|tx| {
            Box::pin(async move { Ok::<_, CentralError>(pool_work::due(tx, now).await?.is_none()) })
        });
        let fence = Fence { resource: RESOURCE, token: Some(token) };
        if idle.await? {
            return self.admit_servers(fence).await.map_err(fault);
        }
        let due = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, RESOURCE, token).await?;
                    let Some(work) = pool_work::due(tx, now).await? else { return Ok(None) };
                    let pool = rows::get(tx, work.pool).await?;
                    Ok::<_, CentralError>(pool.map(|pool| (work, pool)))
                })
            })
            .await?;
        let Some((work, pool)) = due else { return Ok(false) };
        let limit = usize::try_from(m.batches).unwrap_or(usize::MAX);
        match apply::sync_ns_records(&self.store, self.clock, &pool, fence, work.after, limit).await {
            Ok(zones) => {
                tracing::info!(
                    pool = pool.name,
                    zones = zones.len(),
                    "resumed pool update: applied NS records to zones"
                );
                Ok(true)
            }
            // The newer update has recorded its own pending work.
            Err(PoolUpdateError::Overtaken { .. }) => Ok(true),
            Err(error) => Err(fault(error)),
        }
    }
}

fn fault(error: PoolUpdateError) -> Fault {
    match error {
        PoolUpdateError::Store(error) => CentralError::from(error).into(),
        error => Fault::internal("unknown", error.to_string()),
    }
}
