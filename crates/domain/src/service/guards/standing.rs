//! Decides what a process may do, from each comparison of its database with that of the running centrals.
//!
//! Invariants:
//! - A process that holds back resumes once a central agrees with it, or it is sure that the reason is gone.
//! - A name server whose database has been the deployment's goes on answering. Old data is better than none.

use crate::service::guards::database::{Mismatch, Timeline};
use crate::service::guards::fitness::{Reason, Unfit};
use crate::service::guards::identity::Relation;

/// What the running centrals answered.
#[derive(Debug, Default)]
pub struct ComparisonResult {
    /// Another central uses the same database.
    pub agreement: bool,
    pub mismatches: Vec<Mismatch>,
    /// Why a comparison was not possible, unless the reason is that no central runs.
    pub failure: Option<String>,
    /// No central has answered for longer than a restart takes.
    pub is_long_alone: bool,
    /// This process's timeline. It is read only while the process holds back.
    pub timeline: Option<Timeline>,
}

impl ComparisonResult {
    /// True if a central uses this process's database, or has been left behind on its old primary.
    pub fn proves_own_database(&self) -> bool {
        self.agreement || self.mismatches.iter().any(|one| one.relation() == Relation::Promoted)
    }
}

/// Which services of a process hold back.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum HeldBack {
    #[default]
    Nothing,
    Central,
    /// The process uses the wrong database.
    All,
}

impl HeldBack {
    /// The reason to report beside a mismatch.
    pub const fn reason(self) -> Reason {
        match self {
            Self::Nothing => Reason::OtherCentral,
            Self::Central => Reason::FormerDatabase,
            Self::All => Reason::WrongDatabase,
        }
    }
}

/// A process's place beside the running centrals.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Standing {
    has_central: bool,
    /// The process has found that its database was the deployment's.
    is_established: bool,
    /// The mismatch that the process reports in its health check.
    pub mismatch: Option<Mismatch>,
    pub held_back: HeldBack,
}

impl Standing {
    pub fn new(has_central: bool) -> Self {
        Self { has_central, ..Self::default() }
    }

    pub fn unfit(&self) -> Option<Unfit> {
        Some(Unfit::new(self.held_back.reason(), self.mismatch.as_ref()?.finding().to_string()))
    }

    /// The standing of a process that has not started its services. [`Self::may_start`] decides when it does.
    pub fn before_start(self, answers: &ComparisonResult) -> Self {
        let bars = |one: &&Mismatch| {
            !one.outranks_central() && (self.has_central || !one.central_looks_misconfigured())
        };
        match answers.mismatches.iter().find(bars) {
            Some(mismatch) => Self { mismatch: Some(mismatch.clone()), held_back: HeldBack::All, ..self },
            None if self.held_back == HeldBack::Nothing || self.may_resume(answers) => {
                self.resumed(answers.agreement)
            }
            None => self,
        }
    }

    /// Whether a process that waits to start its services may do so, after the comparison that gave `answers`.
    ///
    /// A process that holds back may not. Nor may one whose comparison failed, because the central that was silent may
    /// use another database, unless another central has agreed. Without the broker a further comparison would fail too,
    /// so the process starts and compares later.
    pub fn may_start(&self, answers: &ComparisonResult, is_broker_connected: bool) -> bool {
        let is_conclusive = answers.agreement || answers.failure.is_none();
        self.held_back == HeldBack::Nothing && (is_conclusive || !is_broker_connected)
    }

    /// The standing of a process whose services have started.
    pub fn while_running(self, answers: &ComparisonResult) -> Self {
        let loses = |one: &&Mismatch| match (self.has_central, self.held_back) {
            (true, HeldBack::Nothing) => one.must_stop_serving(),
            (true, _) => !one.outranks_central(),
            // An mdns reports a central on an empty database, which may be the only one that runs.
            (false, _) => one.relation() != Relation::Promoted,
        };
        // A process without a central, such as an mdns, ignores mismatches as long as some central uses its database.
        let lost = answers.mismatches.iter().find(loses).filter(|_| self.has_central || !answers.agreement);
        if let Some(mismatch) = lost {
            let keeps_answering =
                mismatch.central_looks_misconfigured() || mismatch.is_copy() && self.is_established;
            let held_back = match (keeps_answering, self.has_central) {
                (true, true) => HeldBack::Central,
                (true, false) => HeldBack::Nothing,
                (false, _) => HeldBack::All,
            };
            return Self { mismatch: Some(mismatch.clone()), held_back, ..self };
        }
        let is_alone = answers.failure.is_none() && answers.mismatches.is_empty();
        match self.held_back {
            HeldBack::Nothing if answers.agreement || answers.failure.is_none() => {
                let is_confirmed = answers.agreement || self.has_central && is_alone;
                self.resumed(is_confirmed)
            }
            HeldBack::Central | HeldBack::All if self.may_resume(answers) => self.resumed(answers.agreement),
            _ => self,
        }
    }

    /// Whether a process that holds back may resume. It may if a central proves that its database is the deployment's.
    /// That no central answers is not enough by itself, or a process on the wrong database would take over whenever the
    /// centrals restart: the last mismatch must also be one that is known to be over.
    fn may_resume(&self, answers: &ComparisonResult) -> bool {
        let is_over = |last: &Mismatch| {
            last.may_take_over()
                || last.has_caught_up(answers.timeline.as_ref())
                || answers.is_long_alone && last.is_copy() && last.relation() != Relation::FormerPrimary
        };
        answers.proves_own_database()
            || answers.failure.is_none() && self.mismatch.as_ref().is_none_or(is_over)
    }

    fn resumed(self, is_confirmed: bool) -> Self {
        Self { is_established: self.is_established || is_confirmed, ..Self::new(self.has_central) }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::ids::{InstanceId, ServiceStatusId};
    use crate::service::guards::database::{DatabaseState, ProcessDatabase};
    use crate::time::Timestamp;

    const SHARED: &str = "postgresql://ordain@db1,db2/ordain";
    const LOCAL: &str = "postgresql://ordain@localhost/ordain";

    fn timeline(number: u32) -> Timeline {
        Timeline { database: String::from("system 1"), number, has_failed_over: false }
    }

    /// An older central with as many zones, on the database `id` at `location`. This process has the database `a`.
    fn other(id: &str, location: &str, timelines: Option<(u32, u32)>) -> ComparisonResult {
        let process = |id: &str, location: &str, seconds| ProcessDatabase {
            instance: Some(InstanceId::random()),
            host: String::from("host"),
            location: location.to_owned(),
            serving_for: Duration::from_secs(seconds),
            state: DatabaseState {
                id: Some(id.to_owned()),
                zones: Some(3),
                heartbeat: Some((ServiceStatusId::random(), Timestamp::from_micros(5))),
                ..DatabaseState::default()
            },
        };
        let mismatch = Mismatch::between(
            &process("a", if location == LOCAL { LOCAL } else { SHARED }, 0),
            &process(id, location, 60),
            None,
        )
        .unwrap();
        let (own, theirs) = timelines.map(|(own, theirs)| (timeline(own), timeline(theirs))).unzip();
        ComparisonResult {
            mismatches: vec![mismatch.with_timelines(own, theirs)],
            ..ComparisonResult::default()
        }
    }

    fn answers(event: &str) -> ComparisonResult {
        match event {
            "agrees" => ComparisonResult { agreement: true, ..ComparisonResult::default() },
            "silent" => {
                ComparisonResult { failure: Some(String::from("timeout")), ..ComparisonResult::default() }
            }
            "alone-on-1" => ComparisonResult { timeline: Some(timeline(1)), ..ComparisonResult::default() },
            "alone-on-2" => ComparisonResult { timeline: Some(timeline(2)), ..ComparisonResult::default() },
            "long-alone" => ComparisonResult { is_long_alone: true, ..answers("alone-on-1") },
            "local-test" => other("a", LOCAL, Some((2, 1))),
            "stranger" => other("b", "other", None),
            "moved" => other("a", "other", None),
            "left-behind" => other("a", SHARED, Some((2, 1))),
            "promoted" => other("a", SHARED, Some((1, 2))),
            "production" => other("a", "other", Some((2, 1))),
            _ => unreachable!("{event}"),
        }
    }

    #[test]
    fn running_process_holds_back_no_more_and_no_longer_than_it_must() {
        for (has_central, events, held_back, is_reported) in [
            (true, "agrees left-behind", HeldBack::Nothing, false),
            (true, "agrees promoted", HeldBack::Central, true),
            (true, "agrees promoted agrees", HeldBack::Nothing, false),
            (true, "agrees promoted alone-on-1", HeldBack::Central, true),
            (true, "agrees promoted alone-on-2", HeldBack::Nothing, false),
            (true, "agrees promoted silent", HeldBack::Central, true),
            (true, "agrees moved left-behind", HeldBack::Nothing, false),
            (true, "production", HeldBack::All, true),
            (true, "stranger alone-on-1", HeldBack::All, true),
            (false, "agrees moved", HeldBack::Nothing, true),
            (false, "agrees moved alone-on-1", HeldBack::Nothing, false),
            (false, "agrees promoted", HeldBack::Nothing, true),
            (false, "left-behind", HeldBack::Nothing, false),
            (false, "moved", HeldBack::All, true),
            (false, "promoted alone-on-2", HeldBack::Nothing, false),
            (false, "agrees stranger", HeldBack::All, true),
            (false, "agrees stranger agrees", HeldBack::Nothing, false),
        ] {
            let step = |standing: Standing, event| standing.while_running(&answers(event));
            let standing = events.split(' ').fold(Standing::new(has_central), step);
            assert_eq!(
                (standing.held_back, standing.mismatch.is_some()),
                (held_back, is_reported),
                "{has_central} {events}"
            );
        }
    }

    #[test]
    fn failed_comparison_is_repeated_only_while_the_broker_is_connected() {
        for (held_back, agreement, has_failed, is_broker_connected, may_start) in [
            (HeldBack::Nothing, false, false, true, true),
            (HeldBack::Nothing, true, false, true, true),
            (HeldBack::Nothing, true, true, true, true),
            (HeldBack::Nothing, false, true, true, false),
            (HeldBack::Nothing, false, true, false, true),
            (HeldBack::All, false, false, true, false),
            (HeldBack::All, false, true, false, false),
        ] {
            let failure = has_failed.then(|| String::from("timeout"));
            let answers = ComparisonResult { agreement, failure, ..ComparisonResult::default() };
            let standing = Standing { held_back, ..Standing::new(true) };
            assert_eq!(
                standing.may_start(&answers, is_broker_connected),
                may_start,
                "{held_back:?} {answers:?} {is_broker_connected}"
            );
        }
    }

    #[test]
    fn process_starts_unless_a_central_has_the_likelier_database() {
        for (events, may_start) in [
            ("silent", true),
            ("left-behind", true),
            ("production", false),
            ("promoted", false),
            ("promoted alone-on-2", true),
            ("moved alone-on-1", false),
            ("moved long-alone", true),
            ("promoted long-alone", false),
            ("stranger long-alone", false),
            ("local-test", false),
            ("stranger agrees", true),
        ] {
            let step = |standing: Standing, event| standing.before_start(&answers(event));
            let standing = events.split(' ').fold(Standing::new(true), step);
            assert_eq!(standing.held_back == HeldBack::Nothing, may_start, "{events}");
        }
    }
}
