//! Decides how far a host may rely on its clock.
//!
//! The hosts vote. The database's clock only breaks a tie, because it may share a machine with one of them. Without a
//! majority, it also matters whether the database's clock has [jumped](Jump). On SQLite that is the host's own clock,
//! and the second server is the other host.
//!
//! Invariants:
//! - One wrong machine outvotes no other host.
//! - A jump ahead that no other clock contradicts stops no signing for long, because a long stop looks the same.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::dnssec::schedule::CLOCK_TOLERANCE;
use crate::service::guards::fitness::{Reason, Unfit};
use crate::service::instances::status::{Health, ServiceStatus};
use crate::time::Timestamp;

/// Half of what a stored time may lie in the future, so that no fit host takes another's signatures for premature.
const MAX_OFFSET: Duration = Duration::from_secs(CLOCK_TOLERANCE.as_secs() / 2);
/// How long a heartbeat counts as a vote. It is below [`MAX_OFFSET`], so that none from before a jump counts after it.
const VOTE_LIFETIME: Duration = Duration::from_secs(300);
const DAY: Duration = Duration::from_secs(86_400);
/// The longest doubt after a jump back. The signatures that it preserves begin to expire then.
const MAX_HOLD_BACK: Duration = Duration::from_secs(7 * 86_400);

/// The seconds by which `time` is ahead of `reference`.
pub const fn offset(time: Timestamp, reference: Timestamp) -> i64 {
    time.seconds().saturating_sub(reference.seconds())
}

/// True if two clocks that differ by these seconds count as the same.
pub const fn agrees(offset: i64) -> bool {
    offset.unsigned_abs() <= MAX_OFFSET.as_secs()
}

/// A break in the time of the database's clock: between two probes, or between the last heartbeat and a start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Jump {
    /// Negative if the clock went back.
    pub(crate) seconds: i64,
    /// The running time since then.
    pub(crate) age: Duration,
}

impl Jump {
    /// What is known after `ran` more running time, in which the clock has moved `step` seconds further than that.
    pub fn follow(known: Option<Self>, ran: Duration, step: i64) -> Option<Self> {
        let known = known.map(|jump| Self { age: jump.age.saturating_add(ran).min(jump.hold()), ..jump });
        // A jump ahead is remembered, so that its correction does not count as a jump back.
        let known = known.filter(|jump| jump.is_pending() || jump.seconds > 0);
        if agrees(step) {
            return known;
        }
        let sum = known.map_or(step, |jump| jump.seconds.saturating_add(step));
        // The two steps differ by the time for which the server was stopped.
        let is_correction = step < 0 && (0..=DAY.as_secs().cast_signed()).contains(&sum);
        let seconds =
            if known.is_some_and(Self::is_pending) || is_correction || agrees(sum) { sum } else { step };
        // A machine that sleeps every night must still come to trust its clock.
        let is_night = (0..DAY.as_secs().cast_signed()).contains(&step);
        let earlier = known.filter(|jump| is_night && jump.seconds > 0 && jump.is_pending());
        (!agrees(seconds)).then_some(Self { seconds, age: earlier.map_or(Duration::ZERO, |jump| jump.age) })
    }

    /// True while the jump casts doubt on the clock.
    pub fn is_pending(self) -> bool {
        self.age < self.hold()
    }

    /// True while a jump ahead is long enough to tell the operator, who alone knows whether it was a stop.
    pub(crate) fn is_long_gap(self) -> bool {
        self.seconds > 0 && self.hold() == DAY && self.is_pending()
    }

    /// A short jump holds only for its own length, so that a server that is off every night still purges.
    fn hold(self) -> Duration {
        Duration::from_secs(self.seconds.unsigned_abs()).min(if self.seconds > 0 {
            DAY
        } else {
            MAX_HOLD_BACK
        })
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (seconds, age) = text.split_once(' ')?;
        Some(Self { seconds: seconds.parse().ok()?, age: Duration::from_secs(age.parse().ok()?) })
    }

    pub(crate) fn text(self) -> String {
        format!("{} {}", self.seconds, self.age.as_secs())
    }
}

/// What a host knows of the time. Offsets are the seconds by which a clock is ahead of the host's own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evidence {
    /// The offset of the database's clock.
    pub database: i64,
    /// The offset of each other host that has voted.
    pub others: Vec<i64>,
    /// True if a host that should run has not voted.
    pub lacks_a_vote: bool,
    pub jump: Option<Jump>,
}

impl Evidence {
    /// Collects the votes in the heartbeats, for `host`. Its time is `own` when the database's is `database`.
    pub fn of_heartbeats(
        statuses: &[ServiceStatus],
        host: &str,
        own: Timestamp,
        database: Timestamp,
    ) -> Self {
        let mut votes = votes(statuses, database);
        let expected =
            statuses.iter().filter(|one| one.health != Health::Stopped || one.reported().is_clustered);
        let expected = BTreeSet::from_iter(expected.map(|one| one.hostname.as_str()));
        let lacks_a_vote = expected.iter().any(|other| *other != host && !votes.contains_key(other));
        votes.remove(host);
        let database = offset(database, own);
        let others = votes.into_values().map(|vote| vote.saturating_add(database)).collect();
        Self { database, others, lacks_a_vote, jump: None }
    }

    /// True if another host has a time that this clock has jumped over. A jump does not age meanwhile.
    pub fn is_disputed(&self) -> bool {
        let jump = self.jump.map_or(0, |jump| jump.seconds);
        let is_skipped = |other: i64| agrees(other - other.clamp((-jump).min(0), (-jump).max(0)));
        self.others.iter().any(|other| !agrees(*other) && is_skipped(*other))
    }
}

/// How far a host may rely on its clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trust {
    Confirmed,
    /// The clock has jumped ahead, this much running time ago. The host signs, but does nothing that it cannot undo.
    Unconfirmed(Duration),
    /// The host neither signs nor purges.
    Doubtful(Doubt),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    Outvoted,
    DiffersFromDatabase,
    /// The clock has jumped, and as many hosts contradict it as agree.
    Disputed,
    WentBack,
    /// The clock has jumped, and the other clocks are not known yet.
    Unchecked,
}

/// The one decision. After a jump ahead, a missing vote is awaited for `wait`.
pub fn judge(evidence: &Evidence, wait: Duration) -> Trust {
    let against = evidence.others.iter().filter(|other| !agrees(**other)).count();
    let in_favour = 1 + evidence.others.len() - against;
    if in_favour > against.max(1) {
        return Trust::Confirmed;
    } else if against > in_favour {
        return Trust::Doubtful(Doubt::Outvoted);
    } else if !agrees(evidence.database) {
        return Trust::Doubtful(Doubt::DiffersFromDatabase);
    }
    match evidence.jump.filter(|jump| jump.is_pending()) {
        None => Trust::Confirmed,
        Some(_) if evidence.is_disputed() => Trust::Doubtful(Doubt::Disputed),
        Some(jump) if jump.seconds < 0 => Trust::Doubtful(Doubt::WentBack),
        Some(jump) if evidence.lacks_a_vote && jump.age < wait => Trust::Doubtful(Doubt::Unchecked),
        Some(jump) => Trust::Unconfirmed(jump.age),
    }
}

impl Trust {
    /// True if what has aged by this clock may be deleted or replaced.
    pub const fn is_confirmed(self) -> bool {
        matches!(self, Self::Confirmed)
    }

    /// True if a time that the clock shows as just elapsed has really passed.
    pub fn has_measured(self, elapsed: Duration) -> bool {
        match self {
            Self::Confirmed => true,
            Self::Unconfirmed(age) => elapsed <= age,
            Self::Doubtful(_) => false,
        }
    }

    /// The guard's report. The problem `clock` has the offsets.
    pub fn unfit(self) -> Option<Unfit> {
        let Self::Doubtful(doubt) = self else { return None };
        let minutes = MAX_OFFSET.as_secs() / 60;
        let cause = match doubt {
            Doubt::Outvoted => format!("differs by over {minutes} minutes from those of most hosts"),
            Doubt::DiffersFromDatabase => {
                format!("differs by over {minutes} minutes from that of the database")
            }
            Doubt::Disputed => {
                format!("has jumped, and differs by over {minutes} minutes from another server's")
            }
            Doubt::WentBack => String::from(
                "has gone back; if it is right now, stop Ordain, run `ordain service clean`, and start Ordain",
            ),
            Doubt::Unchecked => String::from("has jumped ahead, and no other server has confirmed it yet"),
        };
        Some(Unfit::new(Reason::WrongClock, format!("this host signs no zone, because its clock {cause}")))
    }
}

/// When central has stored the row's last heartbeat. One from the future has been dated back in `heartbeated_at`.
fn stored_at(status: &ServiceStatus) -> Timestamp {
    match status.health {
        // `updated_at` is the time of that verdict.
        Health::Down => status.heartbeated_at,
        _ => status.updated_at.unwrap_or(status.created_at),
    }
}

/// The seconds by which each host with a recent heartbeat is ahead of the database's clock, which shows `now`.
fn votes(statuses: &[ServiceStatus], now: Timestamp) -> BTreeMap<&str, i64> {
    let is_recent = |at| offset(at, now).unsigned_abs() <= VOTE_LIFETIME.as_secs();
    let mut recent =
        Vec::from_iter(statuses.iter().filter(|one| one.health != Health::Down && is_recent(stored_at(one))));
    recent.sort_by_key(|one| stored_at(one));
    let mut newest = BTreeMap::<&str, &ServiceStatus>::new();
    newest.extend(recent.into_iter().map(|one| (one.hostname.as_str(), one)));
    newest.into_iter().map(|(host, one)| (host, one.reported().clock_offset.unwrap_or(0))).collect()
}

/// The database's time at the last heartbeat of a central, and the jump that this central knew of. One on `host` is
/// preferred, because the others may already have written heartbeats after a jump.
pub fn last_known(statuses: &[ServiceStatus], host: Option<&str>) -> Option<(Timestamp, Option<Jump>)> {
    let centrals = statuses.iter().filter(|one| one.service_name == "central");
    let last = centrals.max_by_key(|one| {
        (Some(one.hostname.as_str()) == host, one.heartbeated_at, stored_at(one) == one.heartbeated_at)
    })?;
    Some((stored_at(last), last.reported().clock_jump))
}

/// The offset that more than half of the hosts, and at least two, share within `tolerance`.
pub(crate) fn majority(offsets: &[i64], tolerance: Duration) -> Option<i64> {
    let support =
        |one: i64| offsets.iter().filter(|other| other.abs_diff(one) <= tolerance.as_secs()).count();
    offsets
        .iter()
        .copied()
        .filter(|one| support(*one) > (offsets.len() / 2).max(1))
        .min_by_key(|one| one.unsigned_abs())
}

/// The time of most hosts, when the database's clock shows `now`.
pub fn time_of_hosts(statuses: &[ServiceStatus], now: Timestamp) -> Timestamp {
    let offsets = Vec::from_iter(votes(statuses, now).into_values());
    let seconds = majority(&offsets, MAX_OFFSET).unwrap_or(0);
    Timestamp::from_micros(now.micros().saturating_add(seconds.saturating_mul(1_000_000)))
}

#[cfg(test)]
mod tests {
    use super::Doubt::{DiffersFromDatabase, Disputed, Outvoted, Unchecked, WentBack};
    use super::Trust::{Confirmed, Doubtful, Unconfirmed};
    use super::*;

    const HOUR: i64 = 3600;
    const MONTH: i64 = 30 * 24 * HOUR;
    const YEAR: i64 = 365 * 24 * HOUR;
    const WAIT: Duration = Duration::from_secs(60);

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_micros((1_800_000_000 + seconds) * 1_000_000)
    }

    fn time(seconds: i64) -> Duration {
        Duration::from_secs(seconds.unsigned_abs())
    }

    fn jump((seconds, age): (i64, i64)) -> Jump {
        Jump { seconds, age: time(age) }
    }

    fn beat(host: &str, seconds: i64, offset: i64) -> ServiceStatus {
        let micros = at(seconds).micros();
        ServiceStatus::example("central", host, Health::Up, (micros, micros))
            .with("clock_offset", &offset.to_string())
    }

    #[test]
    fn one_wrong_clock_outvotes_nobody() {
        for (case, database, others, lacks_a_vote, jumped, expected) in [
            ("alone", 0, vec![], false, None, Confirmed),
            ("within the tolerance", 900, vec![-900], false, None, Confirmed),
            ("alone against the database", 901, vec![], false, None, Doubtful(DiffersFromDatabase)),
            ("wrong among three", MONTH, vec![MONTH, MONTH], false, None, Doubtful(Outvoted)),
            ("right among three", 0, vec![0, -MONTH], false, None, Confirmed),
            ("wrong, with the database", 0, vec![MONTH, MONTH], false, None, Doubtful(Outvoted)),
            (
                "right, against a host with the database",
                -MONTH,
                vec![0, -MONTH],
                false,
                Some((-MONTH, 0)),
                Confirmed,
            ),
            ("only the database is wrong", 2 * HOUR, vec![0], false, Some((2 * HOUR, 0)), Confirmed),
            ("right among two", 0, vec![MONTH], false, None, Confirmed),
            ("wrong among two", MONTH, vec![MONTH], false, None, Doubtful(DiffersFromDatabase)),
            (
                "wrong among two, with the database",
                0,
                vec![-YEAR],
                true,
                Some((YEAR, 90)),
                Doubtful(Disputed),
            ),
            ("boots behind before the others vote", 0, vec![], true, Some((-MONTH, 90)), Doubtful(WentBack)),
            ("boots ahead before the others vote", 0, vec![], true, Some((YEAR, 59)), Doubtful(Unchecked)),
            ("the others stay away", 0, vec![], true, Some((YEAR, 60)), Unconfirmed(WAIT)),
            ("ordinary restart before the others vote", 0, vec![], true, None, Confirmed),
            ("long stop of all hosts", 0, vec![0], true, Some((MONTH, 0)), Confirmed),
            ("lone server goes back", 0, vec![], false, Some((-YEAR, 24 * HOUR)), Doubtful(WentBack)),
            ("lone server jumps ahead", 0, vec![], false, Some((YEAR, 0)), Unconfirmed(Duration::ZERO)),
            ("a day after that", 0, vec![], false, Some((YEAR, 24 * HOUR)), Confirmed),
            ("an hour after a stop of an hour", 0, vec![], false, Some((HOUR, HOUR)), Confirmed),
            ("the second server contradicts", 0, vec![-YEAR], false, Some((YEAR, 0)), Doubtful(Disputed)),
            (
                "a stop cannot explain the second server",
                0,
                vec![2 * HOUR],
                false,
                Some((HOUR, 0)),
                Unconfirmed(Duration::ZERO),
            ),
            ("the second server confirms", 0, vec![1], false, Some((-YEAR, 0)), Confirmed),
        ] {
            let evidence = Evidence { database, others, lacks_a_vote, jump: jumped.map(jump) };
            let trust = judge(&evidence, WAIT);
            assert_eq!(trust, expected, "{case}");
            assert_eq!(trust.unfit().is_some(), matches!(expected, Doubtful(_)), "{case}");
        }
    }

    #[test]
    fn jump_ages_and_ends_with_its_correction() {
        let day = 24 * HOUR;
        for (case, known, ran, step, expected) in [
            ("restart", None, 0, 900, None),
            ("ahead", None, HOUR, YEAR, Some((YEAR, 0))),
            ("back", None, 2, -901, Some((-901, 0))),
            ("ages", Some((YEAR, 10)), 2, 0, Some((YEAR, 12))),
            ("ahead is remembered", Some((YEAR, day)), MONTH, 0, Some((YEAR, day))),
            ("back ends when the clock has caught up", Some((-HOUR, 0)), HOUR, 0, None),
            ("back ends after a week", Some((-YEAR, 6 * day)), day, 0, None),
            ("ahead is corrected", Some((YEAR, 10)), 2, -YEAR, None),
            ("ahead is corrected late", Some((YEAR, day)), 2, -YEAR - 5, None),
            ("ahead is corrected late, during a stop", Some((YEAR, day)), 0, HOUR - YEAR, Some((HOUR, 0))),
            ("back is corrected", Some((-YEAR, 10)), 2, YEAR + 60, None),
            ("back stays after a stop", Some((-YEAR, 10)), 0, HOUR, Some((HOUR - YEAR, 0))),
            ("an old stop excuses no jump back", Some((YEAR, day)), 2, -MONTH, Some((-MONTH, 0))),
            ("a night's sleep keeps the age", Some((day, HOUR)), 0, 16 * HOUR, Some((40 * HOUR, HOUR))),
            ("stops do not add up", Some((HOUR, HOUR)), 0, HOUR, Some((HOUR, 0))),
        ] {
            assert_eq!(Jump::follow(known.map(jump), time(ran), step), expected.map(jump), "{case}");
        }
    }

    #[test]
    fn only_a_wait_that_began_after_the_jump_is_measured() {
        assert!(Confirmed.has_measured(time(YEAR)));
        assert!(Unconfirmed(time(HOUR)).has_measured(time(HOUR)));
        assert!(!Unconfirmed(time(HOUR)).has_measured(time(YEAR)));
        assert!(!Doubtful(WentBack).has_measured(Duration::ZERO));
    }

    #[test]
    fn each_other_host_votes_once_with_its_newest_recent_heartbeat() {
        let collect = |rows: &[ServiceStatus]| {
            let evidence = Evidence::of_heartbeats(rows, "a", at(HOUR), at(0));
            (evidence.others, evidence.lacks_a_vote)
        };
        let stopped = ServiceStatus { health: Health::Stopped, ..beat("b", -MONTH, 0) };
        for (case, rows, others, lacks_a_vote) in [
            ("own", vec![beat("a", 0, 0), beat("a", -MONTH, 0)], vec![], false),
            ("newest", vec![beat("b", -1, HOUR), beat("b", -9, 0), beat("c", 0, 0)], vec![0, -HOUR], false),
            ("old", vec![beat("b", -301, 0)], vec![], true),
            ("from the future", vec![beat("b", MONTH, 0)], vec![], true),
            (
                "dated back",
                vec![ServiceStatus { heartbeated_at: at(0), ..beat("b", MONTH, 0) }],
                vec![],
                true,
            ),
            ("gone", vec![stopped.clone()], vec![], false),
            ("expected back", vec![stopped.with("clustered", "true")], vec![], true),
        ] {
            assert_eq!(collect(&rows), (others, lacks_a_vote), "{case}");
        }
    }

    #[test]
    fn start_continues_from_the_last_heartbeat_of_its_host() {
        let dated_back = ServiceStatus { heartbeated_at: at(0), ..beat("a", YEAR, 0) };
        let successor = beat("a", 0, 0).with("clock_jump", "-31536000 5");
        let rows = [successor, dated_back, beat("b", 9, 0)];
        assert_eq!(last_known(&rows, Some("a")), Some((at(0), Some(jump((-YEAR, 5))))));
        assert_eq!(last_known(&rows[1..], Some("a")), Some((at(YEAR), None)));
        assert_eq!(last_known(&rows, Some("new")), Some((at(9), None)));
        assert_eq!(last_known(&[], None), None);
    }

    #[test]
    fn time_of_hosts_needs_a_majority_of_at_least_two() {
        for (offsets, expected) in [
            (vec![], 0),
            (vec![MONTH], 0),
            (vec![0, MONTH], 0),
            (vec![MONTH, MONTH + 1], MONTH),
            (vec![0, -MONTH, -MONTH], -MONTH),
            (vec![0, HOUR, MONTH], 0),
        ] {
            let rows = Vec::from_iter(
                ["a", "b", "c"].into_iter().zip(&offsets).map(|(host, by)| beat(host, 0, *by)),
            );
            assert_eq!(time_of_hosts(&rows, at(0)), at(expected), "{offsets:?}");
        }
    }
}
