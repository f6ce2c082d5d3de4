//! One refresh of a secondary zone: queries its masters in turn until one transfers a newer version.
//!
//! Invariants:
//! - No transaction is open while the masters are queried.
//! - The zone has a next due time whatever the outcome.

use std::sync::Arc;
use std::time::Duration;

use rand::seq::SliceRandom as _;
use tokio::time::sleep;

use super::content::Content;
use super::due;
use super::write::{self, WriteOutcome};
use crate::actors::mdns::api::ZonePublished;
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::schedule_zone;
use crate::dns::client::{Arrived, PollAnswer, TransferLimits};
use crate::dns::tsig::SignedBy;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::domain::rng;
use crate::domain::time::Timestamp;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::StoreError;
use crate::store::repo::{refreshes, zones};
use crate::transport::Cx;

/// How far the due time is moved ahead during a refresh, to keep other workers off the zone.
const HOLD_DURATION: Duration = Duration::from_secs(15);
const HOLD_RENEW_INTERVAL: Duration = Duration::from_secs(5);
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

struct Job {
    zone: Zone,
    forced: bool,
    held: Timestamp,
}

enum RefreshResult {
    Zone(Box<Arrived>),
    /// No master that responded has a newer serial.
    UpToDate,
    /// One master has nothing newer; another has a newer serial but its transfer failed.
    Behind,
    /// No master gave a usable response.
    Failed,
}

/// Refreshes a zone, trying the master `hint` first, and stores and propagates the result.
pub(super) async fn attempt(
    core: &Arc<WorkerContext>,
    id: ZoneId,
    hint: Option<HostPort>,
) -> Result<(), StoreError> {
    let Some(Job { zone, forced, mut held }) = claim(core, id).await? else { return Ok(()) };
    let result = {
        let mut querying = std::pin::pin!(query_masters(core, &zone, forced, hint));
        loop {
            tokio::select! {
                biased;
                result = &mut querying => break result,
                () = sleep(HOLD_RENEW_INTERVAL) => renew(core, id, &mut held).await,
            }
        }
    };
    let written = match result {
        RefreshResult::Zone(arrived) => {
            // Converting a large zone to text is CPU-bound.
            let content = tokio::task::spawn_blocking(move || Content::of(*arrived)).await;
            let Ok(content) = content else { return Ok(()) };
            write::content(core, id, &content, forced, held).await?
        }
        RefreshResult::UpToDate => write::unchanged(core, id, held, false).await?,
        RefreshResult::Behind => write::unchanged(core, id, held, true).await?,
        RefreshResult::Failed => write::failure(core, id, held).await?,
    };
    match written {
        WriteOutcome::Changed => {
            if schedule_zone(core, id).is_err() {
                tracing::info!("worker overloaded; leaving propagation of the zone to recovery");
            }
        }
        WriteOutcome::AvailabilityChanged => {
            let message = ZonePublished { zone: id, generation: None };
            if let Err(fault) = core.mdns.fanout(&Cx::system(RPC_TIMEOUT), message).await {
                tracing::debug!(%fault, "failed to notify mdns; it will pick up the change from the feed");
            }
        }
        WriteOutcome::Unchanged => {}
    }
    Ok(())
}

/// Moves the zone's due time ahead and returns it, unless it needs no refresh.
async fn claim(core: &WorkerContext, id: ZoneId) -> Result<Option<Job>, StoreError> {
    let held = core.clock.now().plus(HOLD_DURATION);
    core.store
        .transact(|tx| {
            Box::pin(async move {
                let Some(zone) = zones::lock(tx, id).await? else { return Ok(None) };
                if zone.kind != ZoneKind::Secondary || zone.progress.is_deleting() {
                    return Ok(None);
                }
                let Some(refresh) = refreshes::get(tx, id).await? else { return Ok(None) };
                refreshes::hold(tx, &[id], held).await?;
                Ok(Some(Job { zone, forced: refresh.forced, held }))
            })
        })
        .await
}

/// Moves the due time ahead again, unless another refresh was requested meanwhile.
async fn renew(core: &WorkerContext, id: ZoneId, held: &mut Timestamp) {
    let (before, until) = (*held, core.clock.now().plus(HOLD_DURATION));
    let renewed = core
        .store
        .transact(|tx| Box::pin(async move { refreshes::hold_on(tx, id, before, until).await }))
        .await;
    match renewed {
        Ok(true) => *held = until,
        Ok(false) => {}
        Err(error) => {
            let error: StoreError = error;
            tracing::debug!(%error, "failed to extend the refresh hold");
        }
    }
}

async fn query_masters(
    core: &WorkerContext,
    zone: &Zone,
    forced: bool,
    hint: Option<HostPort>,
) -> RefreshResult {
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
    let by = match core.ctx.signers.of_zone(zone.id).await {
        Ok(by) => by,
        Err(error) => {
            tracing::warn!(zone = %zone.name, %error, "failed to load the TSIG key for the zone's masters");
            return RefreshResult::Failed;
        }
    };
    let skip_serial_check = forced || zone.transferred_at.is_none();
    let (mut answered, mut behind) = (false, false);
    for master in &masters {
        if !skip_serial_check {
            match serial_at(core, master, zone, by.as_ref()).await {
                Some(serial) if serial.is_newer_than(zone.serial) => behind = true,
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
                return RefreshResult::Zone(Box::new(arrived));
            }
            Err(error) => tracing::warn!(zone = %zone.name, %master, %error, "zone transfer failed"),
        }
    }
    match (answered, behind) {
        (false, _) => RefreshResult::Failed,
        (true, false) => RefreshResult::UpToDate,
        (true, true) => RefreshResult::Behind,
    }
}

/// Queries a master's serial, retrying over TCP if there is no response.
async fn serial_at(
    core: &WorkerContext,
    master: &HostPort,
    zone: &Zone,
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

/// Returns the next due time after a successful refresh.
pub(super) fn next_due(core: &WorkerContext, zone: &Zone, now: Timestamp) -> Timestamp {
    now.plus(due::refresh(zone.timers, core.ctx.config.xfr.min_interval))
}
