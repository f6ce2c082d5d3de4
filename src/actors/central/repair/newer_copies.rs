//! Acts on the versions of a zone that servers have and the database has lost: saves them, holds the zone back if its
//! keys are lost too, and publishes above secondaries outside the pool.
//!
//! Invariant: a worker reports a newer copy here before it reports the answer that would make central replace it.

use std::time::Duration;

use ordain_domain::dnssec::key::Dnskey;
use ordain_domain::dnssec::newer_copy::{Facts, KeyHold, NewerCopy, OwnKeys, Treatment};
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recovery::Outcome;
use ordain_domain::zone::serial_check::{Cause, SerialCheck, ahead_of, furthest_ahead};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::{dnssec, key_holds, pools, recovered_zones, serial_checks, zones};
use ordain_store::{StoreError, Tx};

use super::serials::apply;
use crate::actors::central::CentralService;
use crate::actors::central::api::audit::ReportNewerCopies;
use crate::actors::central::delegations::closest_above;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle};

impl Handle<ReportNewerCopies> for CentralService {
    async fn handle(&self, cx: &Cx, ReportNewerCopies(zones): ReportNewerCopies) -> Result<(), Fault> {
        expect_worker(cx)?;
        for (id, copies) in &zones {
            if let Some(first) = &self.work.publishing.first {
                // The audit can find the first sign of a snapshot.
                first.ask(&[*id]).await?;
                first.saver.save_reported(*id, copies).await?;
            }
            let recorded = self.store.transact(|tx| Box::pin(record(tx, *id, copies, self.clock.now())));
            if recorded.await? {
                self.nudge(cx, *id).await;
            }
        }
        Ok(())
    }
}

/// Acts on the copies that were found on a zone's servers: holds the zone back, lifts its hold, or publishes it above
/// them. Returns true if the zone has a new generation.
pub(crate) async fn record(
    tx: &mut dyn Tx,
    id: ZoneId,
    copies: &[NewerCopy],
    now: Timestamp,
) -> Result<bool, StoreError> {
    let Some((mut zone, check)) = serial_checks::lock(tx, id).await? else { return Ok(false) };
    // A new zone replaces whatever an earlier zone of its name has left on the servers.
    let is_new = !check.is_due && zone.progress.propagated == Generation::NEVER;
    if zone.kind != ZoneKind::Primary || zone.progress.is_deleting() || is_new {
        return Ok(false);
    }
    let parent = delegating_parent(tx, &zone).await?;
    let facts = Facts {
        serial: zone.serial,
        check,
        own: own_keys(tx, id).await?,
        // A parent that still awaits its own check does not count, because it may be held back too and would then
        // publish no new DS records.
        follows_parent: parent.is_some_and(|(_, check)| check.may_publish()),
        has_secondaries: pools::get(tx, zone.pool_id).await?.is_some_and(|pool| pool.has_secondaries()),
    };
    let stored = key_holds::get(tx, id).await?;
    let is_confirmed =
        stored.as_ref().is_some_and(|(hold, is_confirmed)| *is_confirmed && hold.serial == zone.serial);
    let old = stored.filter(|(_, is_confirmed)| !is_confirmed).map(|(hold, _)| hold);
    if let Some(copy) = copies.iter().find(|copy| !is_confirmed && copy.treatment(&facts) == Treatment::Keep)
    {
        let expire = Duration::from_secs(zone.timers.expire.into());
        let hold = KeyHold::new(copy.clone(), zone.serial, expire, old.as_ref(), now);
        if old.is_none() {
            tracing::warn!(zone = %zone.name, reason = hold.describe(), "zone is not published");
        }
        key_holds::put(tx, id, &hold, false).await?;
        // A parent that equals its servers would never be checked, and its child would stay held back.
        if let Some((parent, _)) = parent
            && let Some((mut parent, check)) = serial_checks::lock(tx, parent).await?
        {
            apply(tx, &mut parent, check, Cause::Unchecked, now).await?;
        }
        return show_as_held(tx, &mut zone, now).await.map(|()| false);
    }
    match old {
        Some(old) if copies.iter().any(|copy| old.is_lifted_by(copy)) => key_holds::remove(tx, id).await?,
        Some(_) => return Ok(false),
        None => {}
    }
    // Only secondaries outside the pool are considered here. The serials of the pool's own servers arrive with the
    // worker's next report.
    let outside = copies.iter().filter(|copy| copy.is_outside && copy.treatment(&facts) != Treatment::Ignore);
    let outside = outside.map(|copy| Answer::Serial(copy.serial));
    match furthest_ahead(zone.serial, outside) {
        Some(ahead) => apply(tx, &mut zone, check, Cause::LostCopy(ahead), now).await,
        None => Ok(false),
    }
}

/// Checks the hold of a locked zone again. Returns true if it goes on.
pub(super) async fn stays_held(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    check: SerialCheck,
    answers: &[Answer],
    now: Timestamp,
) -> Result<bool, StoreError> {
    if let Some((outcome, _)) = recovered_zones::hold(tx, zone.id).await? {
        let may_be_ahead =
            |answer: &Answer| *answer == Answer::Unknown || ahead_of(zone.serial, *answer).is_some();
        if outcome == Outcome::Failed || answers.is_empty() || answers.iter().any(may_be_ahead) {
            return show_as_held(tx, zone, now).await.map(|()| true);
        }
        recovered_zones::forget_unsaved(tx, zone.pool_id, &zone.name).await?;
    }
    let Some(hold) = key_holds::in_force(tx, zone.id).await? else { return Ok(false) };
    if !hold.is_over(&own_keys(tx, zone.id).await?, answers, now) {
        return show_as_held(tx, zone, now).await.map(|()| true);
    }
    key_holds::remove(tx, zone.id).await?;
    apply(tx, zone, check, Cause::LostCopy(hold.copy.serial), now).await.map(|_| false)
}

/// Lifts the hold of a locked zone on its owner's word.
pub(crate) async fn confirm(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    hold: &KeyHold,
    now: Timestamp,
) -> Result<(), StoreError> {
    let check = serial_checks::of_zone(tx, zone).await?;
    key_holds::put(tx, zone.id, hold, true).await?;
    apply(tx, zone, check, Cause::LostCopy(hold.copy.serial), now).await.map(drop)
}

/// The zone that is signed here and has the DS records of this one, if they fit its keys.
async fn delegating_parent(
    tx: &mut dyn Tx,
    zone: &Zone,
) -> Result<Option<(ZoneId, SerialCheck)>, StoreError> {
    let Some((parent, delegation)) = closest_above(tx, zone).await? else { return Ok(None) };
    let fits = delegation.zones.iter().any(|child| child.pool_id == zone.pool_id && delegation.fits(child));
    if !fits || own_keys(tx, parent.id).await?.dnskeys.is_empty() {
        return Ok(None);
    }
    Ok(Some((parent.id, serial_checks::of_zone(tx, &parent).await?)))
}

async fn own_keys(tx: &mut dyn Tx, id: ZoneId) -> Result<OwnKeys, StoreError> {
    let Some(state) = dnssec::get(tx, id).await? else { return Ok(OwnKeys::default()) };
    let extra = state.lifecycle.extra.iter().map(Dnskey::wire).collect();
    Ok(OwnKeys { dnskeys: state.lifecycle.dnskeys(), extra })
}

async fn show_as_held(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    if zone.progress == zone.progress.held() {
        return Ok(());
    }
    zone.progress = zone.progress.held();
    zones::advance(tx, zone, now).await
}
