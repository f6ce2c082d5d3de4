//! Finds lagging zones for a worker, and stores when each is attempted next.
//!
//! Invariant: a write is fenced by the shard tokens and happens once per tick.

use super::{ZoneWork, fault};
use crate::actors::central::api::work::{FindLagging, LaggingZones, Reschedule};
use crate::actors::central::repair::restore;
use crate::domain::service::shard::Shard;
use crate::domain::service::shard_lease::ShardLease;
use crate::store::repo::{fences, idempotency, zones};
use crate::transport::{Cx, Fault, Handle};

impl Handle<FindLagging> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: FindLagging) -> Result<LaggingZones, Fault> {
        let ranges = &m.leases.iter().map(ShardLease::range).collect::<Vec<_>>();
        let now = self.clock.now();
        // Recovery asks every second, so a fail-over is noticed also while no zone changes.
        restore::notice(&self.store, now).await.map_err(fault)?;
        let (due_by, latest) = (now.minus(m.overdue_by), now.plus(m.max_ahead));
        let found = self.store.read(|tx| Box::pin(zones::lagging(tx, ranges, due_by, latest, m.limit)));
        let found = found.await.map_err(fault)?.into_iter();
        let zones = found.map(|lagging| (lagging.zone.id, lagging.zone.progress, lagging.attempts)).collect();
        Ok(LaggingZones { due_by, zones })
    }
}

impl Handle<Reschedule> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: Reschedule) -> Result<(), Fault> {
        let (m, now) = (&m, self.clock.now());
        let stored = self.store.transact(|tx| {
            Box::pin(async move {
                let shards = m.zones.iter().map(|(zone, ..)| Shard::of(*zone)).collect();
                fences::claim_shards(tx, &m.leases, shards).await?;
                if idempotency::claim(tx, m.tick.as_str(), now).await? {
                    for (zone, attempts, due) in &m.zones {
                        zones::schedule(tx, *zone, *attempts, *due).await?;
                    }
                }
                Ok(())
            })
        });
        stored.await.map_err(fault)
    }
}
