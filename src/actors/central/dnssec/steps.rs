//! The periodic steps of signed zones: renewing signatures, and advancing rollovers on what workers observe.
//!
//! Invariants:
//! - A step is one transaction, fenced by the token of the zone's shard. Repeating it changes nothing.
//! - Renewal never waits for a rollover, nor for a name server.
//! - A step that is due by the clock is taken only if every name server has just answered as expected.
//! - Such a step removes keys only if the parent has just shown no DS record of them, or the owner has forced it.
//! - After a jump of the clock that nothing confirms, no rollover starts by age, and no earlier wait ends.

use std::time::Duration;

use futures::future::{join, join_all};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::dnssec::lifecycle::{Lifecycle, Moment, Wait};
use ordain_domain::dnssec::schedule::{MAX_CACHE_SECONDS, Schedule};
use ordain_domain::dnssec::served::Obstacle;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::guards::clock::Trust;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::history::Author;
use ordain_domain::zone::parent::key_check::Answer;
use ordain_domain::zone::serial_check::quiet_time;
use ordain_store::repo::dnssec::{self, Signed, State, owners};
use ordain_store::repo::identity;
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{fences, zones};
use ordain_store::{StoreError, Tx};

use super::{begin_version, moment};
use crate::actors::central::api::dnssec::Observation;
use crate::actors::central::api::signing::{Checked, ReportDnssecChecks};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::actors::central::{CentralService, delegations};
use crate::transport::{Cx, Fault, Handle};

/// After this time, a renewal that has not been published is requested again.
const RENEWAL_RETRY: Duration = Duration::from_secs(60);
/// After this time, a step that waits for the clock to be confirmed is tried again.
const JUMP_RETRY: Duration = Duration::from_secs(60);
/// The bounds of the time after which a name server that fails validation is asked again.
const FAULT_RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

impl Handle<ReportDnssecChecks> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReportDnssecChecks) -> Result<Vec<ZoneId>, Fault> {
        expect_worker(cx)?;
        let removals = self.due_removals(&m.zones).await?;
        let (asking, others): (Vec<_>, Vec<_>) =
            m.zones.iter().partition(|zone| removals.contains_key(&zone.id));
        let removals = &removals;
        let ask = |id: ZoneId| async move { self.ask_parent(cx, removals.get(&id)?, false).await.ok() };
        // The other zones, whose signatures may be due, do not wait for these lookups.
        let (answers, of_others) = join(
            join_all(Vec::from_iter(asking.iter().map(|checked| ask(checked.id)))),
            self.take_steps(&m.leases, others.into_iter().map(|checked| (checked, None)).collect()),
        )
        .await;
        let of_asking = self.take_steps(&m.leases, asking.into_iter().zip(answers).collect()).await;
        Ok([of_others?, of_asking?].concat())
    }
}

impl CentralService {
    /// Takes the steps of these zones, each with its parent's answer. Returns the zones to publish.
    async fn take_steps(
        &self,
        leases: &[ShardLease],
        zones: Vec<(&Checked, Option<Answer>)>,
    ) -> Result<Vec<ZoneId>, Fault> {
        let (mut to_publish, mut failure) = (Vec::new(), None);
        for (checked, answer) in &zones {
            let step = self.store.transact(|tx| Box::pin(self.step(tx, leases, checked, answer.as_ref())));
            match step.await {
                Ok(needs_publishing) => to_publish.extend(needs_publishing.then_some(checked.id)),
                // One damaged zone must not hold up the others. Recovery publishes those.
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(to_publish), |error| Err(error.into()))
    }

    /// Returns true if the zone has something to publish.
    async fn step(
        &self,
        tx: &mut dyn Tx,
        leases: &[ShardLease],
        checked: &Checked,
        answer: Option<&Answer>,
    ) -> Result<bool, CentralError> {
        super::expect_permission(&self.store, self.clock)?;
        let id = checked.id;
        fences::claim_shards(tx, leases, [Shard::of(id)].into()).await?;
        let (zone, state) = (zones::lock(tx, id).await?, dnssec::get(tx, id).await?);
        let (Some(mut zone), Some(mut state)) = (zone, state) else { return Ok(false) };
        if zone.progress.is_deleting() {
            dnssec::put(tx, id, &state, None).await?;
            return Ok(false);
        }
        let at = moment(&zone, self.dnssec.policy(), self.clock.now());
        state.lifecycle.rewind(at.now);
        if state.lifecycle.is_about_to_unsign() {
            // The owner may have changed their mind after the backup, and given the parent its DS records again.
            let database = identity::get(tx).await?;
            if database.is_restored() || database.restored_at > Some(state.lifecycle.since) {
                state.lifecycle.begin(Wait::Parent, at.now);
            }
        }
        if let Some(signed) = state.signed.as_mut().filter(|signed| signed.signed_at.is_none()) {
            recover_times(tx, &zone, signed, at.now).await?;
        }
        let seen = Some(checked).filter(|seen| seen.revision == state.lifecycle.revision);
        let is_served = observe_servers(tx, &zone, &mut state, seen, &at).await?;
        let (lifecycle, author) = (&mut state.lifecycle, Author::default());
        observe_parent(tx, &zone, lifecycle, seen.and_then(|seen| seen.parent.as_ref()), &at).await?;
        let is_early = is_due_by_a_jump(lifecycle, self.store.clock_trust(self.clock), &at);
        let is_held =
            is_early || (lifecycle.enabled && !is_served && matches!(lifecycle.wait, Wait::Time(_)));
        let answer = answer.filter(|_| checked.revision == lifecycle.revision);
        let is_held = is_held || self.holds_removal(tx, &zone, &mut state, answer, at.now).await?;
        let step = if is_held { None } else { state.lifecycle.advance(&at)? };
        if state.objection().is_none() {
            state.parent_objection = None;
        }
        let lifecycle = &state.lifecycle;
        let renew_at = state.signed.as_ref().map(|signed| signed.next_renewal(at.now));
        // Any publication renews what is due.
        let must_renew = renew_at.is_some_and(|due| due <= at.now) && !zone.progress.is_unpublished();
        let event = step.or(must_renew.then_some("renewed signatures"));
        begin_version(tx, &mut zone, event, &author, at.now).await?;
        delegations::update_all(tx, &mut zone, !lifecycle.keys.is_empty(), at.now).await?;
        let renew_at = renew_at.map(|due| if due <= at.now { at.now.plus(RENEWAL_RETRY) } else { due });
        // A repair publishes the zone, so the delay starts short then.
        let delay = (quiet_time(&zone, at.now) / 4).clamp(FAULT_RETRY.0, FAULT_RETRY.1);
        let recheck =
            state.obstacle.as_ref().filter(|known| known.discrepancy.is_fault()).map(|_| at.now.plus(delay));
        let check =
            if is_early { Some(at.now.plus(JUMP_RETRY)) } else { lifecycle.next_check(at.now, &at.policy) };
        let due = [check, renew_at, recheck].into_iter().flatten().min();
        dnssec::put(tx, id, &state, due).await?;
        Ok(event.is_some())
    }
}

/// True if the next step may be due only because the clock has jumped ahead.
fn is_due_by_a_jump(lifecycle: &Lifecycle, trust: Trust, at: &Moment) -> bool {
    match lifecycle.wait {
        Wait::Time(until) if until <= at.now => !trust.has_measured(at.now.since(lifecycle.since)),
        _ => {
            !trust.is_confirmed() && lifecycle.next_rollover(&at.policy).is_some_and(|(_, due)| due <= at.now)
        }
    }
}

/// Derives the times of signatures that release 0.2.0 published, whose own record of them may be missing or wrong.
async fn recover_times(
    tx: &mut dyn Tx,
    zone: &Zone,
    signed: &mut Signed,
    now: Timestamp,
) -> Result<(), StoreError> {
    let schedule = Schedule::new(zone.timers.expire, signed.greatest_ttl);
    let latest = owners::latest_expiry(tx, zone.id).await?;
    signed.signed_at = Some(latest.map_or(now, |expiry| schedule.signing_time(expiry)));
    signed.expires_at = owners::expiry(tx, zone.id).await?.unwrap_or(signed.expires_at);
    signed.renew_at = schedule.renewal(zone.id, signed.expires_at);
    Ok(())
}

/// Acts on the name servers' answers. Returns true if all of the zone's own servers answered as expected.
async fn observe_servers(
    tx: &mut dyn Tx,
    zone: &Zone,
    state: &mut State,
    seen: Option<&Checked>,
    at: &Moment,
) -> Result<bool, StoreError> {
    let served = seen.and_then(|seen| seen.served.as_ref());
    if let Some((name, findings)) = served {
        state.obstacle = Obstacle::of(name, findings, state.obstacle.take());
    }
    let is_clear = served.is_some_and(|(_, findings)| findings.is_empty());
    let has_fault = state.fault(&zone.name).is_some();
    let lifecycle = &mut state.lifecycle;
    match lifecycle.wait {
        Wait::Servers { zone: polled, .. } if is_clear => {
            let signed = dnssec::get(tx, polled).await?.and_then(|state| state.signed);
            let mut at = *at;
            at.policy.margin += unpolled_lag(tx, polled, at.now).await?;
            let ttl = signed.map_or(MAX_CACHE_SECONDS, |signed| signed.greatest_ttl);
            lifecycle.reached_servers(ttl.max(lowered_ttls::remaining(tx, polled, at.now).await?), &at);
        }
        // Caches have been given wrong answers, so their time starts again once the server is corrected.
        Wait::Time(_) if has_fault && lifecycle.enabled => {
            lifecycle.begin(Wait::Servers { zone: zone.id, generation: zone.progress.published }, at.now);
        }
        _ => {}
    }
    let is_holding = match lifecycle.wait {
        Wait::Servers { .. } => true,
        Wait::Time(until) => until <= at.now && lifecycle.enabled,
        Wait::Nothing | Wait::Parent => false,
    };
    if !(is_holding || has_fault && !lifecycle.keys.is_empty()) {
        state.obstacle = None;
    }
    Ok(is_clear && served.is_some_and(|(name, _)| *name == zone.name))
}

/// How much longer than the pool's servers the extra name servers of a zone may serve an earlier version.
async fn unpolled_lag(tx: &mut dyn Tx, id: ZoneId, now: Timestamp) -> Result<Duration, StoreError> {
    let Some(zone) = zones::get_any(tx, id).await? else { return Ok(Duration::ZERO) };
    Ok(zones::extra_ns::get(tx, id).await?.max_lag(zone.timers.expire, now))
}

/// Ends the wait for the parent if that has the right DS records.
async fn observe_parent(
    tx: &mut dyn Tx,
    zone: &Zone,
    lifecycle: &mut Lifecycle,
    seen: Option<&Observation>,
    at: &Moment,
) -> Result<(), StoreError> {
    match (lifecycle.wait, seen) {
        (Wait::Servers { zone: parent, .. }, _)
            if parent != zone.id
                && hosted_parent(tx, zone).await?.is_none_or(|(hosted, _)| hosted.id != parent) =>
        {
            lifecycle.begin(Wait::Parent, at.now);
        }
        (Wait::Parent, Some(Observation::Ds { records, ttl })) => {
            lifecycle.saw_ds_ttl(ttl.map(|ttl| ttl.min(MAX_CACHE_SECONDS)));
            if lifecycle.accepts(records, &zone.name) {
                lifecycle.parent_agrees(None, at);
            }
        }
        (Wait::Parent, _) => {
            if let Some((parent, ds)) = hosted_parent(tx, zone).await?
                && lifecycle.accepts(&ds, &zone.name)
            {
                lifecycle.parent_agrees(Some((parent.id, parent.progress.generation)), at);
            }
        }
        _ => {}
    }
    Ok(())
}

/// The zone's parent with the data of its DS records for the zone, if it is signed here and delegates the zone.
/// A closer zone in another pool is the real parent, which only its owner can speak for.
pub(super) async fn hosted_parent(
    tx: &mut dyn Tx,
    zone: &Zone,
) -> Result<Option<(Zone, Vec<Vec<u8>>)>, StoreError> {
    let Some(id) = zone.parent_id else { return Ok(None) };
    let closest = delegations::closest_above(tx, zone).await?;
    let Some((parent, delegation)) = closest.filter(|(parent, _)| parent.id == id) else { return Ok(None) };
    let is_visible = delegation.occluded_by.is_none() && delegation.set(RecordType::Ns).is_some();
    if !is_visible || !delegations::is_signed(tx, &parent).await? {
        return Ok(None);
    }
    let ds = delegation.set(RecordType::DS).into_iter().flat_map(|set| &set.records);
    let ds = ds.filter_map(|text| read_stored(RecordType::DS, text).ok());
    let ds = ds.map(|data| data.to_wire()).collect();
    // Read again, so that its generation includes the DS records that were just read.
    Ok(zones::get_any(tx, id).await?.map(|parent| (parent, ds)))
}
