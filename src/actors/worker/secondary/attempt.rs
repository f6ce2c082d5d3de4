//! One refresh of a secondary zone: queries its masters in turn until one transfers a newer version.
//!
//! Invariant: the zone has a next due time whatever the outcome.

use std::sync::Arc;
use std::time::Duration;

use rand::seq::SliceRandom as _;
use tokio::time::sleep;

use super::upload;
use crate::actors::central::api::work::{
    BeginRefresh, ExtendRefresh, FinishRefresh, RefreshJob, RefreshOutcome, RefreshResult,
};
use crate::actors::mdns::api::ZonePublished;
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::schedule_zone;
use crate::dns::client::{Arrived, PollAnswer, TransferLimits};
use crate::dns::tsig::SignedBy;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::domain::rng;
use crate::transport::{Cx, Fault};

/// Interval at which central is asked to keep other workers off the zone.
const HOLD_RENEW_INTERVAL: Duration = Duration::from_secs(5);
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// Refreshes a zone, trying the master `hint` first, has central store the result, and propagates it.
pub(super) async fn attempt(
    core: &Arc<WorkerContext>,
    id: ZoneId,
    hint: Option<HostPort>,
) -> Result<(), Fault> {
    let central = &core.ctx.central;
    let Some(job) = central.call(BeginRefresh(id)).await? else { return Ok(()) };
    let mut held = job.held;
    let mut fetching = std::pin::pin!(async {
        match query_masters(core, id, &job, hint).await {
            Ok(arrived) => upload::send_parts(&central.service, arrived, job.forced).await,
            Err(result) => Ok(upload::Pending::without_parts(&central.service, result)),
        }
    });
    let pending = loop {
        tokio::select! {
            biased;
            pending = &mut fetching => break pending?,
            () = sleep(HOLD_RENEW_INTERVAL) => match central.call(ExtendRefresh { zone: id, held }).await {
                Ok(until) => held = until.unwrap_or(held),
                Err(fault) => tracing::debug!(%fault, "failed to extend the refresh hold"),
            },
        }
    };
    let min_interval = core.ctx.config.xfr.min_interval;
    let finish = FinishRefresh { zone: id, held, min_interval, result: pending.result };
    match pending.central.call(&Cx::system(pending.timeout), finish).await? {
        RefreshOutcome::Changed => {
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

/// Returns the transferred zone, or why there is none.
async fn query_masters(
    core: &WorkerContext,
    id: ZoneId,
    zone: &RefreshJob,
    hint: Option<HostPort>,
) -> Result<Arrived, RefreshResult> {
    let mut masters = zone.masters.clone();
    masters.shuffle(&mut rng::here());
    masters.sort_by_key(|master| Some(master) != hint.as_ref());
    let config = core.ctx.config.xfr;
    let limits = TransferLimits {
        wait: config.timeout,
        total: config.total_timeout,
        octets: config.max_size,
        records: config.max_records,
    };
    let by = match core.ctx.signers.of_zone(id).await {
        Ok(by) => by,
        Err(error) => {
            tracing::warn!(zone = %zone.name, %error, "failed to load the TSIG key for the zone's masters");
            return Err(RefreshResult::Failed);
        }
    };
    let (mut answered, mut behind) = (false, false);
    for master in &masters {
        if let Some(stored) = zone.serial.filter(|_| !zone.forced) {
            match serial_at(core, master, zone, by.as_ref()).await {
                Some(serial) if serial.is_newer_than(stored) => behind = true,
                Some(_) => {
                    answered = true;
                    continue;
                }
                None => continue,
            }
        }
        match core.secondaries.transfers.transfer(master, &zone.name, &limits, by.as_ref()).await {
            Ok(arrived) => {
                tracing::info!(zone = %zone.name, %master, serial = %arrived.soa.serial, "zone transferred");
                return Ok(arrived);
            }
            Err(error) => tracing::warn!(zone = %zone.name, %master, %error, "zone transfer failed"),
        }
    }
    Err(match (answered, behind) {
        (false, _) => RefreshResult::Failed,
        (true, false) => RefreshResult::UpToDate,
        (true, true) => RefreshResult::Behind,
    })
}

/// Queries a master's serial, retrying over TCP if there is no response.
async fn serial_at(
    core: &WorkerContext,
    master: &HostPort,
    zone: &RefreshJob,
    by: Option<&SignedBy>,
) -> Option<Serial> {
    let (ctx, timeout) = (&core.ctx, core.ctx.config.xfr.soa_timeout);
    for tcp in [ctx.config.all_tcp, true] {
        match ctx.poll_signed(master, by.cloned(), &zone.name, tcp, timeout).await {
            PollAnswer::Serial(serial) => return Some(serial),
            PollAnswer::NoAnswer(error) => {
                tracing::info!(zone = %zone.name, %master, %error, "SOA query failed");
            }
            answer => {
                tracing::info!(zone = %zone.name, %master, ?answer, "SOA query failed");
                return None;
            }
        }
    }
    None
}
