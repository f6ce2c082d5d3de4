//! Updates zone status from workers' propagation reports, batching concurrent ones.
//!
//! Invariants:
//! - A report is acknowledged only after it is committed. A locked zone never delays reports on other zones.
//! - A success counts only if the servers' answers fit what this database has published.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::problem::{MISSED_DELETION, Problem, Source};
use ordain_domain::zone::serial_check::SerialCheck;
use ordain_domain::zone::status::{Outcome, Verdict};
use ordain_store::repo::delegations::child_names;
use ordain_store::repo::nameserver_states::{self, NameserverState};
use ordain_store::repo::{claims, pools, serial_checks, zone_problems, zones};
use ordain_store::{StoreError, Tx};
use tokio::sync::oneshot;

use crate::actors::central::CentralService;
use crate::actors::central::api::lists::ReportZones;
use crate::actors::central::api::status::ReportZone;
use crate::actors::central::batching::{BatchGuard, Queues, ZoneQueue};
use crate::actors::central::delegations;
use crate::actors::central::policy::authorize::expect_worker;
use crate::actors::central::repair::serials;
use crate::transport::{Cx, Fault, Handle};

/// A queued report and its reply channel, which carries whether a worker must be woken.
pub(crate) type Queued = (ReportZone, oneshot::Sender<Result<bool, Fault>>);

pub(crate) fn queues() -> Arc<Queues<ZoneQueue, Queued>> {
    Queues::new("report_zone", |central, queue, batch, guard| match queue {
        ZoneQueue::Shared => Box::pin(central.store_report_batch(batch, guard)),
        ZoneQueue::Zone(_) => Box::pin(central.store_zone_reports(batch, guard)),
    })
}

impl Handle<ReportZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReportZone) -> Result<(), Fault> {
        self.allow(cx, Rule::UpdateZone, &Target::default())?;
        let zone = m.zone_id;
        if self.reports.call(self, ZoneQueue::Shared, |reply| (m, reply)).await? {
            self.nudge(cx, zone).await;
        }
        Ok(())
    }
}

impl Handle<ReportZones> for CentralService {
    async fn handle(&self, cx: &Cx, ReportZones(reports): ReportZones) -> Result<Vec<bool>, Fault> {
        expect_worker(cx)?;
        let outcomes = self.store_free_reports(reports.iter().collect(), ()).await;
        for (report, _) in reports.iter().zip(&outcomes).filter(|(_, wakes)| **wakes == Some(true)) {
            self.nudge(cx, report.zone_id).await;
        }
        Ok(outcomes.iter().map(Option::is_some).collect())
    }
}

impl CentralService {
    /// Stores the reports that need not wait, and moves the rest to per-zone queues.
    async fn store_report_batch(&self, batch: Vec<Queued>, guard: BatchGuard<ZoneQueue, Queued>) {
        let outcomes = self.store_free_reports(batch.iter().map(|(report, _)| report).collect(), guard).await;
        for ((report, reply), outcome) in batch.into_iter().zip(outcomes) {
            match outcome {
                // The caller may have been cancelled.
                Some(wakes) => drop(reply.send(Ok(wakes))),
                None => self.reports.spawn(self, ZoneQueue::Zone(report.zone_id), (report, reply)),
            }
        }
    }

    /// Stores, in one transaction, the first report on each zone that is neither locked nor being deleted. Returns for
    /// each report whether a worker must be woken, or `None` if it was not stored.
    async fn store_free_reports(
        &self,
        reports: Vec<&ReportZone>,
        guard: impl Send + 'static,
    ) -> Vec<Option<bool>> {
        let mut first: BTreeMap<ZoneId, &ReportZone> = BTreeMap::new();
        for report in &reports {
            first.entry(report.zone_id).or_insert(report);
        }
        let (now, ids): (_, Vec<ZoneId>) = (self.clock.now(), first.keys().copied().collect());
        let stored = self.store.transact_within(guard, |tx| {
            let (first, ids) = (&first, &ids);
            Box::pin(async move {
                tx.expect_few();
                let mut free = serial_checks::lock_free(tx, ids).await?;
                free.retain(|(zone, _)| !zone.progress.is_deleting());
                let stored: BTreeSet<ZoneId> = free.iter().map(|(zone, _)| zone.id).collect();
                Ok::<_, StoreError>((stored, apply_reports(tx, free, first, now).await?))
            })
        });
        let (mut stored, to_wake) = stored.await.unwrap_or_else(|error| {
            tracing::debug!(%error, reports = reports.len(), "batch failed; storing zone reports individually");
            Default::default()
        });
        reports
            .iter()
            .map(|report| stored.remove(&report.zone_id).then(|| to_wake.contains(&report.zone_id)))
            .collect()
    }

    /// Stores one zone's reports, waiting for its lock.
    async fn store_zone_reports(&self, batch: Vec<Queued>, guard: BatchGuard<ZoneQueue, Queued>) {
        for (report, reply) in batch {
            let (now, id) = (self.clock.now(), report.zone_id);
            let reports = BTreeMap::from([(id, &report)]);
            let stored: Result<Vec<ZoneId>, StoreError> = self
                .store
                .transact(|tx| {
                    let reports = &reports;
                    Box::pin(async move {
                        // The name lock serializes the deletion with concurrent creations of subzones.
                        let deleting =
                            zones::get_any(tx, id).await?.filter(|zone| zone.progress.is_deleting());
                        if let Some(deleting) = deleting {
                            zones::hold_for_delete(tx, &deleting.name).await?;
                        }
                        // The report is ignored if the zone no longer exists.
                        let zone = serial_checks::lock(tx, id).await?;
                        apply_reports(tx, zone.into_iter().collect(), reports, now).await
                    })
                })
                .await;
            let wakes = stored.map(|to_wake| !to_wake.is_empty());
            drop(reply.send(wakes.map_err(Fault::from)));
        }
        drop(guard);
    }
}

/// Applies the reports to zones that the caller has locked. Returns the zones for which a worker must be woken.
async fn apply_reports(
    tx: &mut dyn Tx,
    zones: Vec<(Zone, SerialCheck)>,
    reports: &BTreeMap<ZoneId, &ReportZone>,
    now: Timestamp,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut reported = Vec::with_capacity(zones.len());
    let mut to_wake = Vec::new();
    for (mut zone, check) in zones {
        let Some(report) = reports.get(&zone.id).copied().filter(|report| !is_of_lost_version(report, &zone))
        else {
            continue;
        };
        let examined = serials::examine(tx, &mut zone, check, &report.answers, now).await?;
        to_wake.extend(examined.wakes.then_some(zone.id));
        reported.push((report, if examined.is_ahead { Outcome::Failed } else { report.outcome }, zone));
    }
    let states = reported.iter().flat_map(|(report, ..)| {
        let state = |&(nameserver_id, answer): &_| NameserverState { nameserver_id, answer, seen_at: now };
        report.answers.iter().map(move |answer| (report.zone_id, state(answer)))
    });
    nameserver_states::put(tx, &states.collect::<Vec<_>>()).await?;
    let recovered = reported.iter().filter(|(report, outcome, zone)| {
        *outcome == Outcome::Propagated
            && report.answers.iter().all(|(_, answer)| shows_serial(*answer, zone))
    });
    zone_problems::clear(tx, &recovered.map(|(.., zone)| zone.id).collect::<Vec<_>>()).await?;
    let (mut updated, mut settled) = (Vec::with_capacity(reported.len()), Vec::new());
    for (report, outcome, mut zone) in reported {
        match zone.progress.reported(report.generation, outcome) {
            Verdict::Unchanged => {}
            Verdict::Stands(progress) => {
                zone.progress = progress;
                if progress.propagated == progress.generation {
                    // Fully propagated: release the claim so that any worker can take the next change.
                    settled.push(zone.id);
                }
                updated.push(zone);
            }
            Verdict::Gone(progress) => {
                zone.progress = progress;
                remove(tx, &zone, now).await?;
                note_missed_deletion(tx, &zone, report, now).await?;
            }
        }
    }
    zones::advance_all(tx, &mut updated, now).await?;
    claims::release(tx, &settled, now).await?;
    Ok(to_wake)
}

/// Ends a deletion. Children that were created meanwhile pass to the zone's parent, which must delegate them.
async fn remove(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let children = if zone.parent_id.is_some() { child_names(tx, zone.id).await? } else { Vec::new() };
    zones::mark_gone(tx, zone, now).await?;
    if !children.is_empty() {
        delegations::update_around(tx, zone, children, now).await?;
    }
    Ok(())
}

/// Records the joined servers that a deletion has not waited for, so that the workers' probes repeat it there.
async fn note_missed_deletion(
    tx: &mut dyn Tx,
    zone: &Zone,
    report: &ReportZone,
    now: Timestamp,
) -> Result<(), StoreError> {
    if report.answers.iter().all(|(_, answer)| *answer == Answer::NoZone) {
        return Ok(());
    }
    let Some(pool) = pools::get(tx, zone.pool_id).await? else { return Ok(()) };
    for server in pool.targets.iter().filter_map(|target| pool.joined_server(target)) {
        if !report.answers.contains(&(server.id, Answer::NoZone)) {
            let problem = Problem {
                source: Source::Nameserver(server.id),
                summary: MISSED_DELETION.to_owned(),
                detail: None,
            };
            zone_problems::put(tx, zone.id, &problem, now).await?;
        }
    }
    Ok(())
}

fn shows_serial(answer: Answer, zone: &Zone) -> bool {
    matches!(answer, Answer::Serial(serial) if serial.is_at_least(zone.serial))
}

/// True for a report on a version that the database has lost. A later version can have the same generation.
fn is_of_lost_version(report: &ReportZone, zone: &Zone) -> bool {
    let mut answers = report.answers.iter().map(|(_, answer)| *answer);
    // The worker has compared the answers with a serial that the database has lost, and so has not reported the servers
    // that are ahead.
    if report.generation > zone.progress.generation {
        return true;
    }
    if report.outcome != Outcome::Propagated
        || !answers.clone().any(|answer| matches!(answer, Answer::Serial(_)))
    {
        return false;
    }
    match report.generation.cmp(&zone.progress.published) {
        _ if zone.progress.is_deleting() && report.generation == zone.progress.generation => false,
        Ordering::Less => false,
        Ordering::Equal => !answers.any(|answer| shows_serial(answer, zone)),
        Ordering::Greater => true,
    }
}
