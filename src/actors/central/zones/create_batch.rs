//! Batches a project's concurrent zone creations into one transaction.
//!
//! The zone quota serializes a project's creations anyway, so a batch loads their admission data only once.
//!
//! Invariants:
//! - A zone that is rejected, or that equals or nests with an earlier one in the batch, is retried individually.
//! - Any other failure rolls back the batch, and all its zones are retried individually.

use std::sync::Arc;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::activity::ChangeKind;
use ordain_runtime::telemetry::operation;
use ordain_store::repo::activity;
use ordain_store::{StoreError, Tx};
use tokio::sync::oneshot;
use tracing::{Instrument as _, Span};

use super::admission;
use super::creation::{self, Created, Draft, NewZone};
use crate::actors::central::CentralService;
use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::batching::{self, BatchGuard, Queues};
use crate::actors::central::error::CentralError;
use crate::actors::central::idempotency::Outcomes;
use crate::actors::central::notifications::Event;
use crate::actors::central::writer::author;
use crate::transport::{Cx, Fault, Message as _};

/// A zone creation with its request context.
#[derive(Debug)]
pub(crate) struct Job {
    cx: Cx,
    new: NewZone,
    span: Span,
}

/// A queued job and its reply channel.
pub(crate) type Queued = (Arc<Job>, oneshot::Sender<Result<Created, Fault>>);

pub(crate) fn queues() -> Arc<Queues<ProjectId, Queued>> {
    Queues::new("create_zone", |central, project, batch, guard| {
        Box::pin(central.create_zones(project, batch, guard))
    })
}

impl CentralService {
    /// Creates a zone, batched with the project's concurrent creations.
    pub(crate) async fn create_zone(&self, cx: &Cx, new: NewZone) -> Result<Created, Fault> {
        let project = new.project.clone();
        let job = Arc::new(Job { cx: cx.clone(), new, span: Span::current() });
        self.new_zones.call(self, project, |reply| (job, reply)).await
    }

    async fn create_zones(
        &self,
        project: ProjectId,
        batch: Vec<Queued>,
        guard: BatchGuard<ProjectId, Queued>,
    ) {
        operation::add_project(Some(&project));
        let jobs: Vec<_> = batch.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done = Vec::new();
        if jobs.len() > 1 {
            let all =
                self.store.transact_within(guard, |tx| Box::pin(self.create_all(tx, &project, &jobs))).await;
            done = batching::split_results(all, jobs.iter().map(|job| &job.cx));
        }
        let mut done = done.into_iter();
        for (job, reply) in batch {
            let outcome = match done.next() {
                Some(Some(outcome)) => outcome,
                _ if job.cx.is_expired() => Err(Fault::expired()),
                _ => self.create_single(&job).instrument(job.span.clone()).await,
            };
            // The caller may have been cancelled.
            drop(reply.send(outcome));
        }
    }

    async fn create_single(&self, job: &Job) -> Result<Created, Fault> {
        let Job { cx, new, .. } = job;
        self.once::<CreateZone, _, _>(cx, |tx| {
            Box::pin(async {
                tx.expect_few();
                let created = creation::create(tx, new).await?;
                self.after_create(tx, cx, &created.zone, new.now).await?;
                Ok(created)
            })
        })
        .await
    }

    /// Creates the admissible zones and returns `None` for the others.
    async fn create_all(
        &self,
        tx: &mut dyn Tx,
        project: &ProjectId,
        jobs: &[Arc<Job>],
    ) -> Result<Vec<Option<Created>>, StoreError> {
        tx.expect_few();
        let limits = self.limits();
        let mut names: Vec<&Name> = Vec::with_capacity(jobs.len());
        let included: Vec<_> = jobs
            .iter()
            .map(|job| {
                let name = &job.new.request.name;
                let is_free = !job.cx.is_expired() && !names.iter().any(|other| overlaps(name, other));
                is_free.then(|| names.push(name))
            })
            .collect();
        let (plots, database) = admission::load_admission_data(tx, &limits, project, &names, true).await?;
        let mut plots = plots.into_iter();
        let (mut drafts, mut admitted_count) = (Vec::with_capacity(jobs.len()), 0);
        for (job, is_included) in jobs.iter().zip(included) {
            let Some(mut plot) = is_included.and_then(|()| plots.next()) else {
                drafts.push(None);
                continue;
            };
            plot.count += admitted_count;
            let Job { new, span, .. } = &**job;
            let deciding = async {
                let (request, database) = (&new.request, database.clone());
                let admitted =
                    admission::decide(tx, &limits, new.privileges, project, request, plot, database).await?;
                new.expect_valid(tx, &admitted).await.map(|()| admitted)
            };
            match deciding.instrument(span.clone()).await {
                Ok(admitted) => {
                    admitted_count += 1;
                    let mut draft = Draft::new(new, &admitted);
                    draft.add_ns_addresses(tx, &admitted.pool).await?;
                    draft.add_parents_ptrs(tx).await?;
                    drafts.push(Some(draft));
                }
                Err(CentralError::Refused(_)) => drafts.push(None),
                Err(CentralError::Store(error)) => return Err(error),
            }
        }
        let (now, admitted): (_, Vec<&Draft>) = (self.clock.now(), drafts.iter().flatten().collect());
        creation::write(tx, &admitted, now).await?;
        let mut outcomes = Outcomes::default();
        for (job, draft) in jobs.iter().zip(&drafts) {
            let Some(Draft { created, .. }) = draft else { continue };
            self.after_create(tx, &job.cx, &created.zone, now).await?;
            outcomes.add(&job.cx, CreateZone::NAME, created)?;
        }
        outcomes.save(tx, &self.large_replies, now).await?;
        Ok(drafts.into_iter().map(|draft| Some(draft?.created)).collect())
    }

    /// Schedules a secondary zone's first transfer, journals who made the zone, and emits the creation event.
    pub(crate) async fn after_create(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: &Zone,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        self.schedule_first_transfer(tx, zone).await?;
        activity::mark(tx, zone, ChangeKind::Created, now, &author(cx)).await?;
        self.emit(tx, cx, Event::ZoneCreated(zone), now).await
    }
}

/// Whether the names are equal or one is below the other.
fn overlaps(one: &Name, other: &Name) -> bool {
    one == other || one.is_below(other) || other.is_below(one)
}
