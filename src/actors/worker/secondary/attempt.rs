//! One refresh of a secondary zone: queries its masters in turn until one transfers a newer version.
//!
//! Invariants: the zone has a next due time whatever the outcome. Changes that central cannot apply lead to an AXFR.

use std::sync::Arc;
use std::time::Duration;

use rand::seq::SliceRandom as _;
use tokio::time::sleep;

use super::upload::{self, Pending};
use crate::actors::central::api::ixfr::FinishIxfr;
use crate::actors::central::api::work::{
    BeginRefresh, ExtendRefresh, FinishRefresh, RefreshJob, RefreshOutcome, RefreshResult,
};
use crate::actors::mdns::api::ZonePublished;
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::schedule_zone;
use crate::dns::client::{Delta, Fetch, Fetched, PollAnswer, TransferLimits};
use crate::dns::tsig::SignedBy;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::domain::rng;
use crate::domain::time::Timestamp;
use crate::transport::{Cx, Fault};

/// Interval at which central is asked to keep other workers off the zone.
const HOLD_RENEW_INTERVAL: Duration = Duration::from_secs(5);
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

/// What central has yet to store.
enum Received {
    /// The changes since a serial.
    Delta(Serial, Delta),
    Result(Pending),
}

impl Received {
    /// The label in the metrics.
    const fn outcome(&self) -> &'static str {
        match self {
            Self::Delta(..) => "ixfr",
            Self::Result(pending) => match pending.result {
                RefreshResult::Transferred(_) => "axfr",
                RefreshResult::UpToDate => "up_to_date",
                RefreshResult::Behind | RefreshResult::Failed(_) => "failed",
            },
        }
    }
}

/// Refreshes a zone, trying the master `hint` first, has central store the result, and propagates it.
pub(super) async fn attempt(
    core: &Arc<WorkerContext>,
    id: ZoneId,
    hint: Option<HostPort>,
) -> Result<(), Fault> {
    let Some(job) = core.ctx.central.call(BeginRefresh(id)).await? else { return Ok(()) };
    let (mut held, mut incremental, config) = (job.held, true, core.ctx.config.xfr);
    let min_interval = config.min_interval;
    let outcome = loop {
        let receiving = receive(core, id, &job, hint.as_ref(), incremental);
        let received = holding(core, id, &mut held, receiving).await?;
        if let Some(instruments) = core.telemetry.metrics.instruments() {
            instruments.refresh(received.outcome());
        }
        let (since, Delta { soa, soa_ttl, changes }) = match received {
            Received::Delta(since, delta) => (since, delta),
            Received::Result(Pending { result, central, timeout }) => {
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
async fn holding<T>(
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
            () = sleep(HOLD_RENEW_INTERVAL) => {
                match core.ctx.central.call(ExtendRefresh { zone: id, held: *held }).await {
                    Ok(until) => *held = until.unwrap_or(*held),
                    Err(fault) => tracing::debug!(%fault, "failed to extend the refresh hold"),
                }
            }
        }
    }
}

/// Queries the masters. Of a whole zone, it sends all parts but the last to central.
async fn receive(
    core: &WorkerContext,
    id: ZoneId,
    zone: &RefreshJob,
    hint: Option<&HostPort>,
    incremental: bool,
) -> Result<Received, Fault> {
    let central = &core.ctx.central.service;
    let without_zone = |result| Ok(Received::Result(Pending::without_parts(central, result)));
    let mut masters = zone.masters.clone();
    masters.shuffle(&mut rng::here());
    masters.sort_by_key(|master| Some(master) != hint);
    let (config, access) = (core.ctx.config.xfr, &core.secondaries.access);
    let limits = &TransferLimits {
        wait: config.timeout,
        total: config.total_timeout,
        octets: config.max_size,
        records: config.max_records,
    };
    let by = match core.ctx.signers.of_zone(id).await {
        Ok(by) => by,
        Err(error) => {
            tracing::warn!(zone = %zone.name, %error, "failed to load the TSIG key for the zone's masters");
            return without_zone(RefreshResult::Failed(error.to_string()));
        }
    };
    let (known, signed_by) = (zone.serial.filter(|_| !zone.forced), by.as_ref());
    let (mut answered, mut behind, mut errors) = (false, false, Vec::new());
    for named in &masters {
        let endpoints = access.endpoints(named, config.timeout).await.unwrap_or_else(|error| {
            tracing::warn!(zone = %zone.name, master = %named, %error, "master skipped");
            errors.push(format!("{named}: {error}"));
            Vec::new()
        });
        let tls = access.tls(named);
        for master in &endpoints {
            // Over TLS, the first record of the transfer replaces the SOA query.
            if let Some(stored) = known.filter(|_| tls.is_none()) {
                match serial_at(core, master, zone, signed_by).await {
                    Some(serial) if serial.is_newer_than(stored) => behind = true,
                    Some(_) => {
                        answered = true;
                        continue;
                    }
                    None => {
                        errors.push(format!("{master}: the SOA query failed"));
                        continue;
                    }
                }
            }
            let fetch = Fetch { master, zone: &zone.name, limits, signed_by, known, incremental, tls };
            match (core.secondaries.transfers.fetch(fetch).await, known) {
                (Ok(Fetched::Zone(arrived)), _) => {
                    tracing::info!(zone = %zone.name, %master, serial = %arrived.soa.serial, "zone transferred");
                    return upload::send_parts(central, arrived, zone.forced).await.map(Received::Result);
                }
                (Ok(Fetched::Delta(delta)), Some(since)) => {
                    let (serial, changes) = (delta.soa.serial, delta.changes.len());
                    tracing::info!(zone = %zone.name, %master, %serial, changes, "zone transferred by IXFR");
                    return Ok(Received::Delta(since, delta));
                }
                (Ok(_), _) => answered = true,
                (Err(error), _) => {
                    tracing::warn!(zone = %zone.name, %master, %error, "zone transfer failed");
                    errors.push(format!("{master}: {error}"));
                }
            }
        }
    }
    without_zone(match (answered, behind) {
        (false, _) => RefreshResult::Failed(errors.join(", ")),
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
