//! One refresh of a secondary zone: leases the zone while its masters are queried, and has central store the result.
//!
//! Invariants: the zone has a next due time whatever the outcome. Changes that central cannot apply lead to an AXFR.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::time::Timestamp;
use tokio::time::sleep;

use super::receive::{Failure, Received, receive};
use super::retransfer::retransfer;
use super::upload::{self, Pending};
use crate::actors::central::api::ixfr::FinishIxfr;
use crate::actors::central::api::refresh::FailRefresh;
use crate::actors::central::api::work::{
    BeginRefresh, ExtendRefresh, FinishRefresh, RefreshOutcome, RefreshResult,
};
use crate::actors::mdns::api::ZonePublished;
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::schedule_zone;
use crate::dns::client::Delta;
use crate::transport::{Cx, Fault};

/// Interval at which central is asked to keep other workers off the zone.
const LEASE_RENEW_INTERVAL: Duration = Duration::from_secs(5);
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// Refreshes a zone, trying the master `hint` first, has central store the result, and propagates it.
pub(super) async fn attempt(
    core: &Arc<WorkerContext>,
    id: ZoneId,
    project: Option<&ProjectId>,
    hint: Option<HostPort>,
) -> Result<(), Fault> {
    let Some(job) = core.ctx.central.call(BeginRefresh(id)).await? else { return Ok(()) };
    let (mut held, mut incremental, config) = (job.held, true, &core.ctx.config.xfr);
    let min_interval = config.min_interval;
    let mut is_newer = true;
    let outcome = loop {
        let receiving = receive(core, id, project, &job, hint.as_ref(), incremental);
        let received = with_lease(core, id, &mut held, receiving).await?;
        if let Some(instruments) = core.telemetry.metrics.instruments() {
            instruments.refresh(received.outcome());
        }
        let (since, Delta { soa, soa_ttl, changes }) = match received {
            Received::Delta(since, delta) => (since, delta),
            Received::Failed(Failure { is_confirmed, has_lower_serial, summary, detail }) => {
                let failure = FailRefresh {
                    zone: id,
                    held,
                    min_interval,
                    is_confirmed,
                    has_lower_serial,
                    summary,
                    detail,
                };
                break core.ctx.central.service.call(&Cx::system(upload::CALL_TIMEOUT), failure).await?;
            }
            Received::Result(Pending { result, central, timeout }) => {
                if let RefreshResult::Transferred(zone) = &result {
                    is_newer = job.serial.is_none_or(|stored| zone.soa.serial.is_newer_than(stored));
                }
                let finish = FinishRefresh { zone: id, held, min_interval, result };
                break central.call(&Cx::system(timeout), finish).await?;
            }
        };
        let (max_records, max_size) = (config.max_records as u64, config.max_size as u64);
        let soa = upload::soa(&soa, soa_ttl);
        let finish = FinishIxfr { zone: id, held, min_interval, since, soa, changes, max_records, max_size };
        match core.ctx.central.service.call(&Cx::system(upload::CALL_TIMEOUT), finish).await {
            Ok(outcome) => break outcome,
            Err(fault) if !incremental => return Err(fault),
            Err(fault) => tracing::info!(zone = %job.name, %fault, "failed to apply IXFR; trying AXFR"),
        }
        incremental = false;
    };
    match outcome {
        RefreshOutcome::Changed => {
            if !is_newer {
                retransfer(core, id).await;
            }
            if schedule_zone(core, id).is_err() {
                tracing::info!("worker overloaded; leaving propagation of the zone to recovery");
            }
        }
        RefreshOutcome::AvailabilityChanged => {
            let message = ZonePublished { zone: id, generation: None };
            if let Err(fault) = core.mdns.fanout(&Cx::system(RPC_TIMEOUT), message).await {
                tracing::debug!(%fault, "failed to notify mdns; it will pick up the change from the feed");
            }
        }
        RefreshOutcome::Unchanged => {}
    }
    Ok(())
}

/// Runs `work` while keeping the zone's due time, `held`, ahead.
async fn with_lease<T>(
    core: &WorkerContext,
    id: ZoneId,
    held: &mut Timestamp,
    work: impl Future<Output = T>,
) -> T {
    let mut work = std::pin::pin!(work);
    loop {
        tokio::select! {
            biased;
            done = &mut work => return done,
            () = sleep(LEASE_RENEW_INTERVAL) => {
                match core.ctx.central.call(ExtendRefresh { zone: id, held: *held }).await {
                    Ok(until) => *held = until.unwrap_or(*held),
                    Err(fault) => tracing::debug!(%fault, "failed to extend the refresh lease"),
                }
            }
        }
    }
}
