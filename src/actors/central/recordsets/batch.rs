//! Changes of recordsets that come at the same time share a transaction.
//!
//! ```text
//!   everybody's line ──► all whose zone is free, in one transaction ──► done
//!                                      │ not done
//!                                      └──► the zone's own line, which waits for the zone ──► together, else each by itself
//! ```
//!
//! Invariants: each change is decided on what those before it left behind, and kept under its own key; a refused one has
//! written nothing, so that the others stand; if anything else goes wrong nothing of it is done, and each is tried by itself;
//! a zone that somebody holds keeps no change of another zone waiting.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tracing::{Instrument as _, Span};

use super::write_set::Sheet;
use crate::actors::central::api::recordsets::{CreateRecordset, DeleteRecordset, UpdateRecordset};
use crate::actors::central::batching::{self, BatchGuard, BatchKey, Queues};
use crate::actors::central::error::CentralError;
use crate::actors::central::idempotency::Outcomes;
use crate::actors::central::zones::handlers::visible;
use crate::actors::central::zones::wakeup::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::status::Status;
use crate::store::repo::recordsets::{self, Ground, Subject};
use crate::store::repo::zones;
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Message as _};

/// A change of a recordset.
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

    /// The key of the name that it is about; empty if there is no such recordset.
    fn name_key(&self, ground: &Ground) -> String {
        match self {
            Self::Create(_, m) => m.name.key(),
            Self::Update(_) | Self::Delete(_) => {
                ground.set.as_ref().map_or_else(String::new, |set| set.name.key())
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

/// A change that somebody asked for.
#[derive(Debug)]
pub(crate) struct Job {
    cx: Cx,
    change: Change,
    lag: Lag,
    span: Span,
}

/// A job in a line, and where its outcome goes.
type Waiting = (Arc<Job>, oneshot::Sender<Result<Recordset, Fault>>);

/// Whose line it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Whose {
    /// Everybody's, who comes here first.
    Everybody,
    /// Of those whose zone was held by somebody else, or whose change is to be looked at by itself.
    Zone(ZoneId),
}

impl BatchKey for Whose {
    type Item = Waiting;

    fn queues(central: &CentralService) -> &Queues<Self> {
        &central.changes
    }

    fn serve(
        self,
        central: &CentralService,
        waiting: Vec<Waiting>,
        guard: BatchGuard<Self>,
    ) -> BoxFuture<'_, ()> {
        match self {
            Self::Everybody => Box::pin(central.change_free_zones(waiting, guard)),
            Self::Zone(_) => Box::pin(central.change_zone(waiting, guard)),
        }
    }
}

impl CentralService {
    /// Makes a change of a recordset, with others if others come, and tells a worker of it.
    pub(crate) async fn change_recordset(&self, cx: &Cx, change: Change) -> Result<Recordset, Fault> {
        let zone = change.zone();
        let job = Arc::new(Job { cx: cx.clone(), change, lag: Lag::default(), span: Span::current() });
        let (to, outcome) = oneshot::channel();
        self.run_batched(Whose::Everybody, (Arc::clone(&job), to)).await;
        let changed = batching::outcome(outcome).await?;
        // A set without records that comes or goes is no change of the zone.
        let is_news = matches!(job.change, Change::Update(_)) || changed.status == Status::Pending;
        if is_news {
            self.nudge_for(cx, zone, &job.lag).await;
        }
        Ok(changed)
    }

    /// Makes the changes of zones that nobody else holds, and answers them. The others go on to the lines of their zones.
    async fn change_free_zones(&self, waiting: Vec<Waiting>, guard: BatchGuard<Whose>) {
        let jobs: Vec<_> = waiting.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done = self.all_in_one(&jobs, false, guard).await.into_iter();
        for (job, to) in waiting {
            if let Some(outcome) = done.next().flatten() {
                // Whoever went away does not want it.
                drop(to.send(outcome));
            } else {
                self.spawn_batched(Whose::Zone(job.change.zone()), (job, to));
            }
        }
    }

    /// Makes the changes of one zone, however long that is held, and answers them.
    async fn change_zone(&self, waiting: Vec<Waiting>, guard: BatchGuard<Whose>) {
        let jobs: Vec<_> = waiting.iter().map(|(job, _)| Arc::clone(job)).collect();
        let mut done =
            if jobs.len() > 1 { self.all_in_one(&jobs, true, ()).await } else { Vec::new() }.into_iter();
        for (job, to) in waiting {
            let outcome = match done.next() {
                Some(Some(outcome)) => outcome,
                _ if job.cx.is_expired() => Err(Fault::expired()),
                _ => self.alone(&job).instrument(job.span.clone()).await,
            };
            drop(to.send(outcome));
        }
        drop(guard);
    }

    async fn alone(&self, job: &Job) -> Result<Recordset, Fault> {
        self.once_as(&job.cx, job.change.name(), |tx| {
            Box::pin(async {
                let ground = self.ground(tx, job).await?.ok_or_else(refusals::zone_not_found)?;
                let mut sheet = Sheet::default();
                let (changed, mut zone) = self.make_change(tx, job, ground, &mut sheet).await?;
                sheet.write(tx).await?;
                zones::advance(tx, &mut zone, self.clock.now()).await?;
                Ok(changed)
            })
        })
        .await
    }

    /// What became of each in one transaction; `None` for those that are to be tried by themselves, and for those whose zone
    /// somebody holds unless this `waits`.
    async fn all_in_one(
        &self,
        jobs: &[Arc<Job>],
        waits: bool,
        guard: impl Send + 'static,
    ) -> Vec<Option<Result<Recordset, Fault>>> {
        let done = self.store.transact_within(guard, |tx| Box::pin(self.all_in(tx, jobs, waits))).await;
        batching::settled(done, jobs.iter().map(|job| &job.cx))
    }

    async fn all_in(
        &self,
        tx: &mut dyn Tx,
        jobs: &[Arc<Job>],
        waits: bool,
    ) -> Result<Vec<Option<Recordset>>, StoreError> {
        tx.expect_few();
        let changes: Vec<_> = jobs.iter().map(|job| (job.change.zone(), job.change.subject())).collect();
        let rules = self.config.quota_rules();
        let grounds = match waits {
            true => recordsets::grounds(tx, &changes, rules).await?,
            false => recordsets::free_grounds(tx, &changes, rules).await?,
        };
        let (mut done, mut outcomes) = (Vec::with_capacity(jobs.len()), Outcomes::default());
        // As the changes so far leave them behind, and the names that these are about.
        let (mut zones, mut names, mut sheet) = (BTreeMap::new(), HashSet::new(), Sheet::default());
        for (job, ground) in jobs.iter().zip(grounds) {
            let Some(mut ground) = ground.filter(|_| !job.cx.is_expired()) else {
                done.push(None);
                continue;
            };
            let (zone, name) = (ground.zone.id, job.change.name_key(&ground));
            if names.contains(&(zone, name.clone())) {
                sheet.write(tx).await?;
                let Some(now) = self.ground(tx, job).await? else { return Err(tx.stale("zone")) };
                ground = now;
            }
            if let Some(zone) = zones.get(&zone) {
                ground.zone = Zone::clone(zone);
            }
            let changed = async {
                let (changed, zone) = self.make_change(tx, job, ground, &mut sheet).await?;
                outcomes.add(&job.cx, job.change.name(), &changed)?;
                Ok((changed, zone))
            };
            match changed.instrument(job.span.clone()).await {
                Ok((changed, after)) => {
                    zones.insert(zone, after);
                    names.insert((zone, name));
                    done.push(Some(changed));
                }
                Err(CentralError::Refused(_)) => done.push(None),
                Err(CentralError::Store(error)) => return Err(error),
            }
        }
        let now = self.clock.now();
        sheet.write(tx).await?;
        zones::advance_all(tx, &mut zones.into_values().collect::<Vec<_>>(), now).await?;
        outcomes.keep(tx, now).await?;
        Ok(done)
    }

    /// What a change is decided on; `None` if its zone is not there.
    async fn ground(&self, tx: &mut dyn Tx, job: &Job) -> Result<Option<Ground>, StoreError> {
        let (zone, subject) = (job.change.zone(), job.change.subject());
        recordsets::ground(tx, zone, subject, self.config.quota_rules()).await
    }

    /// Makes a change. The zone is to be written as it comes back, and what is on the sheet.
    async fn make_change(
        &self,
        tx: &mut dyn Tx,
        job: &Job,
        ground: Ground,
        sheet: &mut Sheet,
    ) -> Result<(Recordset, Zone), CentralError> {
        let Job { cx, change, lag, .. } = job;
        let ground = Ground { zone: visible(tx, cx, ground.zone).await?, ..ground };
        let (changed, zone) = match change {
            Change::Create(id, m) => self.create_recordset_in(tx, cx, ground, *id, m, sheet).await,
            Change::Update(m) => self.update_recordset_in(tx, cx, ground, m, sheet).await,
            Change::Delete(_) => self.delete_recordset_in(tx, cx, ground, sheet).await,
        }?;
        lag.note(zone.progress);
        Ok((changed, zone))
    }
}
