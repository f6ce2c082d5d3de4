//! Compares the serials that name servers report with the published one, and publishes above those that are ahead.
//!
//! Invariants:
//! - The caller has locked the zone, so a newer serial than the zone's was never published from this database.
//! - A server's version is passed only once this database has an entry for it. The worker has asked for that, but a
//!   central on another primary may have answered.
//! - A zone does not become ACTIVE by a report in which a server is ahead.
//! - The version that passes such a server is no IXFR from any earlier one, whose serials may name other data there.

use ordain_domain::ids::NameserverId;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{Problem, Source};
use ordain_domain::zone::serial_check::{self, Cause, Reaction, SerialCheck, ahead_of, has_own_serials};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::{pools, refreshes, serial_checks, versions, zone_problems, zones};
use ordain_store::{StoreError, Tx};

use super::{newer_copies, saving};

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
    let served: Vec<Answer> = answers.iter().map(|(_, answer)| *answer).collect();
    if check.is_held {
        // If the hold ends, the zone has a new generation, which this report cannot confirm either.
        let wakes = !newer_copies::stays_held(tx, zone, check, &served, now).await?;
        return Ok(Examined { is_ahead: true, wakes });
    }
    let mut ahead = serial_check::furthest_ahead(zone.serial, served.iter().copied());
    if ahead.is_some() && pools::get(tx, zone.pool_id).await?.is_some_and(|pool| has_own_serials(&pool)) {
        ahead = None;
    }
    for &(id, answer) in answers.iter().filter(|_| ahead.is_some()) {
        let Some(serial) = ahead_of(zone.serial, answer) else { continue };
        let summary = format!("has serial {serial}, which is newer than any that was published");
        let problem = Problem { source: Source::Nameserver(id), summary, detail: None };
        zone_problems::put(tx, zone.id, &problem, now).await?;
    }
    if ahead.is_some() && saving::awaits_saving(tx, zone, answers).await? {
        return Ok(Examined { is_ahead: true, wakes: false });
    }
    let wakes = apply(tx, zone, check, ahead.map_or(Cause::NotAhead(&served), Cause::Ahead), now).await?;
    Ok(Examined { is_ahead: ahead.is_some(), wakes })
}

/// Does what [`SerialCheck::react`] decides. Returns true if the zone has something new for a worker.
pub(crate) async fn apply(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    check: SerialCheck,
    cause: Cause<'_>,
    now: Timestamp,
) -> Result<bool, StoreError> {
    let reaction = check.react(zone, cause, now);
    match reaction {
        Reaction::Nothing => {}
        Reaction::SetFloor(check) => serial_checks::put(tx, zone, check).await?,
        Reaction::EndIxfr => versions::end_ixfr_before(tx, zone.id, zone.progress.generation).await?,
        Reaction::AskMasters => refreshes::ask(tx, zone.id, matches!(cause, Cause::Forced), now).await?,
        Reaction::Republish(check) => {
            if let Cause::Ahead(ahead) | Cause::LostCopy(ahead) = cause {
                tracing::warn!(zone = %zone.name, serial = %zone.serial, %ahead, "a name server is ahead of the database; publishing above it");
            }
            zone.progress = zone.progress.changed();
            zones::advance(tx, zone, now).await?;
            versions::end_ixfr_before(tx, zone.id, zone.progress.generation).await?;
            if let Some(check) = check {
                serial_checks::put(tx, zone, check).await?;
            }
        }
    }
    Ok(matches!(reaction, Reaction::SetFloor(_) | Reaction::Republish(_)))
}
