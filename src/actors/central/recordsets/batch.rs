//! Batches concurrent recordset changes into shared transactions.
//!
//! A change first enters the shared queue, whose batches skip locked zones. If it does not succeed there, it moves to
//! its zone's queue, which waits for the lock and tries a batch, then each change individually.
//!
//! Invariants:
//! - Each change sees the effects of those before it, and its result is stored under its own idempotency key.
//! - A rejected change writes nothing and does not affect the rest of the batch.
//! - Any other failure rolls back the batch, and its changes are retried individually.
//! - A locked zone never delays changes to other zones.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tracing::{Instrument as _, Span};

use super::writer::ZoneWriter;
use crate::actors::central::api::recordsets::{CreateRecordset, DeleteRecordset, UpdateRecordset};
use crate::actors::central::batching::{self, BatchGuard, BatchKey, Queues};
use crate::actors::central::error::CentralError;
use crate::actors::central::idempotency::Outcomes;
use crate::actors::central::zones::handlers::visible;
use crate::actors::central::zones::wakeup::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::status::Status;
use crate::store::repo::recordsets::{self, ChangeContext, Subject};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Message as _};

#[derive(Debug)]
pub(crate) enum Change {
    Create(RecordsetId, CreateRecordset),
    Update(UpdateRecordset),
    Delete(DeleteRecordset),
}

impl Change {
    const fn zone(&self) -> ZoneId {
        match self {
            Self::Create(_, m) => m.zone_id,
            Self::Update(m) => m.zone_id,
            Self::Delete(m) => m.zone_id,
        }
    }

    const fn subject(&self) -> Subject<'_> {
        match self {
            Self::Create(_, m) => Subject::New(&m.name),
            Self::Update(m) => Subject::Old(m.id),
            Self::Delete(m) => Subject::Old(m.id),
        }
    }

    /// Lookup key of the affected owner name; empty if the recordset does not exist.
    fn name_key(&self, context: &ChangeContext) -> String {
        match self {
            Self::Create(_, m) => m.name.key(),
            Self::Update(_) | Self::Delete(_) => {
                context.set.as_ref().map_or_else(String::new, |set| set.name.key())
            }
        }
    }

    const fn name(&self) -> &'static str {
        match self {
            Self::Create(..) => CreateRecordset::NAME,
            Self::Update(_) => UpdateRecordset::NAME,
            Self::Delete(_) => DeleteRecordset::NAME,
        }
    }
}

/// A change with its request context.
#[derive(Debug)]
pub(crate) struct Job {
    cx: Cx,
    change: Change,
    lag: Lag,
    span: Span,
}

/// A queued job and its reply channel.
type Queued = (Arc<Job>, oneshot::Sender<Result<Recordset, Fault>>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ChangeQueue {
    /// The queue that every change enters first.
    Shared,
    /// Changes whose zone was locked, or that must be retried individually.
    Zone(ZoneId),
}

impl BatchKey for ChangeQueue {
    type Item = Queued;

    fn queues(central: &CentralService) -> &Queues<Self> {
        &central.changes
    }

    fn serve(
        self,
        central: &CentralService,
        batch: Vec<Queued>,
        guard: BatchGuard<Self>,
    ) -> BoxFuture<'_, ()> {
        match self {
            Self::Shared => Box::pin(central.change_free_zones(batch, guard)),
            Self::Zone(_) => Box::pin(central.change_zone(batch, guard)),
        }
    }
}

impl CentralService {
    /// Applies a recordset change, batched with concurrent ones, and wakes a worker.
    pub(crate) async fn change_recordset(&self, cx: &Cx, change: Change) -> Result<Recordset, Fault> {
        let zone = change.zone();
        let job = Arc::new(Job { cx: cx.clone(), change, lag: Lag::default(), span: Span::current() });
        let (reply, outcome) = oneshot::channel();
        self.run_batched(ChangeQueue::Shared, (Arc::clone(&job), reply)).await;
        let changed = batching::outcome(outcome).await?;
        // Creating or deleting an empty recordset does not change the published zone.
        let changes_zone = matches!(job.change, Change::Update(_)) || changed.status == Status::Pending;
        if changes_zone {
            self.nudge_for(cx, zone, &job.lag).await;
        }
        Ok(changed)
    }

    /// Applies the changes to unlocked zones and moves the rest to their per-zone queues.
    async fn change_free_zones(&self, batch: Vec<Queued>, guard: BatchGuard<ChangeQueue>) {
        let jobs: Vec<_> = batch.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done = self.run_batch(&jobs, false, guard).await.into_iter();
        for (job, reply) in batch {
            if let Some(outcome) = done.next().flatten() {
                // The caller may have been cancelled.
                drop(reply.send(outcome));
            } else {
                self.spawn_batched(ChangeQueue::Zone(job.change.zone()), (job, reply));
            }
        }
    }

    /// Applies one zone's changes, waiting for its lock.
    async fn change_zone(&self, batch: Vec<Queued>, guard: BatchGuard<ChangeQueue>) {
        let jobs: Vec<_> = batch.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done =
            if jobs.len() > 1 { self.run_batch(&jobs, true, ()).await } else { Vec::new() }.into_iter();
        for (job, reply) in batch {
            let outcome = match done.next() {
                Some(Some(outcome)) => outcome,
                _ if job.cx.is_expired() => Err(Fault::expired()),
                _ => self.run_single(&job).instrument(job.span.clone()).await,
            };
            drop(reply.send(outcome));
        }
        drop(guard);
    }

    async fn run_single(&self, job: &Job) -> Result<Recordset, Fault> {
        self.once_as(&job.cx, job.change.name(), |tx| {
            Box::pin(async {
                let context = self.load_context(tx, job).await?.ok_or_else(refusals::zone_not_found)?;
                let mut writer = ZoneWriter::new(context.zone.clone());
                let changed = self.make_change(tx, job, context, &mut writer).await?;
                writer.save(tx, self.clock.now()).await?;
                Ok(changed)
            })
        })
        .await
    }

    /// Runs `jobs` in one transaction. `None` marks a job to retry individually, or one skipped for a locked zone.
    async fn run_batch(
        &self,
        jobs: &[Arc<Job>],
        wait_for_locks: bool,
        guard: impl Send + 'static,
    ) -> Vec<Option<Result<Recordset, Fault>>> {
        let done = self
            .store
            .transact_within(guard, |tx| Box::pin(self.run_batch_in(tx, jobs, wait_for_locks)))
            .await;
        batching::split_results(done, jobs.iter().map(|job| &job.cx))
    }

    async fn run_batch_in(
        &self,
        tx: &mut dyn Tx,
        jobs: &[Arc<Job>],
        wait_for_locks: bool,
    ) -> Result<Vec<Option<Recordset>>, StoreError> {
        tx.expect_few();
        let changes: Vec<_> = jobs.iter().map(|job| (job.change.zone(), job.change.subject())).collect();
        let rules = self.config.quota_rules();
        let contexts = match wait_for_locks {
            true => recordsets::load_change_contexts(tx, &changes, rules).await?,
            false => recordsets::try_load_change_contexts(tx, &changes, rules).await?,
        };
        let mut done = Vec::with_capacity(jobs.len());
        let mut outcomes = Outcomes::default();
        let mut writers: BTreeMap<ZoneId, ZoneWriter> = BTreeMap::new();
        // The owner names that were changed so far, whose contexts are out of date.
        let mut names = HashSet::new();
        for (job, context) in jobs.iter().zip(contexts) {
            let Some(mut context) = context.filter(|_| !job.cx.is_expired()) else {
                done.push(None);
                continue;
            };
            let zone = context.zone.id;
            let name = (zone, job.change.name_key(&context));
            if let Some(writer) = writers.get_mut(&zone) {
                if names.contains(&name) {
                    writer.flush(tx).await?;
                    let Some(now) = self.load_context(tx, job).await? else { return Err(tx.stale("zone")) };
                    context = now;
                }
                context.zone = writer.zone().clone();
            }
            let writer = writers.entry(zone).or_insert_with(|| ZoneWriter::new(context.zone.clone()));
            match self.make_change(tx, job, context, writer).instrument(job.span.clone()).await {
                Ok(changed) => {
                    outcomes.add(&job.cx, job.change.name(), &changed)?;
                    names.insert(name);
                    done.push(Some(changed));
                }
                Err(CentralError::Refused(_)) => done.push(None),
                Err(CentralError::Store(error)) => return Err(error),
            }
        }
        let now = self.clock.now();
        ZoneWriter::save_all(tx, writers.into_values().collect(), now).await?;
        outcomes.save(tx, now).await?;
        Ok(done)
    }

    /// Locks the zone and loads the state that a change is validated against. `None` if the zone is missing.
    async fn load_context(&self, tx: &mut dyn Tx, job: &Job) -> Result<Option<ChangeContext>, StoreError> {
        recordsets::load_change_context(
            tx,
            job.change.zone(),
            job.change.subject(),
            self.config.quota_rules(),
        )
        .await
    }

    /// Applies a change. The caller must save `writer`.
    async fn make_change(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        context: ChangeContext,
        writer: &mut ZoneWriter,
    ) -> Result<Recordset, CentralError> {
        let Job { cx, change, lag, .. } = job;
        let context = ChangeContext { zone: visible(tx, cx, context.zone).await?, ..context };
        let changed = match change {
            Change::Create(id, m) => self.create_recordset_in(tx, cx, context, *id, m, writer).await,
            Change::Update(m) => self.update_recordset_in(tx, cx, context, m, writer).await,
            Change::Delete(_) => self.delete_recordset_in(tx, cx, context, writer).await,
        }?;
        lag.note(writer.zone().progress);
        Ok(changed)
    }
}
