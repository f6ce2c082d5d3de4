//! Decides what a zone needs when a worker asks to publish it, and the SOA record of a version.
//!
//! Invariants:
//! - A zone is not published for one worker while another has claimed it, unless the first takes over.
//! - After a restore, a primary zone is claimed with the version that it has published, until a report has shown what its
//!   name servers hold.
//! - No rate of changes keeps the published version of a signed zone from being claimed.
//! - A secondary zone with an unfinished transfer keeps the version that it has published.

use std::time::Duration;

use super::batch_window::Window;
use super::recordset::Recordset;
use super::{Zone, ZoneKind};
use crate::dns::soa;
use crate::ids::InstanceId;
use crate::pool::Pool;
use crate::time::Timestamp;

/// What the worker asks for.
#[derive(Debug, Clone, Copy)]
pub struct Request {
    pub worker: InstanceId,
    pub batch_window: Duration,
    /// How long a claim lasts.
    pub claim_for: Duration,
    /// The worker could not reach the holder of the claim, and replaces it.
    pub takes_over: bool,
    /// The request has already passed the batch window and run the signer. It now claims what the signer has published.
    pub follows_signer: bool,
}

/// What is known about a locked zone.
#[derive(Debug, Clone, Copy)]
pub struct Facts<'a> {
    pub zone: &'a Zone,
    pub is_signed: bool,
    /// The zone's name servers have not been asked for their serials since a restore or a recheck.
    pub is_check_due: bool,
    /// See [`has_unfinished_transfer`].
    pub has_unfinished_transfer: bool,
    pub has_pool: bool,
    /// The worker whose claim has not ended.
    pub holder: Option<InstanceId>,
    /// When the last claim ends or has ended.
    pub claim_end: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// There is nothing to propagate.
    Settled,
    /// The batch window is open for this much longer.
    Wait(Duration),
    ClaimedBy(InstanceId),
    NoPool,
    /// The signer must publish the waiting changes.
    SignFirst,
    /// The worker propagates the version that is published, or the deletion.
    ClaimAsIs,
    /// The worker propagates the signer's last version, and asks again for the changes that came after it.
    ClaimAndAskAgain,
    /// The waiting changes get a new serial, which the worker propagates.
    PublishAndClaim,
}

pub fn decide(request: &Request, facts: &Facts<'_>, now: Timestamp) -> Decision {
    let zone = facts.zone;
    let progress = zone.progress;
    let awaits_end_of_transfer =
        facts.has_unfinished_transfer && !progress.is_deleting() && progress.propagated >= progress.published;
    if progress.propagated == progress.generation || awaits_first_transfer(zone) || awaits_end_of_transfer {
        return Decision::Settled;
    }
    let claimed_at = facts.claim_end.map(|end| if end > now { end.minus(request.claim_for) } else { end });
    let window = Window::of(zone, claimed_at);
    let step = next_step(facts, request.follows_signer || window.is_unannounced);
    let is_new_version =
        window.is_unannounced || matches!(step, Decision::SignFirst | Decision::PublishAndClaim);
    let remaining = window.remaining(request.batch_window, now);
    if is_new_version && !request.follows_signer && !remaining.is_zero() {
        return Decision::Wait(remaining);
    }
    match facts.holder {
        Some(holder) if holder != request.worker && !request.takes_over => Decision::ClaimedBy(holder),
        _ if !facts.has_pool => Decision::NoPool,
        _ => step,
    }
}

/// What a zone needs if nothing is in the way. `is_unclaimed` says that no worker has taken its published version yet.
fn next_step(facts: &Facts<'_>, is_unclaimed: bool) -> Decision {
    let progress = facts.zone.progress;
    if !progress.is_unpublished() || facts.has_unfinished_transfer {
        Decision::ClaimAsIs
    } else if facts.is_signed && is_unclaimed && progress.published > progress.propagated {
        // Under a stream of updates the signer never catches up, so its last version must not wait for the next.
        Decision::ClaimAndAskAgain
    } else if progress.is_deleting() || (facts.is_check_due && facts.zone.kind == ZoneKind::Primary) {
        Decision::ClaimAsIs
    } else if facts.is_signed {
        Decision::SignFirst
    } else {
        Decision::PublishAndClaim
    }
}

/// Returns true for a secondary zone that has no content yet.
fn awaits_first_transfer(zone: &Zone) -> bool {
    zone.kind == ZoneKind::Secondary && zone.transferred_at.is_none() && !zone.progress.is_deleting()
}

/// Returns true if the rows of a secondary zone hold part of a transfer, on top of its published version. Only a
/// transfer writes such a zone's SOA recordset, and each of its batches moves that to an unpublished generation.
pub fn has_unfinished_transfer(zone: &Zone, soa: Option<&Recordset>) -> bool {
    zone.kind == ZoneKind::Secondary
        && zone.transferred_at.is_some()
        && soa.is_some_and(|soa| soa.generation > zone.progress.published)
}

/// Builds the zone's SOA. A secondary zone uses its master's.
pub fn soa_text(zone: &Zone, pool: &Pool) -> Option<String> {
    if zone.kind == ZoneKind::Catalog {
        return Some(soa::catalog_text(zone));
    }
    let first = pool.ns_in_order().first().map(|ns| ns.hostname.clone())?;
    (zone.kind == ZoneKind::Primary).then(|| soa::text(&first, &zone.email, zone.serial, zone.timers))
}

#[cfg(test)]
mod tests {
    use super::Decision::*;
    use super::*;
    use crate::zone::generation::Generation;
    use crate::zone::status::Progress;

    const NOW: Timestamp = Timestamp::from_micros(1_000_000_000);

    const fn millis(number: u64) -> Duration {
        Duration::from_millis(number)
    }

    /// A primary zone with these generations: the newest, the published and the propagated one.
    fn zone(generations: [u64; 3], published_ago: u64) -> Zone {
        let [generation, published, propagated] = generations.map(Generation::new);
        Zone {
            kind: ZoneKind::Primary,
            progress: Progress { generation, published, propagated, ..Progress::created() },
            published_at: Some(NOW.minus(millis(published_ago))),
            transferred_at: None,
            ..crate::zone::edit::tests::zone()
        }
    }

    fn request() -> Request {
        Request {
            worker: InstanceId::random(),
            batch_window: millis(100),
            claim_for: millis(60_000),
            takes_over: false,
            follows_signer: false,
        }
    }

    /// The facts of an unsigned zone whose last claim ended when it was published.
    fn facts(zone: &Zone) -> Facts<'_> {
        let claim_end = zone.published_at;
        Facts {
            zone,
            is_signed: false,
            is_check_due: false,
            has_unfinished_transfer: false,
            has_pool: true,
            holder: None,
            claim_end,
        }
    }

    #[test]
    fn progress_and_window_decide_for_unsigned_and_signed_zones() {
        for (generations, published_ago, unsigned, signed) in [
            ([2, 2, 2], 0, Settled, Settled),
            ([1, 1, 0], 0, ClaimAsIs, ClaimAsIs),
            ([2, 2, 1], 0, ClaimAsIs, ClaimAsIs),
            ([3, 2, 2], 30, Wait(millis(70)), Wait(millis(70))),
            ([3, 2, 2], 100, PublishAndClaim, SignFirst),
            ([3, 2, 1], 100, PublishAndClaim, SignFirst),
        ] {
            let zone = zone(generations, published_ago);
            let decided =
                [false, true].map(|is_signed| decide(&request(), &Facts { is_signed, ..facts(&zone) }, NOW));
            assert_eq!(decided, [unsigned, signed], "{generations:?}, {published_ago} ms");
        }
    }

    #[test]
    fn version_of_the_signer_is_claimed_although_newer_changes_wait() {
        let zone = zone([4, 3, 2], 10);
        let signed = |ago| Facts { is_signed: true, claim_end: Some(NOW.minus(millis(ago))), ..facts(&zone) };
        assert_eq!(decide(&request(), &signed(100), NOW), ClaimAndAskAgain);
        assert_eq!(decide(&request(), &signed(40), NOW), Wait(millis(60)));
        assert_eq!(decide(&Request { follows_signer: true, ..request() }, &signed(5), NOW), ClaimAndAskAgain);
    }

    #[test]
    fn only_a_take_over_passes_the_claim_of_another_worker() {
        let (zone, own, other) = (zone([3, 2, 2], 100), request(), InstanceId::random());
        let claimed_by = |worker| Facts { holder: Some(worker), ..facts(&zone) };
        assert_eq!(decide(&own, &claimed_by(other), NOW), ClaimedBy(other));
        assert_eq!(decide(&own, &claimed_by(own.worker), NOW), PublishAndClaim);
        assert_eq!(decide(&Request { takes_over: true, ..own }, &claimed_by(other), NOW), PublishAndClaim);
        assert_eq!(decide(&own, &Facts { has_pool: false, ..facts(&zone) }, NOW), NoPool);
    }

    #[test]
    fn restored_primary_zone_keeps_its_serial_until_its_servers_were_asked() {
        let primary = zone([3, 2, 2], 100);
        let secondary = Zone { kind: ZoneKind::Secondary, transferred_at: Some(NOW), ..primary.clone() };
        let decided = |zone: &Zone| decide(&request(), &Facts { is_check_due: true, ..facts(zone) }, NOW);
        assert_eq!((decided(&primary), decided(&secondary)), (ClaimAsIs, PublishAndClaim));
    }

    #[test]
    fn deletion_waits_neither_for_the_window_nor_for_a_first_transfer() {
        let mut zone = Zone { kind: ZoneKind::Secondary, ..zone([1, 1, 0], 0) };
        assert_eq!(decide(&request(), &facts(&zone), NOW), Settled);
        zone.progress = zone.progress.deleting();
        assert_eq!(decide(&request(), &facts(&zone), NOW), ClaimAsIs);
    }

    #[test]
    fn unfinished_transfer_is_never_published() {
        for (generations, is_deleting, decision) in
            [([4, 2, 2], false, Settled), ([4, 2, 1], false, ClaimAsIs), ([4, 2, 2], true, ClaimAsIs)]
        {
            let mut zone =
                Zone { kind: ZoneKind::Secondary, transferred_at: Some(NOW), ..zone(generations, 100) };
            if is_deleting {
                zone.progress = zone.progress.deleting();
            }
            let facts = Facts { has_unfinished_transfer: true, ..facts(&zone) };
            assert_eq!(decide(&request(), &facts, NOW), decision, "{generations:?}");
        }
    }
}
