//! Adds a zone to one target or removes it, with retries.
//!
//! Invariants:
//! - Only a non-retryable error ends the retries; the caller applies the deadline.
//! - A call's timeout starts when its turn comes. Otherwise an overloaded server would get only calls that are about to
//!   time out, and finish none.
//! - A zone that was deleted during its push does not stay on the target ([`OrphanGuard`]).

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::ownership::{Adoption, adopted_sources};
pub(crate) use ordain_domain::pool::push::PushAction;
use ordain_domain::pool::push::plan;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::zone::serial_check::ahead_of;
use ordain_runtime::sync::backoff::{Backoff, jitter};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::context::PropagationContext;
use super::orphans::OrphanGuard;
use super::removal::Removal;
use crate::actors::central::api::audit::{IsMigrated, RenewSerial};
use crate::actors::central::api::parent::MayTakeOver;
use crate::actors::central::api::work::{Found, Lookup};
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::actors::worker::backends::{Backend, BackendError, Call, Effect, ZoneSpec};
use crate::actors::worker::central_client::CentralClient;
use crate::transport::FaultCode;

/// A lost datagram must not hide a copy, and a server that answers no query must not delay a push for long.
const POLL_ATTEMPTS: u32 = 3;
const POLL_TIMEOUT: Duration = Duration::from_secs(1);

/// The error of a push's latest attempt.
pub(crate) type LastError = Arc<Mutex<Option<BackendError>>>;

/// Retries until the push succeeds or fails permanently, and keeps `last_error` up to date meanwhile. Unless `is_fresh`,
/// checks that the zone still exists before adding it. `published` is the zone's serial, if servers are compared with it.
pub(crate) async fn push(
    bound: Arc<BoundTarget>,
    (zone, published): (ZoneSpec, Option<Serial>),
    pool: PoolId,
    action: PushAction,
    ctx: Arc<PropagationContext>,
    is_fresh: bool,
    last_error: LastError,
) -> Result<(), BackendError> {
    let mut plan = plan(action, &bound.target, bound.sends_commands());
    let mut backend = bound.backend_for(plan.adoption).inspect_err(|error| {
        tracing::warn!(zone_id = %zone.id, target_id = %bound.target.id, %error, "pool target is misconfigured");
    })?;
    let adds = !matches!(action, PushAction::Remove { .. });
    if adds && action != PushAction::Verify && bound.has_pushed(zone.id) {
        return Ok(());
    }
    let may_adopt = adds && adopted_sources(&bound.target).next().is_some();
    let objection = if may_adopt { objection_to_takeover(&ctx.central, &zone).await } else { None };
    if objection.is_some() {
        plan.adoption = Adoption::OwnOnly;
        backend = bound.backend_for(plan.adoption)?;
    }
    let before = if plan.polls_first { served(&ctx, &bound, &zone).await } else { Answer::Unknown };
    let before = Some(before).filter(|answer| matches!(answer, Answer::Serial(_)));
    let mut removal = match action {
        PushAction::Remove { hard, .. } => Some(Removal::new(zone.clone(), pool, hard)),
        _ => None,
    };
    let config = &ctx.config;
    let limit = bound.call_timeout(config.target_timeout);
    let mut backoff = Backoff::new(config.target_retry_first, config.target_retry_max);
    let mut attempt = 1_u32;
    let mut orphan_guard = OrphanGuard::new(&bound, &zone, pool, &ctx);
    loop {
        // Another worker may have deleted the zone by now. If central is unavailable, push anyway.
        if (attempt > 1 || !is_fresh) && adds && should_serve(&ctx, &zone).await == Some(false) {
            return Ok(());
        }
        if let Some(published) = published.filter(|_| plan.spares_newer_copy)
            && ahead_of(published, served(&ctx, &bound, &zone).await).is_some()
        {
            return Ok(());
        }
        let (is_retry, orphan_guard, removal) = (attempt > 1, &mut orphan_guard, &mut removal);
        let adoption = plan.adoption;
        let driver = Arc::clone(&backend);
        let call = async {
            orphan_guard.armed = adds;
            if let Some(removal) = removal {
                return removal.attempt(&ctx.central, driver.as_ref(), adoption).await;
            }
            let existed = ensure(&ctx.central, driver.as_ref(), &zone, adoption).await? == Effect::Unchanged;
            orphan_guard.armed = !existed || is_retry;
            if !existed && plan.reports_absence {
                // Central acts on this only after a restore, so the push does not depend on it.
                drop(report(&ctx.central, &zone, Some(Answer::NoZone)).await);
            }
            let had_copy = existed && plan.expects_absence || before.is_some();
            if had_copy { report(&ctx.central, &zone, before).await } else { Ok(()) }
        };
        let late =
            |what: &str| Err(BackendError::Unreachable { reason: format!("{what} {} s", limit.as_secs()) });
        let result = match bound.within(limit, bound.calls.acquire()).await {
            Some(_turn) => bound.within(limit, call).await.unwrap_or_else(|| late("no answer within")),
            None => late("busy with other zones for"),
        };
        let Err(error) = result else {
            record_success(&bound, &zone, adds);
            return Ok(());
        };
        let error = with_objection(error, objection.as_deref());
        if matches!(error, BackendError::Conflict { .. })
            && plan.adoption != Adoption::Any
            && objection.is_none()
            && ctx.central.call(IsMigrated(zone.id)).await == Ok(true)
            && let Ok(adopter) = bound.backend_for(Adoption::Any)
        {
            backend = adopter;
            plan.adoption = Adoption::Any;
            continue;
        }
        log_failure(&bound, &zone, attempt, &error);
        if !error.is_retryable() {
            return Err(error);
        }
        *last_error.lock() = Some(error);
        attempt = attempt.saturating_add(1);
        sleep(jitter(backoff.next_delay())).await;
    }
}

fn record_success(bound: &BoundTarget, zone: &ZoneSpec, was_added: bool) {
    *bound.succeeded_at.lock() = Some(Instant::now());
    if was_added {
        bound.remember(zone.id);
    } else {
        bound.forget(zone.id);
    }
}

/// Gives a conflict the objection to the takeover as its reason.
fn with_objection(error: BackendError, objection: Option<&str>) -> BackendError {
    match (error, objection) {
        (BackendError::Conflict { name, .. }, Some(reason)) => {
            BackendError::Conflict { name, reason: reason.to_owned() }
        }
        (error, _) => error,
    }
}

fn log_failure(bound: &BoundTarget, zone: &ZoneSpec, attempt: u32, error: &BackendError) {
    // Warn only once: an unreachable server is retried many times for every zone.
    if attempt == 1 {
        tracing::warn!(zone_id = %zone.id, target_id = %bound.target.id, %error, "failed to update pool target");
    } else {
        tracing::debug!(zone_id = %zone.id, target_id = %bound.target.id, attempt, %error, "pool target retry failed");
    }
}

/// Why a copy of the zone from an old primary must be left alone.
async fn objection_to_takeover(central: &CentralClient, zone: &ZoneSpec) -> Option<String> {
    match central.call(MayTakeOver(zone.id)).await {
        Ok(objection) => objection.into_inner(),
        // A central of 0.7.0 does not know the message.
        Err(fault) if fault.code == FaultCode::UnknownSchema => None,
        Err(fault) => Some(format!("it is taken over once central has checked its DS records ({fault})")),
    }
}

/// Asks the target's server for the zone's serial.
async fn served(ctx: &PropagationContext, bound: &BoundTarget, zone: &ZoneSpec) -> Answer {
    let (at, key) = (bound.target.notify_at(), bound.target.tsigkey_id);
    for _ in 0..POLL_ATTEMPTS {
        if let answer @ (Answer::Serial(_) | Answer::NoZone) =
            ctx.poll_within(&at, key, &zone.name, POLL_TIMEOUT).await.counts_as()
        {
            return answer;
        }
    }
    Answer::Unknown
}

/// Tells central what a server had of the zone before the push, which may call for a new serial.
async fn report(central: &CentralClient, zone: &ZoneSpec, had: Option<Answer>) -> Result<(), BackendError> {
    match central.call(RenewSerial { zone: zone.id, answers: Vec::from_iter(had) }).await {
        Err(fault) if fault.code.is_silence() => Err(BackendError::Refused { reason: fault.to_string() }),
        // A refusal does not hold up the push.
        _ => Ok(()),
    }
}

/// Adds the zone to a target, with its project if the driver needs that.
pub(super) async fn ensure(
    central: &CentralClient,
    backend: &dyn Backend,
    zone: &ZoneSpec,
    adoption: Adoption,
) -> Result<Effect, BackendError> {
    let call = Call { adoption, ..Call::default() };
    if !backend.needs_owner() {
        return backend.add_with(zone, call).await;
    }
    match central.look_up(Lookup::LiveZone(zone.id)).await {
        Ok(Found::Zone(.., owner)) => backend.add_with(zone, Call { owner: owner.as_ref(), ..call }).await,
        Ok(_) => Ok(Effect::Unchanged),
        Err(fault) => Err(BackendError::Refused { reason: fault.to_string() }),
    }
}

/// Returns whether the zone exists and is not being deleted, or `None` if central is unavailable.
pub(crate) async fn should_serve(ctx: &PropagationContext, zone: &ZoneSpec) -> Option<bool> {
    ctx.central.look_up(Lookup::LiveZone(zone.id)).await.ok().map(|found| found != Found::Nothing)
}
