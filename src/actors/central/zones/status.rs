//! What workers say about propagation becomes the status of zones. Reports that come at the same time share a transaction.
//!
//! Invariants: a report is answered when what it says is kept; a zone that somebody holds keeps no report on another one waiting.

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use crate::actors::central::CentralService;
use crate::actors::central::api::status::ReportZone;
use crate::actors::central::batching::{self, BatchGuard, BatchKey, Queues};
use crate::actors::central::error::CentralError;
use crate::domain::auth::policy::{Rule, Target};
use crate::domain::ids::ZoneId;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::status::Verdict;
use crate::store::repo::nameserver_states::{self, NameserverState};
use crate::store::repo::{claims, zones};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle};

/// Whose line it is.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum On {
    /// Reports on any zone, which come here first.
    Any,
    /// Those on a zone that somebody held, or that is to go.
    Zone(ZoneId),
}

/// A report, and where it is said that it is kept.
type Waiting = (ReportZone, oneshot::Sender<Result<(), Fault>>);

impl BatchKey for On {
    type Item = Waiting;

    fn queues(central: &CentralService) -> &Queues<Self> {
        &central.reports
    }

    fn serve(
        self,
        central: &CentralService,
        waiting: Vec<Waiting>,
        guard: BatchGuard<Self>,
    ) -> BoxFuture<'_, ()> {
        match self {
            Self::Any => Box::pin(central.take_reports(waiting, guard)),
            Self::Zone(_) => Box::pin(central.take_each(waiting, guard)),
        }
    }
}

impl Handle<ReportZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReportZone) -> Result<(), Fault> {
        self.allow(cx, Rule::UpdateZone, &Target::default())?;
        let (to, outcome) = oneshot::channel();
        self.run_batched(On::Any, (m, to)).await;
        batching::outcome(outcome).await
    }
}

impl CentralService {
    /// Keeps what is said of zones that stay and that nobody holds. The others go on to the lines of their zones.
    async fn take_reports(&self, waiting: Vec<Waiting>, guard: BatchGuard<On>) {
        let mut first: BTreeMap<ZoneId, &ReportZone> = BTreeMap::new();
        for (report, _) in &waiting {
            first.entry(report.zone_id).or_insert(report);
        }
        let (now, ids): (_, Vec<ZoneId>) = (self.clock.now(), first.keys().copied().collect());
        let kept = self.store.transact_within(guard, |tx| {
            let (first, ids) = (&first, &ids);
            Box::pin(async move {
                tx.expect_few();
                let mut free = zones::lock_free(tx, ids).await?;
                free.retain(|zone| !zone.progress.is_deleting());
                let kept: Vec<ZoneId> = free.iter().map(|zone| zone.id).collect();
                keep(tx, free, first, now).await?;
                Ok::<_, StoreError>(kept)
            })
        });
        let mut kept = kept.await.unwrap_or_else(|error| {
            tracing::debug!(%error, reports = waiting.len(), "each is kept by itself");
            Vec::new()
        });
        for (report, to) in waiting {
            if let Some(at) = kept.iter().position(|id| *id == report.zone_id) {
                kept.swap_remove(at);
                // Whoever went away does not want it.
                drop(to.send(Ok(())));
            } else {
                self.spawn_batched(On::Zone(report.zone_id), (report, to));
            }
        }
    }

    /// Keeps what is said of one zone, however long that is held.
    async fn take_each(&self, waiting: Vec<Waiting>, guard: BatchGuard<On>) {
        for (report, to) in waiting {
            let (now, id) = (self.clock.now(), report.zone_id);
            let reports = BTreeMap::from([(id, &report)]);
            let kept: Result<(), StoreError> = self
                .store
                .transact(|tx| {
                    let reports = &reports;
                    Box::pin(async move {
                        // Whoever creates a zone below one that goes meanwhile waits for that, or it finds the new one.
                        let going = zones::get_any(tx, id).await?.filter(|zone| zone.progress.is_deleting());
                        if let Some(going) = going {
                            zones::hold_for_delete(tx, &going.name).await?;
                        }
                        // A zone gone meanwhile has nothing left to report on.
                        let zone = zones::lock(tx, id).await?;
                        keep(tx, zone.into_iter().collect(), reports, now).await
                    })
                })
                .await;
            drop(to.send(kept.map_err(|error| CentralError::Store(error).into())));
        }
        drop(guard);
    }
}

/// Writes what is said of zones that are held.
async fn keep(
    tx: &mut dyn Tx,
    zones: Vec<Zone>,
    reports: &BTreeMap<ZoneId, &ReportZone>,
    now: Timestamp,
) -> Result<(), StoreError> {
    let reported: Vec<_> =
        zones.into_iter().filter_map(|zone| Some((*reports.get(&zone.id)?, zone))).collect();
    let states = reported.iter().flat_map(|(report, _)| {
        let state = |&(nameserver_id, answer): &_| NameserverState { nameserver_id, answer, seen_at: now };
        report.answers.iter().map(move |answer| (report.zone_id, state(answer)))
    });
    nameserver_states::put(tx, &states.collect::<Vec<_>>()).await?;
    let (mut standing, mut settled) = (Vec::with_capacity(reported.len()), Vec::new());
    for (report, mut zone) in reported {
        match zone.progress.reported(report.generation, report.outcome) {
            Verdict::Unchanged => {}
            Verdict::Stands(progress) => {
                zone.progress = progress;
                if progress.propagated == progress.generation {
                    // Nothing is left to do: whichever worker hears of the next change has it.
                    settled.push(zone.id);
                }
                standing.push(zone);
            }
            Verdict::Gone(progress) => {
                zone.progress = progress;
                zones::mark_gone(tx, &zone, now).await?;
            }
        }
    }
    zones::advance_all(tx, &mut standing, now).await?;
    claims::release(tx, &settled, now).await
}
