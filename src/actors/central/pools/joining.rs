//! Gives a joining name server its NS record once it serves all zones; see [`ordain_domain::pool::joining`].

use ordain_domain::ids::PoolId;
use ordain_domain::pool::joining;
use ordain_domain::time::Timestamp;
use ordain_store::Tx;
use ordain_store::repo::{lagging, pool_work, pools, zones};

use super::apply::{self, Fence, PoolUpdateError};
use crate::actors::central::CentralService;

/// The zones that one pass propagates again.
const MAX_REPEATED: u32 = 500;

impl CentralService {
    /// Admits the servers that are ready, and has the producer write their records. Returns true if it has admitted one.
    pub(super) async fn admit_servers(&self, fence: Fence) -> Result<bool, PoolUpdateError> {
        let mut has_admitted = false;
        for id in self.store.read(|tx| Box::pin(pools::with_attribute(tx, joining::ATTRIBUTE_PREFIX))).await?
        {
            let now = self.clock.now();
            has_admitted |= self.store.transact(|tx| Box::pin(self.admit(tx, id, fence, now))).await?;
        }
        Ok(has_admitted)
    }

    async fn admit(
        &self,
        tx: &mut dyn Tx,
        id: PoolId,
        fence: Fence,
        now: Timestamp,
    ) -> Result<bool, PoolUpdateError> {
        fence.claim(tx).await?;
        let Some(pool) = pools::get(tx, id).await? else { return Ok(false) };
        if pool_work::is_unfinished(tx, id, pool.version).await? {
            return Ok(false);
        }
        for (name, server) in joining::servers(&pool) {
            let unserved = lagging::unserved(tx, id, server.id, MAX_REPEATED).await?;
            if unserved.is_empty() {
                let mut admitted = pool.clone();
                joining::admit(&mut admitted, &name);
                let options = apply::Options {
                    notices: apply::Notices::of(self.emitter.clone()),
                    ..apply::Options::default()
                };
                let admitted = apply::put(tx, &admitted, None, now, &options).await?;
                pool_work::hand_over(tx, id, admitted.version, now).await?;
                tracing::info!(pool = pool.name, server = %name, "a name server serves all zones, and enters the NS records");
                return Ok(true);
            }
            // A zone that was under way when the server joined has become ACTIVE without it.
            let forgotten = unserved.into_iter().filter_map(|(id, is_forgotten)| is_forgotten.then_some(id));
            let forgotten = Vec::from_iter(forgotten);
            if !forgotten.is_empty() {
                zones::mark_pending(tx, &forgotten).await?;
            }
        }
        Ok(false)
    }
}
