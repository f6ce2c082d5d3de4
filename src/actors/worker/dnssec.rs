//! Asks name servers what the DNSSEC steps of zones wait for, and passes the answers to central.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;

use super::WorkerService;
use super::api::Recovered;
use super::api::dnssec::CheckDnssec;
use crate::actors::central::api::dnssec::{AdvanceDnssec, DueZone, FindDnssecDue, Observation, Probe};
use crate::dns::client::{PollAnswer, parent_ds};
use crate::transport::{Cx, Fault, Handle};

/// A probe that takes longer shows nothing, and is repeated later.
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);

impl Handle<CheckDnssec> for WorkerService {
    async fn handle(&self, cx: &Cx, CheckDnssec { leases, limit }: CheckDnssec) -> Result<Recovered, Fault> {
        let (central, cx) = (&self.core.central, &cx.as_system());
        let due = central.call(cx, FindDnssecDue { leases: leases.clone(), limit }).await?;
        let count = u32::try_from(due.len()).unwrap_or(u32::MAX);
        if count > 0 {
            let check = async |DueZone { id, revision, probe }| {
                (id, revision, timeout(PROBE_TIMEOUT, self.observe(probe)).await.ok().flatten())
            };
            let zones = join_all(due.into_iter().map(check)).await;
            for zone in central.call(cx, AdvanceDnssec { leases, zones }).await? {
                // If the worker is full, recovery publishes the zone.
                drop(self.schedule_zone(zone));
            }
        }
        Ok(Recovered { zones: count })
    }
}

impl WorkerService {
    async fn observe(&self, probe: Option<Probe>) -> Option<Observation> {
        let ctx = &self.core.ctx;
        match probe? {
            Probe::Serial(zone, wanted, servers) => {
                let answers =
                    join_all(servers.iter().map(|one| ctx.poll(&one.at, one.tsigkey_id, &zone))).await;
                let has_it =
                    |answer| matches!(answer, PollAnswer::Serial(serial) if serial.is_at_least(wanted));
                answers.into_iter().all(has_it).then_some(Observation::OnAllServers)
            }
            Probe::Ds(zone, resolvers) => {
                let (records, ttl) = parent_ds(ctx.exchange.as_ref(), &resolvers, &zone).await?;
                Some(Observation::Ds { records, ttl })
            }
        }
    }
}
