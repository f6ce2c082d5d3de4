//! Decides whether a zone is published again, and above which serial.
//!
//! An import can raise a zone's first serial too, in `actors/central/zones/creation.rs`.

use std::time::Duration;

use super::{SerialCheck, furthest_ahead, quiet_time};
use crate::domain::dns::serial::Serial;
use crate::domain::pool::threshold::Answer;
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::domain::zone::{Zone, ZoneKind};

/// The time that servers get for a version of a catalog before it is renewed, and the time added for each member.
const CATALOG_GRACE: Duration = Duration::from_secs(5);
const CATALOG_GRACE_PER_MEMBER: Duration = Duration::from_millis(2);

/// Why a zone may need a new serial.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Cause<'a> {
    /// A name server has this serial, which was never published.
    Ahead(Serial),
    /// The name servers were asked, and none is ahead.
    NotAhead(&'a [Answer]),
    /// A server lacked the zone, had a new zone already, or has not followed a catalog.
    Pushed { answers: &'a [Answer], is_imported: bool },
    /// A version that the database has lost had this serial, and may be replaced.
    LostCopy(Serial),
    /// The zone was undeleted, and other zones of its name had these serials.
    Undeleted(&'a [Serial]),
    /// The zone must not wait for a change to get its check.
    Unchecked,
    /// A server has dropped the signatures, and gets them only with the whole zone.
    BadSignatures,
    /// An operator has asked for whole transfers.
    Forced,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaction {
    Nothing,
    /// The waiting changes get a serial that satisfies this check.
    SetFloor(SerialCheck),
    /// The waiting changes will pass the servers' serials, and must be transferred whole.
    EndIxfr,
    /// A new generation is transferred whole. Without a check, it gets its serial once the servers were asked.
    Republish(Option<SerialCheck>),
    /// A secondary zone has its masters' serial, so it is refreshed.
    AskMasters,
}

impl SerialCheck {
    pub(crate) fn react(self, zone: &Zone, cause: Cause<'_>, now: Timestamp) -> Reaction {
        use Reaction::{AskMasters, EndIxfr, Nothing, Republish, SetFloor};
        use ZoneKind::{Catalog, Primary, Secondary};
        let (serial, has_changes) = (zone.serial, zone.progress.is_unpublished());
        let newest = |answers: &[Answer]| furthest_ahead(serial, answers.iter().copied());
        let above = |ahead| Republish(Some(self.answered(serial, ahead)));
        let raise = |ahead| self.raised(serial, ahead, now).map_or(Nothing, |check| Republish(Some(check)));
        let will_pass = |ahead| !self.is_due && self.floor.is_some_and(|floor| floor.is_at_least(ahead));
        let is_unchecked = self.is_due && !self.is_held && !has_changes;
        // The zone may have been deleted after the backup, and a secondary outside the pool may have a later version.
        let was_deleted = |all: &[Answer]| self.follows_backup() && all.contains(&Answer::NoZone);
        let is_new = !self.is_due && zone.progress.propagated == Generation::NEVER;
        match (zone.kind, cause) {
            (_, Cause::LostCopy(lost)) => above(newest(&[Answer::Serial(lost)])),
            _ if zone.progress.is_deleting() => Nothing,
            (_, Cause::BadSignatures) => Republish(Some(self)),
            (Secondary, Cause::Ahead(_) | Cause::Forced) => AskMasters,
            (Catalog, Cause::Unchecked | Cause::Pushed { .. }) if self.is_due => {
                Republish(Some(self.catalog_restored(zone, now)))
            }
            (Catalog, Cause::Pushed { answers, .. }) if newest(answers).is_some() => raise(newest(answers)),
            (Catalog, Cause::Pushed { .. }) if !has_changes && !is_recent(zone, now) => Republish(Some(self)),
            (Primary, Cause::Ahead(ahead)) if has_changes && will_pass(ahead) => EndIxfr,
            (Primary, Cause::Ahead(ahead)) => raise(Some(ahead)),
            (Primary, Cause::NotAhead(_)) if self.is_due && has_changes => {
                SetFloor(self.answered(serial, None))
            }
            (Primary, Cause::NotAhead(answers)) if was_deleted(answers) => above(None),
            (Primary, Cause::Pushed { answers, .. }) if is_unchecked && was_deleted(answers) => {
                Republish(None)
            }
            (Primary, Cause::Pushed { answers, is_imported })
                if is_new && !answers.contains(&Answer::NoZone) =>
            {
                // A server can have other data under the zone's serial only after a restore, or from an old primary.
                // Each target reports its copy, and one new serial passes them all.
                let may_differ = self.round.is_some()
                    || answers.contains(&Answer::Serial(serial))
                    || is_imported && answers.is_empty() && self.raises.count == 0;
                if may_differ { raise(newest(answers)) } else { Nothing }
            }
            (Primary, Cause::Undeleted(others)) => {
                // Like a new zone, it does not wait for the servers' answers.
                let check = if self.is_due { self.answered(serial, None) } else { self };
                let known = others.iter().copied().chain(check.floor).map(Answer::Serial);
                SetFloor(Self { floor: furthest_ahead(serial, known), ..check })
            }
            (Primary, Cause::Unchecked) if is_unchecked => Republish(None),
            (Primary, Cause::Forced) if self.is_due => Republish(None),
            (Primary, Cause::Forced) => above(None),
            _ => Nothing,
        }
    }
}

fn is_recent(catalog: &Zone, now: Timestamp) -> bool {
    let members = u32::try_from(catalog.recordset_count).unwrap_or(u32::MAX);
    let grace = CATALOG_GRACE + CATALOG_GRACE_PER_MEMBER.saturating_mul(members);
    catalog.published_at <= Some(now) && quiet_time(catalog, now) < grace
}

#[cfg(test)]
mod tests {
    use super::Cause::*;
    use super::*;
    use crate::domain::zone::serial_check::Raises;
    use crate::domain::zone::status::Progress;

    const NOW: Timestamp = Timestamp::from_micros(1_800_000_000_000_000);
    const SERIAL: u32 = 2_026_122_601;
    const LATER: Serial = Serial::new(SERIAL + 5);
    const SAME: &[Answer] = &[Answer::Serial(Serial::new(SERIAL))];
    const NEWER: &[Answer] = &[Answer::Serial(LATER)];
    const MISSING: &[Answer] = &[Answer::Unknown, Answer::NoZone];

    /// An ACTIVE primary zone that was published a minute ago, except as `words` say.
    fn state(words: &str) -> (Zone, SerialCheck) {
        let mut zone = Zone {
            kind: ZoneKind::Primary,
            serial: Serial::new(SERIAL),
            progress: Progress { propagated: Generation::FIRST, ..Progress::created() },
            published_at: Some(NOW.minus(Duration::from_secs(60))),
            ..crate::domain::zone::edit::tests::zone()
        };
        let mut check = SerialCheck::default();
        for word in words.split_whitespace() {
            match word {
                "secondary" => zone.kind = ZoneKind::Secondary,
                "catalog" => zone.kind = ZoneKind::Catalog,
                "new" => zone.progress = Progress::created(),
                "changed" => zone.progress = zone.progress.changed(),
                "deleting" => zone.progress = zone.progress.deleting(),
                "recent" => zone.published_at = Some(NOW),
                "round" => check.round = Some(1),
                "due" => check.is_due = true,
                "backup" => (check.is_due, check.gap) = (true, 10_000),
                "held" => (check.is_due, check.is_held) = (true, true),
                "floor" => check.floor = Some(LATER),
                "raised" => check.raises = Raises { count: 1, since: NOW },
                "spent" => check.raises = Raises { count: 10, since: NOW },
                _ => panic!("{word}"),
            }
        }
        (zone, check)
    }

    const fn pushed(answers: &[Answer]) -> Cause<'_> {
        Pushed { answers, is_imported: false }
    }

    #[test]
    fn each_cause_has_one_reaction() {
        let imported = Pushed { answers: &[], is_imported: true };
        for (words, cause, expected) in [
            ("", Ahead(LATER), "Republish +1006"),
            ("backup", Ahead(LATER), "Republish +10006"),
            ("spent", Ahead(LATER), "Nothing"),
            ("changed floor", Ahead(LATER), "EndIxfr"),
            ("changed floor due", Ahead(LATER), "Republish +1006"),
            ("floor", Ahead(LATER), "Republish +1006"),
            ("secondary", Ahead(LATER), "AskMasters"),
            ("changed", NotAhead(SAME), "Nothing"),
            ("backup", NotAhead(SAME), "Nothing"),
            ("due changed", NotAhead(SAME), "SetFloor +1001"),
            ("due changed secondary", NotAhead(SAME), "Nothing"),
            ("due", NotAhead(MISSING), "Nothing"),
            ("backup", NotAhead(MISSING), "Republish +10001"),
            ("backup changed", NotAhead(MISSING), "SetFloor +10001"),
            ("backup", pushed(MISSING), "Republish(None)"),
            ("backup held", pushed(MISSING), "Nothing"),
            ("backup changed", pushed(MISSING), "Nothing"),
            ("due", pushed(MISSING), "Nothing"),
            ("new round", pushed(MISSING), "Nothing"),
            ("new", pushed(&[]), "Nothing"),
            ("new", pushed(NEWER), "Nothing"),
            ("new", pushed(SAME), "Republish +1001"),
            ("new round", pushed(NEWER), "Republish +1006"),
            ("new round due", pushed(SAME), "Nothing"),
            ("new secondary", pushed(SAME), "Nothing"),
            ("round", pushed(SAME), "Nothing"),
            ("new", imported, "Republish +1001"),
            ("new raised", imported, "Nothing"),
            ("catalog", pushed(MISSING), "Republish +1"),
            ("catalog recent", pushed(&[]), "Nothing"),
            ("catalog changed", pushed(&[]), "Nothing"),
            ("catalog recent", pushed(NEWER), "Republish +1006"),
            ("catalog due", pushed(&[]), "Republish +1221"),
            ("catalog due", Unchecked, "Republish +1221"),
            ("catalog", Unchecked, "Nothing"),
            ("due", Unchecked, "Republish(None)"),
            ("due changed", Unchecked, "Nothing"),
            ("held", Unchecked, "Nothing"),
            ("spent", LostCopy(LATER), "Republish +1006"),
            ("backup", LostCopy(Serial::new(SERIAL - 1)), "Republish +10001"),
            ("", Undeleted(&[]), "SetFloor +1"),
            ("", Undeleted(&[LATER]), "SetFloor +6"),
            ("due", Undeleted(&[LATER]), "SetFloor +1001"),
            ("held", Undeleted(&[]), "SetFloor, not published"),
            ("", BadSignatures, "Republish +1"),
            ("", Forced, "Republish +1001"),
            ("due", Forced, "Republish(None)"),
            ("secondary", Forced, "AskMasters"),
            ("catalog", Forced, "Nothing"),
            ("deleting", Forced, "Nothing"),
        ] {
            let (zone, check) = state(words);
            let step = |next: SerialCheck| match next.may_publish() {
                true => format!(" +{}", next.next_serial(zone.serial, NOW).number() - SERIAL),
                false => String::from(", not published"),
            };
            let found = match check.react(&zone, cause, NOW) {
                Reaction::SetFloor(next) => format!("SetFloor{}", step(next)),
                Reaction::Republish(Some(next)) => format!("Republish{}", step(next)),
                other => format!("{other:?}"),
            };
            assert_eq!(found, expected, "{words}: {cause:?}");
        }
    }
}
