//! The audit of signed zones: servers with the right serial must also have the right keys and signatures.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::stream::{FuturesOrdered, StreamExt as _};
use ordain_domain::dnssec::served::Expected;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::Nameserver;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use tokio::time::{Instant, timeout_at};

use super::CONCURRENT_POLLS;
use crate::actors::central::api::signing::{FaultyZone, RepairSignatures};
use crate::actors::worker::WorkerService;
use crate::transport::{Cx, Fault};

/// The outcome under which a fault is counted, besides that of the serial.
pub(super) const BAD_SIGNATURES: &str = "bad_signatures";
/// The time for a pool's part of a page.
const CHECK_TIME: Duration = Duration::from_secs(20);

impl WorkerService {
    /// Checks each zone on the server beside it, and has central record and repair the faults.
    pub(super) async fn audit_signatures(
        &self,
        cx: &Cx,
        leases: &[ShardLease],
        checks: Vec<(ZoneId, &Expected, &Nameserver)>,
    ) -> Result<(), Fault> {
        let (deadline, mut faults) = (Instant::now() + CHECK_TIME, Vec::new());
        let (mut waiting, mut running) = (checks.into_iter(), FuturesOrdered::new());
        loop {
            while running.len() < CONCURRENT_POLLS
                && let Some((id, expected, server)) = waiting.next()
            {
                running.push_back(async move {
                    (id, expected, server, self.core.ctx.check_served(server, expected).await)
                });
            }
            let Ok(Some((id, expected, server, result))) = timeout_at(deadline, running.next()).await else {
                break;
            };
            if let Some(finding) = result.err().filter(|finding| finding.is_fault()) {
                faults.push((id, expected, server, finding));
            }
        }
        drop(running);
        if faults.is_empty() {
            return Ok(());
        }
        let mut zones = BTreeMap::new();
        for &(id, expected, server, finding) in &faults {
            let zone =
                zones.entry(id).or_insert(FaultyZone { id, serial: expected.serial, faults: Vec::new() });
            zone.faults.push((server.at.clone(), finding));
        }
        let repair = RepairSignatures { leases: leases.to_vec(), zones: zones.into_values().collect() };
        let repaired = self.core.central.call(cx, repair).await?;
        for (_, expected, server, finding) in faults.into_iter().filter(|(id, ..)| repaired.contains(id)) {
            self.count(server, BAD_SIGNATURES, 1);
            tracing::warn!(zone = %expected.zone, server = %server.at, ?finding, "audit: a signed zone fails validation on a name server");
        }
        for id in repaired {
            // If the worker is full, recovery publishes the zone.
            drop(self.schedule_zone(id));
        }
        Ok(())
    }
}
