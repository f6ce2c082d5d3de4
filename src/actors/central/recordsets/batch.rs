//! Batches concurrent recordset changes and small change sets into shared transactions.
//!
//! A change first enters the shared queue, whose batches skip locked zones. If it does not succeed there, it moves to
//! its zone's queue, which waits for the lock and tries a batch, then each change individually.
//!
//! A batch has up to 32 changes, of any zones. On SQLite, which has one write connection, it takes no further change
//! after 200 ms.
//!
//! Invariants:
//! - Each change sees the effects of those before it, and its result is stored under its own idempotency key.
//! - A rejected change writes nothing and does not affect the rest of the batch.
//! - Any other failure rolls back the batch, and its changes are retried individually.
//! - A locked zone never delays changes to other zones.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::changeset::Applied;
use ordain_domain::zone::recordset::Recordset;
use ordain_runtime::telemetry::operation;
use ordain_store::repo::recordsets::{self, ChangeContext, ChangesetContext, RecordsetKey};
use ordain_store::{StoreError, Tx};
use tokio::sync::oneshot;
use tracing::{Instrument as _, Span};

use super::job::{Change, Changed, Job, Request};
use super::prepared::Prepared;
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::batching::{self, BatchGuard, Queues, ZoneQueue};
use crate::actors::central::error::CentralError;
use crate::actors::central::idempotency::Outcomes;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::zone_access::visible;
use crate::actors::central::zones::lag::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault};

/// A queued job and its reply channel.
pub(crate) type Queued = (Arc<Job>, oneshot::Sender<Result<Changed, Fault>>);

pub(crate) fn queues() -> Arc<Queues<ZoneQueue, Queued>> {
    Queues::new("change_recordsets", |central, queue, batch: Vec<Queued>, guard| {
        for (job, _) in &batch {
            operation::add_project(job.cx.caller.project.as_ref());
        }
        match queue {
            ZoneQueue::Shared => Box::pin(central.change_free_zones(batch, guard)),
            ZoneQueue::Zone(_) => Box::pin(central.change_zone(batch, guard)),
        }
    })
}

impl CentralService {
    /// Applies a recordset change, batched with concurrent ones.
    pub(crate) async fn change_recordset(&self, cx: &Cx, change: Change) -> Result<Recordset, Fault> {
        let bytes = change.records().iter().map(String::len).sum();
        let prepared = self.prepare_write(cx, change.zone(), 1, bytes).await?;
        match self.submit(cx, prepared, Request::Single(change)).await? {
            Changed::Single(set) => Ok(*set),
            Changed::Changeset(_) => Err(wrong_result()),
        }
    }

    /// Applies a change set, batched with concurrent changes.
    pub(super) async fn apply_batched(
        &self,
        cx: &Cx,
        prepared: Prepared,
        m: ApplyChangeset,
    ) -> Result<Applied, Fault> {
        match self.submit(cx, prepared, Request::Changeset(m)).await? {
            Changed::Changeset(applied) => Ok(*applied),
            Changed::Single(_) => Err(wrong_result()),
        }
    }

    /// Queues a request, and wakes a worker if it changed the zone.
    async fn submit(&self, cx: &Cx, prepared: Prepared, request: Request) -> Result<Changed, Fault> {
        let job =
            Arc::new(Job { cx: cx.clone(), prepared, request, lag: Lag::default(), span: Span::current() });
        let attempt = || self.changes.call(self, ZoneQueue::Shared, |reply| (Arc::clone(&job), reply));
        let changed = self.run_prepared(cx, &job.prepared, attempt).await?;
        if changed.changes_zone() {
            self.nudge_for(cx, job.request.zone(), &job.lag).await;
        }
        Ok(changed)
    }

    /// Applies the changes to unlocked zones and moves the rest to their per-zone queues.
    async fn change_free_zones(&self, batch: Vec<Queued>, guard: BatchGuard<ZoneQueue, Queued>) {
        let jobs: Vec<_> = batch.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done = self.run_batch(&jobs, false, guard).await.into_iter();
        for (job, reply) in batch {
            if let Some(outcome) = done.next().flatten() {
                // Sending fails only if the caller was cancelled, and then no reply is needed.
                drop(reply.send(outcome));
            } else {
                self.changes.spawn(self, ZoneQueue::Zone(job.request.zone()), (job, reply));
            }
        }
    }

    /// Applies one zone's changes, waiting for its lock.
    async fn change_zone(&self, batch: Vec<Queued>, guard: BatchGuard<ZoneQueue, Queued>) {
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

    async fn run_single(&self, job: &Job) -> Result<Changed, Fault> {
        let Job { cx, prepared, request, lag, .. } = job;
        match request {
            Request::Changeset(m) => {
                let applied =
                    self.once_as(cx, request.name(), |tx| Box::pin(self.apply_in(tx, cx, prepared, m, lag)));
                Ok(Changed::Changeset(Box::new(applied.await?)))
            }
            Request::Single(change) => {
                let set = self.once_as(cx, request.name(), |tx| {
                    Box::pin(async {
                        let context = self.load_context(tx, request).await?;
                        let (context, has_dname) = context.ok_or_else(refusals::zone_not_found)?;
                        let mut writer = ZoneWriter::new(context.zone.clone()).with_dname(has_dname);
                        let set = self.make_change(tx, job, change, context, &mut writer).await?;
                        lag.note(writer.save(tx, self.clock.now()).await?.progress);
                        Ok(set)
                    })
                });
                Ok(Changed::Single(Box::new(set.await?)))
            }
        }
    }

    /// Runs `jobs` in one transaction. `None` marks a job to retry individually, or one skipped for a locked zone or for time.
    async fn run_batch(
        &self,
        jobs: &[Arc<Job>],
        wait_for_locks: bool,
        guard: impl Send + 'static,
    ) -> Vec<Option<Result<Changed, Fault>>> {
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
    ) -> Result<Vec<Option<Changed>>, StoreError> {
        tx.expect_few();
        let end = self.batch_end();
        let contexts = self.load_contexts(tx, jobs, wait_for_locks).await?;
        let mut done = Vec::with_capacity(jobs.len());
        let mut outcomes = Outcomes::default();
        let mut zones: BTreeMap<ZoneId, ChangedZone> = BTreeMap::new();
        for (job, context) in jobs.iter().zip(contexts) {
            let has_time = done.is_empty() || !batching::has_ended(end);
            let Some(context) = context.filter(|_| has_time && !job.cx.is_expired()) else {
                done.push(None);
                continue;
            };
            let zone = zones.entry(job.request.zone()).or_insert_with(|| ChangedZone {
                writer: ZoneWriter::new(context.change.zone.clone()).with_dname(context.has_dname),
                names: HashSet::new(),
            });
            match self.run_job(tx, job, context, zone).instrument(job.span.clone()).await {
                Ok(changed) => {
                    outcomes.add(&job.cx, job.request.name(), &changed)?;
                    job.lag.note(zone.writer.zone().progress);
                    zone.names.extend(changed.name_keys());
                    done.push(Some(changed));
                }
                Err(CentralError::Refused(_)) => done.push(None),
                Err(CentralError::Store(error)) => return Err(error),
            }
        }
        let now = self.clock.now();
        ZoneWriter::save_all(tx, zones.into_values().map(|zone| zone.writer).collect(), now).await?;
        outcomes.save(tx, &self.large_replies, now).await?;
        Ok(done)
    }

    /// Locks the zones and loads each job's context, as it is before the batch. `None` for a missing or skipped zone.
    async fn load_contexts(
        &self,
        tx: &mut dyn Tx,
        jobs: &[Arc<Job>],
        wait_for_locks: bool,
    ) -> Result<Vec<Option<Context>>, StoreError> {
        let subjects: Vec<_> = jobs.iter().map(|job| (job.request.zone(), job.request.subject())).collect();
        let loaded =
            recordsets::load_contexts(tx, &subjects, wait_for_locks, self.config.quota_rules()).await?;
        let new = |(change, has_dname)| Context { change, has_dname, rows: None };
        let mut contexts: Vec<_> = loaded.into_iter().map(|found| found.map(new)).collect();
        // The rest reads the recordsets of all change sets ahead, which saves round trips to PostgreSQL. SQLite has no
        // round trips, so there it would only hold the recordsets of all jobs in memory together.
        if !self.store.is_remote() {
            return Ok(contexts);
        }
        let mut names = Vec::new();
        let mut waiting = Vec::new();
        for (job, context) in jobs.iter().zip(&mut contexts) {
            // A zone with child zones is left out, because its change sets also need the children's names and
            // delegations, which this read does not return.
            if let Some(context) = context.as_mut().filter(|context| !context.change.has_children)
                && let Some(keys) = job.request.changeset_name_keys()
            {
                names.push((job.request.zone(), keys));
                waiting.push(context);
            }
        }
        for (context, rows) in waiting.into_iter().zip(recordsets::load_at_names(tx, &names).await?) {
            context.rows = Some(rows);
        }
        Ok(contexts)
    }

    /// Runs one job of a batch. Its context is loaded again if an earlier job changed one of its names.
    async fn run_job(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        Context { change: mut context, rows, .. }: Context,
        ChangedZone { writer, names }: &mut ChangedZone,
    ) -> Result<Changed, CentralError> {
        let Job { cx, prepared, request, .. } = job;
        match request {
            Request::Single(change) => {
                if names.contains(&change.name_key(&context)) {
                    writer.flush(tx).await?;
                    (context, _) = self.load_context(tx, request).await?.ok_or_else(|| tx.stale("zone"))?;
                }
                context.zone = writer.zone().clone();
                Ok(Changed::Single(Box::new(self.make_change(tx, job, change, context, writer).await?)))
            }
            Request::Changeset(m) => {
                visible(tx, cx, context.zone).await?;
                let is_current = names.is_empty()
                    || request
                        .changeset_name_keys()
                        .is_some_and(|keys| keys.iter().all(|key| !names.contains(key)));
                let mut rows = rows.filter(|_| is_current);
                if rows.is_none()
                    && is_current
                    && !context.has_children
                    && let Some(keys) = request.changeset_name_keys()
                {
                    rows = recordsets::load_at_names(tx, &[(m.zone_id, keys)]).await?.pop();
                }
                let loaded = rows.map(|rows| ChangesetContext {
                    rows,
                    places: HashMap::new(),
                    children: Vec::new(),
                    quotas: context.quotas,
                });
                let effects = self.write_submitted(tx, cx, prepared, m, loaded, writer).await?;
                let zone = writer.zone_when_saved(self.clock.now());
                Ok(Changed::Changeset(Box::new(Applied::bounded(zone, false, effects))))
            }
        }
    }

    /// Locks the zone, and returns what a change is validated against and whether the zone has a DNAME. Returns `None`
    /// if the zone does not exist.
    async fn load_context(
        &self,
        tx: &mut dyn Tx,
        request: &Request,
    ) -> Result<Option<(ChangeContext, bool)>, StoreError> {
        let subjects = [(request.zone(), request.subject())];
        Ok(recordsets::load_contexts(tx, &subjects, true, self.config.quota_rules()).await?.pop().flatten())
    }

    /// Applies a single change. The caller must save `writer`.
    async fn make_change(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        change: &Change,
        context: ChangeContext,
        writer: &mut ZoneWriter,
    ) -> Result<Recordset, CentralError> {
        let context = ChangeContext { zone: visible(tx, &job.cx, context.zone).await?, ..context };
        self.write_single(tx, job, change, context, writer).await
    }
}

/// What a job is validated against.
struct Context {
    change: ChangeContext,
    has_dname: bool,
    /// The recordsets at the names of a change set, if they were read ahead. That is done only for a change set whose
    /// validation needs no other recordsets.
    rows: Option<HashMap<RecordsetKey, Recordset>>,
}

/// A locked zone during a batch.
struct ChangedZone {
    writer: ZoneWriter,
    /// The keys of the names that were changed so far, whose contexts are out of date.
    names: HashSet<String>,
}

fn wrong_result() -> Fault {
    Fault::internal("unknown", "the batch returned the result of another kind of request").and_maybe_done()
}
