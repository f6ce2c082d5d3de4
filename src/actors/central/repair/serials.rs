//! Compares the serials that name servers report with the published one, and publishes above those that are ahead.
//!
//! Invariants:
//! - The caller has locked the zone, so a newer serial than the zone's was never published from this database.
//! - A zone does not become ACTIVE by a report in which a server is ahead.
//! - The version that passes such a server is no IXFR from any earlier one, whose serials may name other data there.

use std::time::Duration;

use super::newer_copies;
use crate::domain::ids::NameserverId;
use crate::domain::pool::threshold::Answer;
use crate::domain::time::Timestamp;
use crate::domain::zone::problem::{Problem, Source};
use crate::domain::zone::serial_check::{SerialCheck, ahead_of, furthest_ahead, has_own_serials};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::{pools, refreshes, serial_checks, versions, zone_problems, zones};
use crate::store::{StoreError, Tx};

/// What the answers of a zone's name servers led to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Examined {
    /// A server has a serial that was never published.
    pub(crate) is_ahead: bool,
    /// The zone can be published now, so a worker must be woken.
    pub(crate) wakes: bool,
}

/// Acts on the answers of a zone's name servers.
pub(crate) async fn examine(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    check: SerialCheck,
    answers: &[(NameserverId, Answer)],
    now: Timestamp,
) -> Result<Examined, StoreError> {
    if zone.progress.is_deleting() || zone.kind == ZoneKind::Catalog {
        return Ok(Examined::default());
    }
    if check.is_held {
        let answers: Vec<Answer> = answers.iter().map(|(_, answer)| *answer).collect();
        // If the hold ends, the zone has a new generation, which this report cannot confirm either.
        let wakes = !newer_copies::stays_held(tx, zone, check, &answers, now).await?;
        return Ok(Examined { is_ahead: true, wakes });
    }
    let mut ahead = furthest_ahead(zone.serial, answers.iter().map(|(_, answer)| *answer));
    if ahead.is_some() && pools::get(tx, zone.pool_id).await?.is_some_and(|pool| has_own_serials(&pool)) {
        ahead = None;
    }
    let Some(ahead) = ahead else {
        let is_due = check.is_due && zone.kind == ZoneKind::Primary;
        if is_due
            && check.follows_backup()
            && may_have_been_deleted(zone, answers.iter().map(|(_, answer)| *answer))
        {
            renew_when_asked(tx, zone, now).await?;
        }
        let wakes = is_due && zone.progress.is_unpublished();
        if wakes {
            serial_checks::put(tx, zone, check.answered(zone.serial, None)).await?;
        }
        return Ok(Examined { is_ahead: false, wakes });
    };
    for &(id, answer) in answers {
        let Some(serial) = ahead_of(zone.serial, answer) else { continue };
        let summary = format!("has serial {serial}, which is newer than any that was published");
        let problem = Problem { source: Source::Nameserver(id), summary, detail: None };
        zone_problems::put(tx, zone.id, &problem, now).await?;
    }
    let is_passed_next = !check.is_due && check.floor.is_some_and(|floor| floor.is_at_least(ahead));
    let mut wakes = false;
    if zone.kind == ZoneKind::Secondary {
        // The serial is the masters', who have probably moved on.
        refreshes::ask(tx, zone.id, false, now).await?;
    } else if is_passed_next && zone.progress.is_unpublished() {
        versions::end_ixfr_before(tx, zone.id, zone.progress.generation).await?;
    } else if let Some(raised) = check.raised(zone.serial, Some(ahead), now) {
        let (name, serial) = (&zone.name, zone.serial);
        tracing::warn!(zone = %name, %serial, %ahead, "a name server is ahead of the database; publishing above it");
        republish(tx, zone, raised, now).await?;
        wakes = true;
    }
    Ok(Examined { is_ahead: true, wakes })
}

/// True if a zone that is due needs a new serial because a server lacks it. It may have been deleted after the backup,
/// and a secondary outside the pool may still have a later version.
pub(super) fn may_have_been_deleted(zone: &Zone, mut answers: impl Iterator<Item = Answer>) -> bool {
    !zone.progress.is_unpublished() && answers.any(|answer| answer == Answer::NoZone)
}

/// Starts a generation that servers transfer whole, and whose serial satisfies `check`.
pub(crate) async fn republish(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    check: SerialCheck,
    now: Timestamp,
) -> Result<(), StoreError> {
    renew_when_asked(tx, zone, now).await?;
    serial_checks::put(tx, zone, check).await
}

/// Starts a generation that servers transfer whole. A zone that is due gets its serial once its servers were asked.
pub(crate) async fn renew_when_asked(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    now: Timestamp,
) -> Result<(), StoreError> {
    zone.progress = zone.progress.changed();
    zones::advance(tx, zone, now).await?;
    versions::end_ixfr_before(tx, zone.id, zone.progress.generation).await
}

/// The time since a zone was last published.
pub(crate) fn quiet_time(zone: &Zone, now: Timestamp) -> Duration {
    now.since(zone.published_at.unwrap_or(zone.created_at))
}

/// Starts the first generation of a catalog after a restore or a recheck, and returns the catalog's new state.
pub(crate) async fn renew_restored_catalog(
    tx: &mut dyn Tx,
    catalog: &mut Zone,
    check: SerialCheck,
    now: Timestamp,
) -> Result<SerialCheck, StoreError> {
    let check = check.catalog_restored(catalog, quiet_time(catalog, now));
    republish(tx, catalog, check, now).await?;
    Ok(check)
}
