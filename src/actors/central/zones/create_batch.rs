//! Zones of one project that are asked for at the same time come into being in one transaction.
//!
//! A project with a limit has its zones counted, so they come one after the other in any case; what they are decided on is
//! looked at once for all of them.
//!
//! Invariants: a zone that has to do with one before it in the line, which it is, lies above or lies below, is decided on
//! afterwards; so is one that is refused, which has written nothing; if anything else goes wrong none of them is there, and
//! each is tried by itself.

use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tracing::{Instrument as _, Span};

use super::admission;
use super::creation::{self, Created, Draft, NewZone};
use crate::actors::central::CentralService;
use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::batching::{self, BatchGuard, BatchKey, Queues};
use crate::actors::central::error::CentralError;
use crate::actors::central::idempotency::Outcomes;
use crate::actors::central::notifications::Event;
use crate::domain::dns::name::Name;
use crate::domain::ids::ProjectId;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Message as _};

/// A zone that somebody asked for.
#[derive(Debug)]
pub(crate) struct Job {
    cx: Cx,
    new: NewZone,
    span: Span,
}

/// A job in a line, and where its outcome goes.
type Waiting = (Arc<Job>, oneshot::Sender<Result<Created, Fault>>);

/// The line of those who want zones for a project.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct For(ProjectId);

impl BatchKey for For {
    type Item = Waiting;

    fn queues(central: &CentralService) -> &Queues<Self> {
        &central.new_zones
    }

    fn serve(
        self,
        central: &CentralService,
        waiting: Vec<Waiting>,
        guard: BatchGuard<Self>,
    ) -> BoxFuture<'_, ()> {
        Box::pin(central.create_zones(self.0, waiting, guard))
    }
}

impl CentralService {
    /// Creates a zone, with others if others of its project are asked for.
    pub(crate) async fn create_zone(&self, cx: &Cx, new: NewZone) -> Result<Created, Fault> {
        let line = For(new.project.clone());
        let job = Arc::new(Job { cx: cx.clone(), new, span: Span::current() });
        let (to, outcome) = oneshot::channel();
        self.run_batched(line, (job, to)).await;
        batching::outcome(outcome).await
    }

    async fn create_zones(&self, project: ProjectId, waiting: Vec<Waiting>, guard: BatchGuard<For>) {
        let jobs: Vec<_> = waiting.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done = Vec::new();
        if jobs.len() > 1 {
            let all =
                self.store.transact_within(guard, |tx| Box::pin(self.create_all(tx, &project, &jobs))).await;
            done = batching::settled(all, jobs.iter().map(|job| &job.cx));
        }
        let mut done = done.into_iter();
        for (job, to) in waiting {
            let outcome = match done.next() {
                Some(Some(outcome)) => outcome,
                _ if job.cx.is_expired() => Err(Fault::expired()),
                _ => self.create_alone(&job).instrument(job.span.clone()).await,
            };
            // Whoever went away does not want it.
            drop(to.send(outcome));
        }
    }

    async fn create_alone(&self, job: &Job) -> Result<Created, Fault> {
        let Job { cx, new, .. } = job;
        self.once::<CreateZone, _, _>(cx, |tx| {
            Box::pin(async {
                tx.expect_few();
                let created = creation::create(tx, new).await?;
                self.follow_up(tx, cx, &created.zone, new.now).await?;
                Ok(created)
            })
        })
        .await
    }

    /// Creates those that can be; `None` for the others.
    async fn create_all(
        &self,
        tx: &mut dyn Tx,
        project: &ProjectId,
        jobs: &[Arc<Job>],
    ) -> Result<Vec<Option<Created>>, StoreError> {
        tx.expect_few();
        let limits = self.limits();
        let mut names: Vec<&Name> = Vec::with_capacity(jobs.len());
        let places: Vec<_> = jobs
            .iter()
            .map(|job| {
                let name = &job.new.request.name;
                let is_free = !job.cx.is_expired() && !names.iter().any(|other| has_to_do(name, other));
                is_free.then(|| names.push(name))
            })
            .collect();
        let mut plots = admission::survey(tx, &limits, project, &names, true).await?.into_iter();
        let (mut drafts, mut more) = (Vec::with_capacity(jobs.len()), 0);
        for (job, place) in jobs.iter().zip(places) {
            let Some(mut plot) = place.and_then(|()| plots.next()) else {
                drafts.push(None);
                continue;
            };
            plot.count += more;
            let Job { new, span, .. } = &**job;
            let deciding = admission::decide(tx, &limits, new.privileges, project, &new.request, plot);
            match deciding.instrument(span.clone()).await {
                Ok(admitted) => {
                    more += 1;
                    drafts.push(Some(Draft::new(new, &admitted)));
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
            self.follow_up(tx, &job.cx, &created.zone, now).await?;
            outcomes.add(&job.cx, CreateZone::NAME, created)?;
        }
        outcomes.keep(tx, now).await?;
        Ok(drafts.into_iter().map(|draft| Some(draft?.created)).collect())
    }

    /// What else is written when there is a new zone.
    async fn follow_up(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: &Zone,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        self.first_transfer(tx, zone).await?;
        self.emit(tx, cx, Event::ZoneCreated(zone), now).await
    }
}

/// True if one of them is the other, or lies below it.
fn has_to_do(one: &Name, other: &Name) -> bool {
    one == other || one.is_below(other) || other.is_below(one)
}
