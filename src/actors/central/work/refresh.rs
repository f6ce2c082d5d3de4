//! Hands out refreshes of secondary zones and collects their results.
//!
//! Invariants:
//! - During a refresh the due time is kept slightly ahead, so another worker takes over if the first one dies.
//! - A zone that arrives in parts is published whole or not at all.

use std::time::Duration;

use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{Problem, Source};
use ordain_runtime::sync::uploads::UploadError;
use ordain_store::StoreError;
use ordain_store::repo::{fences, idempotency, refreshes};

use super::ZoneWork;
use super::content::Content;
use super::refresh_write::{Finish, lock_secondary};
use crate::actors::central::CentralService;
use crate::actors::central::api::Central;
use crate::actors::central::api::refresh::{FailRefresh, NO_USABLE_ANSWER};
use crate::actors::central::api::work::{
    AddZonePart, BeginRefresh, ClaimRefreshes, ExtendRefresh, FinishRefresh, RefreshJob, RefreshOutcome,
    RefreshResult, Transferred, TransferredSet,
};
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle, Service as _};

/// How long a claimed zone may be queued in a worker before it becomes due again.
const QUEUE_LEASE: Duration = Duration::from_secs(60);
/// How far the due time is moved ahead during a refresh.
pub(super) const REFRESH_LEASE: Duration = Duration::from_secs(15);

impl Handle<ClaimRefreshes> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: ClaimRefreshes) -> Result<Vec<ZoneId>, Fault> {
        let ranges = &m.leases.iter().map(ShardLease::range).collect::<Vec<_>>();
        let (m, now) = (&m, self.clock.now());
        let due = self.store.read(|tx| {
            tx.expect_one();
            Box::pin(refreshes::due(tx, ranges, now, m.limit))
        });
        let due = &due.await?;
        if due.is_empty() {
            return Ok(Vec::new());
        }
        let claimed = self.store.transact(|tx| {
            Box::pin(async move {
                fences::claim_shards(tx, &m.leases, due.iter().map(|zone| Shard::of(*zone)).collect())
                    .await?;
                if !idempotency::claim(tx, m.tick.as_str(), now).await? {
                    return Ok(Vec::new());
                }
                refreshes::hold(tx, due, now.plus(QUEUE_LEASE)).await?;
                Ok::<_, StoreError>(due.clone())
            })
        });
        Ok(claimed.await?)
    }
}

impl Handle<BeginRefresh> for ZoneWork {
    async fn handle(&self, _cx: &Cx, BeginRefresh(id): BeginRefresh) -> Result<Option<RefreshJob>, Fault> {
        let held = self.clock.now().plus(REFRESH_LEASE);
        let job = self.store.transact(|tx| {
            Box::pin(async move {
                let Some((zone, refresh)) = lock_secondary(tx, id).await? else { return Ok(None) };
                refreshes::hold(tx, &[id], held).await?;
                let serial = zone.transferred_at.map(|_| zone.serial);
                Ok::<_, StoreError>(Some(RefreshJob {
                    name: zone.name,
                    masters: zone.masters,
                    serial,
                    forced: refresh.forced,
                    held,
                }))
            })
        });
        Ok(job.await?)
    }
}

impl Handle<ExtendRefresh> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: ExtendRefresh) -> Result<Option<Timestamp>, Fault> {
        let until = self.clock.now().plus(REFRESH_LEASE);
        let extended = self.store.transact(|tx| Box::pin(refreshes::extend_lease(tx, m.zone, m.held, until)));
        Ok(extended.await?.then_some(until))
    }
}

impl Handle<AddZonePart> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: AddZonePart) -> Result<Option<InstanceId>, Fault> {
        let size = |set: &TransferredSet| {
            set.name.as_str().len() + set.records.iter().map(String::len).sum::<usize>()
        };
        let bytes = m.sets.iter().map(size).sum();
        self.uploads.add(m.upload, m.index, m.sets, bytes).map_err(upload_fault)?;
        Ok(self.instance)
    }
}

impl Handle<FinishRefresh> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: FinishRefresh) -> Result<RefreshOutcome, Fault> {
        let finish = Finish { work: self, id: m.zone, held: m.held, min_interval: m.min_interval };
        let outcome = match m.result {
            RefreshResult::Transferred(transferred) => {
                let Transferred { soa, forced, earlier_parts: (upload, count), last_part } = *transferred;
                let parts = self.uploads.take(upload, count).map_err(upload_fault)?;
                // Indexing a large zone is CPU-bound.
                let index = move || Content::new(soa, parts.into_iter().flatten().chain(last_part));
                let content = tokio::task::spawn_blocking(index).await;
                let content = content.map_err(|error| Fault::internal("unknown", error.to_string()))?;
                finish.content(content, forced).await
            }
            RefreshResult::UpToDate => finish.unchanged(None).await,
            RefreshResult::Behind => finish.unchanged(Some(&problem(NO_USABLE_ANSWER.into(), None))).await,
            RefreshResult::Failed(errors) => {
                finish.failure(&problem(NO_USABLE_ANSWER.into(), Some(errors)), false).await
            }
        };
        Ok(outcome?)
    }
}

impl Handle<FailRefresh> for CentralService {
    async fn handle(&self, cx: &Cx, m: FailRefresh) -> Result<RefreshOutcome, Fault> {
        expect_worker(cx)?;
        let finish = Finish { work: &self.work, id: m.zone, held: m.held, min_interval: m.min_interval };
        let problem = problem(m.summary, Some(m.detail));
        let outcome = if m.is_confirmed {
            finish.unchanged(Some(&problem)).await
        } else {
            finish.failure(&problem, m.has_lower_serial).await
        };
        Ok(outcome?)
    }
}

const fn problem(summary: String, detail: Option<String>) -> Problem {
    Problem { source: Source::Masters, summary, detail }
}

fn upload_fault(error: UploadError) -> Fault {
    match error {
        UploadError::Missing => {
            Fault::conflict("parts_missing", "earlier parts of the transferred zone were lost")
        }
        UploadError::TooLarge => Fault::too_large("message_too_long", "the transferred zone exceeds 2 GiB"),
        UploadError::Busy => Fault::overloaded(Central::NAME),
    }
}
