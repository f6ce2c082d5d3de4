//! Sends the results of propagations to central. Under load, one message carries many.
//!
//! Invariants:
//! - If central does not store a report of a list, that report is sent again by itself. This happens if its zone is
//!   locked, so that the list waits for no lock, and if the list fails.
//! - A zone's task waits for the answer, so the reports on one zone stay in order.

use futures::FutureExt as _;
use ordain_runtime::sync::batcher::Batcher;
use ordain_runtime::sync::gather::send_lists;
use ordain_runtime::sync::spawn::spawn_boxed;
use tokio::sync::oneshot;

use crate::actors::central::api::Central;
use crate::actors::central::api::lists::ReportZones;
use crate::actors::central::api::status::ReportZone;
use crate::transport::{Cx, Fault, ServiceRef};

/// The most reports in one list. Central locks all zones of a list together, so a longer one would delay their writers.
const MAX_LIST: usize = 64;
const MAX_QUEUED: usize = 16_384;

/// A report, its context, and where its result goes. Dropping the sender has the report sent by itself.
type Queued = (ReportZone, Cx, oneshot::Sender<Result<(), Fault>>);

#[derive(Debug, Default)]
pub(super) struct Reports(Batcher<(), Queued>);

impl Reports {
    /// Returns once central has stored the report.
    pub(super) async fn send(
        &self,
        central: &ServiceRef<Central>,
        cx: &Cx,
        report: ReportZone,
    ) -> Result<(), Fault> {
        let (timeout, (sender, result)) = (cx.remaining(), oneshot::channel());
        if let Ok(Some(runner)) = self.0.push(&(), (report.clone(), cx.clone(), sender), MAX_QUEUED) {
            let central = central.clone();
            drop(spawn_boxed(send_lists(runner, MAX_LIST, move |list| {
                send_list(central.clone(), list).boxed()
            })));
        }
        match result.await {
            Ok(result) => result,
            Err(_) => central.call(&cx.detached(timeout), report).await,
        }
    }
}

async fn send_list(central: ServiceRef<Central>, mut list: Vec<Queued>) {
    let Some((report, cx, sender)) = list.pop() else { return };
    if list.is_empty() {
        // The zone's task may have been cancelled.
        return drop(sender.send(central.call(&cx, report).await));
    }
    let (mut reports, mut senders): (Vec<_>, Vec<_>) =
        list.into_iter().map(|(report, _, sender)| (report, sender)).unzip();
    reports.push(report);
    senders.push(sender);
    let stored = central.call(&cx, ReportZones(reports)).await.unwrap_or_default();
    for (sender, _) in senders.into_iter().zip(stored).filter(|(_, is_stored)| *is_stored) {
        drop(sender.send(Ok(())));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::future::try_join_all;
    use ordain_domain::ids::ZoneId;
    use ordain_domain::zone::generation::Generation;
    use ordain_domain::zone::status::Outcome;

    use super::*;
    use crate::transport::{Fake, InProcess, run_paused};

    #[test]
    fn reports_that_a_list_did_not_store_are_sent_by_themselves() {
        for (reads_lists, expected) in [(true, (1, 1)), (false, (0, 10))] {
            run_paused(async move {
                let (transport, zones) = (InProcess::through_codec(), [(); 10].map(|()| ZoneId::random()));
                let mut fake = Fake::<Central>::on(|_: ReportZone| Ok(()));
                if reads_lists {
                    fake = fake.and(move |ReportZones(all)| {
                        Ok(all.iter().map(|one| one.zone_id != zones[4]).collect())
                    });
                }
                let mounted = fake.mount(&transport).await.unwrap();
                let (central, reports) = (transport.service_ref(), Reports::default());
                let (cx, generation) = (Cx::system(Duration::from_secs(5)), Generation::FIRST);
                let report = |zone_id| ReportZone {
                    zone_id,
                    generation,
                    outcome: Outcome::Propagated,
                    answers: vec![],
                };
                try_join_all(zones.map(|zone| reports.send(&central, &cx, report(zone)))).await.unwrap();
                assert_eq!((mounted.count::<ReportZones>(), mounted.count::<ReportZone>()), expected);
            });
        }
    }
}
