//! Decides which serial a zone may publish when name servers can hold versions that the database does not know.
//!
//! That happens when the database goes back in time. A server's serial is the only evidence, and a server that is down
//! gives none, so the next serial also leaves a gap for versions that were not seen.
//!
//! Invariants:
//! - A zone is not published between a restore and the first answers of its name servers.
//! - The next serial is newer than the current one, whatever the servers answer.

mod reaction;

use std::time::Duration;

pub use self::reaction::{Cause, Reaction};
use crate::dns::serial::Serial;
use crate::pool::threshold::Answer;
use crate::pool::{Pool, catalog};
use crate::time::Timestamp;
use crate::zone::Zone;

/// The pool attribute that declares servers which count their own serials, as an inline signer does.
pub(crate) const OWN_SERIALS_ATTRIBUTE: &str = "own_serials";
/// A restore or recheck raises the pool's version by this much. Running processes cache pools by version, so a number
/// that the database has lost must not be used again for other contents.
pub const POOL_VERSION_GAP: u32 = 1000;
/// Serials that are skipped for lost versions that no answering server has.
const GAP: u32 = 1000;
/// Keeps a floor comparable with the current serial. A server that is further ahead is reached in two steps.
const MAX_STEP: u32 = 1 << 30;
/// Above the rate at which a catalog or a busy zone is published.
const SERIALS_PER_SECOND: u64 = 20;
/// Serials that are skipped after a backup was restored, for the gaps of the rechecks and fail-overs that it lacks.
const BACKUP_GAP: u32 = 10 * GAP;
/// A server that is ahead of each new serial gets no more than this many per window.
const MAX_RAISES: u32 = 10;
const RAISE_WINDOW: Duration = Duration::from_secs(600);

/// What restores and rechecks require of a zone's next serial.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SerialCheck {
    /// The latest restore or recheck of the zone's pool.
    pub round: Option<i64>,
    /// The name servers have not been asked in that round, or the zone is held.
    pub is_due: bool,
    /// A name server has DNSSEC keys that the database lacks ([`crate::dnssec::newer_copy`]), or a version that could not
    /// be saved or recovered ([`crate::zone::recovery::Outcome`]).
    pub is_held: bool,
    /// How many serials to skip: the sum of [`serials_to_skip`] over the rounds since the name servers were last asked.
    pub gap: u32,
    /// The next serial must be newer than this one.
    pub floor: Option<Serial>,
    pub raises: Raises,
}

/// How often a zone's serial was raised above a server's, and since when.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Raises {
    pub count: u32,
    pub since: Timestamp,
}

impl SerialCheck {
    /// The serial that follows `current`.
    pub fn next_serial(&self, current: Serial, now: Timestamp) -> Serial {
        let base = self.floor.unwrap_or(current);
        let next = base.next(now.seconds());
        if next.is_newer_than(current) { next } else { Serial::new(base.number().wrapping_add(1)) }
    }

    /// True if the servers have not been asked since a backup was restored, or since rounds that skip as much.
    pub(crate) const fn follows_backup(&self) -> bool {
        self.is_due && self.gap >= BACKUP_GAP
    }

    /// True if the zone may get a new serial now. Every way of publishing a zone asks this.
    pub const fn may_publish(&self) -> bool {
        !self.is_due && !self.is_held
    }

    /// True if a version that was prepared earlier may be published under `serial`.
    pub fn allows(&self, serial: Serial) -> bool {
        self.may_publish() && self.floor.is_none_or(|floor| serial.is_newer_than(floor))
    }

    /// The state after the servers were asked. `ahead` is the newest serial that they have beyond `current`.
    fn answered(self, current: Serial, ahead: Option<Serial>) -> Self {
        let seen = ahead.map_or(0, |ahead| distance(current, ahead));
        let gap = if self.is_due { self.gap.max(GAP) } else { GAP };
        self.skipping(current, seen.saturating_add(gap))
    }

    /// The state of a catalog after a restore. Servers refuse queries for it, so all serials are skipped that can have
    /// been published in the time since its own was.
    fn catalog_restored(self, zone: &Zone, now: Timestamp) -> Self {
        let serials = quiet_time(zone, now).as_secs().saturating_add(1).saturating_mul(SERIALS_PER_SECOND);
        // The versions that followed a backdated serial were counted from the time.
        let is_backdated = zone.serial == catalog::backdated_serial(zone.created_at);
        let behind = if is_backdated { catalog::BACKDATING } else { 0 };
        self.skipping(zone.serial, u32::try_from(serials).unwrap_or(MAX_STEP).saturating_add(behind))
    }

    fn skipping(self, current: Serial, serials: u32) -> Self {
        let step = serials.max(self.floor.map_or(0, |floor| distance(current, floor))).min(MAX_STEP);
        let raises = if self.is_due { Raises::default() } else { self.raises };
        Self { is_due: false, floor: Some(Serial::new(current.number().wrapping_add(step))), raises, ..self }
    }

    /// Like [`Self::answered`], for a version that is published only because of the answers. `None` if that has
    /// happened too often.
    fn raised(self, current: Serial, ahead: Option<Serial>, now: Timestamp) -> Option<Self> {
        let answered = self.answered(current, ahead);
        let Raises { count, since } = answered.raises;
        let raises = if since > now || now.since(since) >= RAISE_WINDOW {
            Raises { count: 1, since: now }
        } else {
            Raises { count: count.saturating_add(1), since }
        };
        (raises.count <= MAX_RAISES).then_some(Self { raises, ..answered })
    }
}

/// The serials that a round skips, so that a secondary that cannot be asked sees none twice. `lost` is the time since the
/// database was last in use, in which further versions can have been published.
pub fn serials_to_skip(is_backup: bool, lost: Duration) -> u32 {
    let published = u32::try_from(lost.as_secs().saturating_mul(SERIALS_PER_SECOND)).unwrap_or(MAX_STEP);
    published.saturating_add(if is_backup { BACKUP_GAP } else { GAP }).min(MAX_STEP)
}

/// The serial of a new zone: the time, unless a name server may hold as much for another zone of its name.
///
/// `deleted` is the last serial of such a zone in this database. After a fail-over, the old primary can have created one
/// too, with the time as its serial. So new zones start a gap above `restored_at` until the time has passed that.
pub fn first_serial(deleted: Option<Serial>, restored_at: Option<Timestamp>, now: Timestamp) -> Serial {
    let usual = deleted.map_or(Serial::at(now.seconds()), |last| last.next(now.seconds()));
    let floor =
        restored_at.map(|at| at.seconds().saturating_add(GAP.into())).filter(|floor| *floor > now.seconds());
    floor.map(Serial::at).filter(|floor| floor.is_newer_than(usual)).unwrap_or(usual)
}

/// The newest serial that a name server is assumed to hold for a zone that is imported with the serial `imported`. The old
/// primary can have changed the zone since the file was written. `deleted` is as for [`first_serial`].
pub fn last_of_old_primary(imported: Serial, deleted: Option<Serial>) -> Serial {
    let assumed = Serial::new(imported.number().wrapping_add(GAP));
    deleted.filter(|last| last.is_newer_than(assumed)).unwrap_or(assumed)
}

/// The time since a zone was last published.
pub fn quiet_time(zone: &Zone, now: Timestamp) -> Duration {
    now.since(zone.published_at.unwrap_or(zone.created_at))
}

fn distance(from: Serial, to: Serial) -> u32 {
    to.number().wrapping_sub(from.number())
}

/// True if the pool's servers count their own serials, so that a newer one is no fault.
pub fn has_own_serials(pool: &Pool) -> bool {
    pool.attributes.get(OWN_SERIALS_ATTRIBUTE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// The answer's serial, if a server that has it would ignore `current`, the newest that was published.
pub fn ahead_of(current: Serial, answer: Answer) -> Option<Serial> {
    match answer {
        Answer::Serial(serial) if !current.is_at_least(serial) => Some(serial),
        _ => None,
    }
}

/// The serial among `answers` that is furthest ahead of `current`.
pub fn furthest_ahead(current: Serial, answers: impl IntoIterator<Item = Answer>) -> Option<Serial> {
    let ahead = answers.into_iter().filter_map(|answer| ahead_of(current, answer));
    ahead.max_by_key(|serial| distance(current, *serial))
}

/// How a name server differs from a zone that has fully propagated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Difference {
    /// It does not serve the zone.
    Missing,
    /// It has an older serial.
    Stale,
    /// It has a serial that was never published.
    Ahead,
}

impl Difference {
    pub const ALL: [Self; 3] = [Self::Missing, Self::Stale, Self::Ahead];

    /// `None` if the server is current or its answer is unknown.
    pub fn of(pool: &Pool, current: Serial, answer: Answer) -> Option<Self> {
        match answer {
            Answer::NoZone => Some(Self::Missing),
            Answer::Serial(serial) if current.is_newer_than(serial) => Some(Self::Stale),
            _ => ahead_of(current, answer).filter(|_| !has_own_serials(pool)).map(|_| Self::Ahead),
        }
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Stale => "stale",
            Self::Ahead => "ahead",
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NOW: Timestamp = Timestamp::from_micros(1_800_000_000_000_000);
    const DATE: Serial = Serial::new(2_026_122_601);

    #[test]
    fn next_serial_leaves_a_gap_above_the_newest_answer() {
        let due = SerialCheck { round: Some(1), is_due: true, ..SerialCheck::default() };
        let next = |ahead| due.answered(DATE, ahead).next_serial(DATE, NOW).number();
        assert_eq!(next(None), 2_026_123_602);
        assert_eq!(next(Some(Serial::new(2_026_122_606))), 2_026_123_607);
        assert_eq!(SerialCheck::default().next_serial(DATE, NOW).number(), 2_026_122_602);
        assert!(!due.allows(Serial::new(2_026_200_000)));
        assert!(!due.answered(DATE, None).allows(Serial::new(2_026_122_602)));
    }

    #[test]
    fn restore_skips_more_than_the_rechecks_and_changes_that_it_lost() {
        let next = |is_backup, seconds| {
            let gap = serials_to_skip(is_backup, Duration::from_secs(seconds));
            SerialCheck { is_due: true, gap, ..SerialCheck::default() }
                .answered(DATE, None)
                .next_serial(DATE, NOW)
        };
        for (is_backup, seconds, skipped) in
            [(false, 0, 1000), (false, 60, 2200), (true, 0, 10_000), (true, 86_400, 1_738_000)]
        {
            assert_eq!(next(is_backup, seconds).number(), DATE.number() + skipped + 1);
        }
        assert!(next(true, u64::MAX).is_newer_than(DATE));
    }

    #[test]
    fn new_zone_starts_a_gap_above_a_recent_restore() {
        for (deleted, seconds_ago, expected) in [
            (None, None, 1_800_000_000),
            (None, Some(0), 1_800_001_000),
            (None, Some(400), 1_800_000_600),
            (None, Some(1000), 1_800_000_000),
            (Some(1_800_000_005), None, 1_800_000_006),
            (Some(1_800_000_005), Some(0), 1_800_001_000),
            (Some(2_026_122_601), Some(0), 2_026_122_602),
        ] {
            let restored_at =
                seconds_ago.map(|ago: i64| Timestamp::from_micros((1_800_000_000 - ago) * 1_000_000));
            assert_eq!(first_serial(deleted.map(Serial::new), restored_at, NOW).number(), expected);
        }
    }

    #[test]
    fn quiet_zone_keeps_following_the_clock() {
        let old = Serial::new(1_700_000_000);
        assert_eq!(SerialCheck::default().answered(old, None).next_serial(old, NOW).number(), 1_800_000_000);
    }

    #[test]
    fn raises_are_limited_until_the_window_ends_or_a_round_begins() {
        let raise = |check: SerialCheck, now| check.raised(DATE, None, now);
        let spent = (0..MAX_RAISES).fold(SerialCheck::default(), |check, _| raise(check, NOW).unwrap());
        assert_eq!(raise(spent, NOW), None);
        assert!(raise(spent, NOW.plus(RAISE_WINDOW)).is_some());
        assert!(raise(SerialCheck { is_due: true, ..spent }, NOW).is_some());
    }

    #[test]
    fn furthest_serial_wraps() {
        let answers = [3, u32::MAX, u32::MAX - 9].map(|serial| Answer::Serial(Serial::new(serial)));
        assert_eq!(furthest_ahead(Serial::new(u32::MAX - 1), answers), Some(Serial::new(3)));
        assert_eq!(furthest_ahead(Serial::new(3), answers), None);
    }

    proptest! {
        #[test]
        fn any_server_is_passed_in_three_steps(start in any::<u32>(), server in any::<u32>()) {
            let (mut current, answer) = (Serial::new(start), Answer::Serial(Serial::new(server)));
            for _ in 0..3 {
                let Some(ahead) = ahead_of(current, answer) else { break };
                let check = SerialCheck::default().answered(current, Some(ahead));
                let next = check.next_serial(current, NOW);
                prop_assert!(next.is_newer_than(current) && check.allows(next));
                current = next;
            }
            prop_assert_eq!(ahead_of(current, answer), None);
        }
    }
}
