//! Finds lagging zones for a worker, and stores when each is attempted next.
//!
//! Invariant: a write is fenced by the shard tokens and happens once per tick.

use std::time::Duration;

use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::repo::{fences, idempotency, zones};

use super::ZoneWork;
use crate::actors::central::CentralService;
use crate::actors::central::api::work::{FindLagging, LaggingZones, Reschedule};
use crate::actors::central::policy::authorize::expect_worker;
use crate::actors::central::repair::restore;
use crate::actors::worker::api::audit::AuditRecentZones;
use crate::transport::{Cx, Fault, Handle};

/// After this time, the audit of all zones has made that of the most recent ones needless.
const RECENT_RESTORE: Duration = Duration::from_secs(300);

impl Handle<FindLagging> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindLagging) -> Result<LaggingZones, Fault> {
        expect_worker(cx)?;
        let known = *self.work.restored_at.lock();
        let lagging = self.work.handle(cx, m).await?;
        let noticed = self.work.restored_at.lock().filter(|at| Some(*at) != known);
        // This request shows that a worker runs, which is not yet so when a starting central notices a restore.
        if noticed.is_some_and(|at| self.clock.now().since(at) < RECENT_RESTORE) {
            let worker = self.worker.clone();
            drop(spawn_boxed(async move {
                if let Err(fault) = worker.call(&Cx::system(RECENT_RESTORE), AuditRecentZones).await {
                    tracing::info!(%fault, "failed to audit the most recent zones first");
                }
            }));
        }
        Ok(lagging)
    }
}

impl Handle<FindLagging> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: FindLagging) -> Result<LaggingZones, Fault> {
        let ranges = &m.leases.iter().map(ShardLease::range).collect::<Vec<_>>();
        let now = self.clock.now();
        // Recovery asks every second, so a fail-over is noticed also while no zone changes.
        let restored_at = restore::notice(&self.store, now).await?;
        *self.restored_at.lock() = restored_at;
        let (due_by, latest) = (now.minus(m.overdue_by), now.plus(m.max_ahead));
        let found = self.store.read(|tx| {
            tx.expect_one();
            Box::pin(zones::lagging(tx, ranges, due_by, latest, m.limit))
        });
        let found = found.await?.into_iter();
        let zones = found.map(|lagging| (lagging.zone.id, lagging.zone.progress, lagging.attempts)).collect();
        Ok(LaggingZones { due_by, zones })
    }
}

impl Handle<Reschedule> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: Reschedule) -> Result<(), Fault> {
        let (m, now) = (&m, self.clock.now());
        let free = self.store.transact(|tx| {
            Box::pin(async move {
                let shards = m.zones.iter().map(|(zone, ..)| Shard::of(*zone)).collect();
                fences::claim_shards(tx, &m.leases, shards).await?;
                match idempotency::claim(tx, m.tick.as_str(), now).await? {
                    true => zones::schedule_free(tx, &m.zones).await,
                    false => Ok(Vec::new()),
                }
            })
        });
        // A transaction that waits for one zone holds no other, whose writers would wait too.
        for (zone, attempts, due) in free.await? {
            let locked = self.store.transact(|tx| {
                Box::pin(async move {
                    fences::claim_shards(tx, &m.leases, std::iter::once(Shard::of(zone)).collect()).await?;
                    zones::schedule(tx, zone, attempts, due).await
                })
            });
            locked.await?;
        }
        Ok(())
    }
}
