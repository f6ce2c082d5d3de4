//! Decides whether a zone is published again, and above which serial.
//!
//! A zone gets a higher serial for a server that is ahead at most ten times in ten minutes. After that it is in
//! ERROR.
//!
//! An import can raise a zone's first serial too, in `actors/central/zones/creation.rs`.

use std::time::Duration;

use super::{SerialCheck, furthest_ahead, quiet_time};
use crate::dns::serial::Serial;
use crate::pool::threshold::Answer;
use crate::time::Timestamp;
use crate::zone::generation::Generation;
use crate::zone::{Zone, ZoneKind};

/// The time that servers get for a version of a catalog before it is renewed, and the time added for each member.
const CATALOG_GRACE: Duration = Duration::from_secs(5);
const CATALOG_GRACE_PER_MEMBER: Duration = Duration::from_millis(2);

/// Why a zone may need a new serial.
#[derive(Debug, Clone, Copy)]
pub enum Cause<'a> {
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
    /// The zone's check after a restore is needed now. Usually that check waits for the zone's next change.
    Unchecked,
    /// A server has dropped the signatures, and gets them only with the whole zone.
    BadSignatures,
    /// An operator has asked for whole transfers.
    Forced,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reaction {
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
    /// Decides what `cause` means for `zone`, whose state of checking is `self`.
    pub fn react(self, zone: &Zone, cause: Cause<'_>, now: Timestamp) -> Reaction {
        if let Cause::LostCopy(lost) = cause {
            let ahead = newest_ahead(zone, &[Answer::Serial(lost)]);
            return self.republish_above(zone, ahead);
        }
        if zone.progress.is_deleting() {
            return Reaction::Nothing;
        }
        if matches!(cause, Cause::BadSignatures) {
            return Reaction::Republish(Some(self));
        }
        match zone.kind {
            ZoneKind::Primary => self.react_for_primary(zone, cause, now),
            ZoneKind::Catalog => self.react_for_catalog(zone, cause, now),
            ZoneKind::Secondary => match cause {
                Cause::Ahead(_) | Cause::Forced => Reaction::AskMasters,
                _ => Reaction::Nothing,
            },
        }
    }

    fn react_for_catalog(self, catalog: &Zone, cause: Cause<'_>, now: Timestamp) -> Reaction {
        if self.is_due && matches!(cause, Cause::Unchecked | Cause::Pushed { .. }) {
            return Reaction::Republish(Some(self.catalog_restored(catalog, now)));
        }
        let Cause::Pushed { answers, .. } = cause else { return Reaction::Nothing };
        let ahead = newest_ahead(catalog, answers);
        if ahead.is_some() {
            return self.raise_within_limit(catalog, ahead, now);
        }
        // A server has not followed the catalog. A new version makes the server read the catalog again, but is
        // needless if one is about to be published, or if the server may still be reading the last one.
        if catalog.progress.is_unpublished() || is_recent(catalog, now) {
            return Reaction::Nothing;
        }
        Reaction::Republish(Some(self))
    }

    fn react_for_primary(self, zone: &Zone, cause: Cause<'_>, now: Timestamp) -> Reaction {
        let has_changes = zone.progress.is_unpublished();
        match cause {
            Cause::Ahead(ahead) => {
                if has_changes && self.next_serial_passes(ahead) {
                    Reaction::EndIxfr
                } else {
                    self.raise_within_limit(zone, Some(ahead), now)
                }
            }
            Cause::NotAhead(answers) => {
                if self.is_due && has_changes {
                    Reaction::SetFloor(self.answered(zone.serial, None))
                } else if self.may_have_lost_deletion(answers) {
                    self.republish_above(zone, None)
                } else {
                    Reaction::Nothing
                }
            }
            Cause::Pushed { answers, is_imported } => self.react_to_push(zone, answers, is_imported, now),
            Cause::Undeleted(other_serials) => {
                // Like a new zone, an undeleted zone does not wait for the servers' answers.
                let check = if self.is_due { self.answered(zone.serial, None) } else { self };
                let known = other_serials.iter().copied().chain(check.floor).map(Answer::Serial);
                Reaction::SetFloor(Self { floor: furthest_ahead(zone.serial, known), ..check })
            }
            Cause::Unchecked if self.waits_for_change(zone) => Reaction::Republish(None),
            Cause::Forced if self.is_due => Reaction::Republish(None),
            Cause::Forced => self.republish_above(zone, None),
            _ => Reaction::Nothing,
        }
    }

    /// A push has found that a server lacked a primary zone, or already had a zone that is new here.
    fn react_to_push(self, zone: &Zone, answers: &[Answer], is_imported: bool, now: Timestamp) -> Reaction {
        if self.waits_for_change(zone) && self.may_have_lost_deletion(answers) {
            return Reaction::Republish(None);
        }
        let is_new = !self.is_due && zone.progress.propagated == Generation::NEVER;
        if !is_new || answers.contains(&Answer::NoZone) {
            return Reaction::Nothing;
        }
        // A server can have other data under the zone's serial only after a restore, or from an old primary.
        // Each target reports its copy, and one new serial passes them all.
        let follows_restore = self.round.is_some();
        let has_same_serial = answers.contains(&Answer::Serial(zone.serial));
        let may_be_from_old_primary = is_imported && answers.is_empty() && self.raises.count == 0;
        if follows_restore || has_same_serial || may_be_from_old_primary {
            return self.raise_within_limit(zone, newest_ahead(zone, answers), now);
        }
        Reaction::Nothing
    }

    /// Publishes the zone again, a gap above `ahead`, or else above its own serial. For example, with the serial 100,
    /// a server at 105 and the usual gap of 1000, the next serial is at least 1106.
    fn republish_above(self, zone: &Zone, ahead: Option<Serial>) -> Reaction {
        Reaction::Republish(Some(self.answered(zone.serial, ahead)))
    }

    /// Like [`Self::republish_above`], but does nothing if the zone's serial was raised too often lately.
    fn raise_within_limit(self, zone: &Zone, ahead: Option<Serial>, now: Timestamp) -> Reaction {
        match self.raised(zone.serial, ahead, now) {
            Some(check) => Reaction::Republish(Some(check)),
            None => Reaction::Nothing,
        }
    }

    /// True if the floor already makes the zone's next serial newer than `ahead`.
    pub fn next_serial_passes(self, ahead: Serial) -> bool {
        !self.is_due && self.floor.is_some_and(|floor| floor.is_at_least(ahead))
    }

    /// True if the zone's check is due, but the zone has no unpublished change that would start the check.
    fn waits_for_change(self, zone: &Zone) -> bool {
        self.is_due && !self.is_held && !zone.progress.is_unpublished()
    }

    /// True if the zone may have been deleted after the restored backup was made. A secondary outside the pool may
    /// then still have a later version.
    fn may_have_lost_deletion(self, answers: &[Answer]) -> bool {
        self.follows_backup() && answers.contains(&Answer::NoZone)
    }
}

/// The newest serial among `answers`, if that is ahead of the zone's.
fn newest_ahead(zone: &Zone, answers: &[Answer]) -> Option<Serial> {
    furthest_ahead(zone.serial, answers.iter().copied())
}

/// True if the servers may still be reading the catalog's latest version.
fn is_recent(catalog: &Zone, now: Timestamp) -> bool {
    let members = u32::try_from(catalog.recordset_count).unwrap_or(u32::MAX);
    let grace = CATALOG_GRACE + CATALOG_GRACE_PER_MEMBER.saturating_mul(members);
    catalog.published_at <= Some(now) && quiet_time(catalog, now) < grace
}

#[cfg(test)]
mod tests {
    use super::Cause::*;
    use super::*;
    use crate::zone::serial_check::Raises;
    use crate::zone::status::Progress;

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
            ..crate::zone::edit::tests::zone()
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
