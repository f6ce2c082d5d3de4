//! Asks name servers what the DNSSEC steps of zones wait for, and passes the answers to central.

use std::time::Duration;

use futures::future::{join, join_all};
use ordain_domain::pool::Nameserver;
use tokio::time::timeout;

use super::WorkerService;
use super::api::Recovered;
use super::api::dnssec::CheckDnssec;
use crate::actors::central::api::dnssec::Observation;
use crate::actors::central::api::signing::{Checked, DueCheck, FindDnssecChecks, ReportDnssecChecks};
use crate::dns::client::parent_ds;
use crate::transport::{Cx, Fault, Handle};

/// A search for the parent's DS records that takes longer shows nothing, and is repeated later.
pub(super) const PARENT_TIMEOUT: Duration = Duration::from_secs(15);

impl Handle<CheckDnssec> for WorkerService {
    async fn handle(&self, cx: &Cx, CheckDnssec { leases, limit }: CheckDnssec) -> Result<Recovered, Fault> {
        let (central, cx) = (&self.core.central, &cx.as_system());
        let due = central.call(cx, FindDnssecChecks { leases: leases.clone(), limit }).await?;
        let count = u32::try_from(due.len()).unwrap_or(u32::MAX);
        if count > 0 {
            let zones = join_all(due.into_iter().map(|check| self.observe(check))).await;
            for zone in central.call(cx, ReportDnssecChecks { leases, zones }).await? {
                // If the worker is full, recovery publishes the zone.
                drop(self.schedule_zone(zone));
            }
        }
        Ok(Recovered { zones: count })
    }
}

impl WorkerService {
    async fn observe(&self, DueCheck { id, revision, served, parent }: DueCheck) -> Checked {
        let ctx = &self.core.ctx;
        let served = async {
            let (expected, servers) = served?;
            let results = join_all(servers.iter().map(|server| ctx.check_served(server, &expected))).await;
            let finding = |(server, result): (Nameserver, Result<(), _>)| Some((server.at, result.err()?));
            Some((expected.zone, servers.into_iter().zip(results).filter_map(finding).collect()))
        };
        let parent = async {
            let (zone, resolvers) = parent?;
            let found = timeout(PARENT_TIMEOUT, parent_ds(ctx.exchange.as_ref(), &resolvers, &zone));
            found.await.ok()?.map(|(records, ttl)| Observation::Ds { records, ttl })
        };
        let (served, parent) = join(served, parent).await;
        Checked { id, revision, served, parent }
    }
}
