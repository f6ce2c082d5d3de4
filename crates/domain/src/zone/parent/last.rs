//! What is stored of a verdict, and which verdicts are a problem.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{State, Verdict};
use crate::time::Timestamp;

/// Why resolvers do not get, or do not accept, the answers of a zone that is or was delegated here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Problem {
    Lost,
    WrongDs,
    WrongGlue,
}

impl Problem {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Lost => "delegation_lost",
            Self::WrongDs => "wrong_ds",
            Self::WrongGlue => "wrong_glue",
        }
    }
}

/// The result of the last check that the parent has answered. The [`State`] and the [`Problem`] are text, so that an
/// older process can pass on a newer one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastVerdict {
    pub state: String,
    pub problem: Option<String>,
    /// This or an earlier check has found the zone wholly or partly delegated here.
    pub was_here: bool,
    pub checked_at: Timestamp,
}

impl LastVerdict {
    pub fn after(previous: Option<&Self>, verdict: &Verdict, now: Timestamp) -> Self {
        let is_here = matches!(verdict.state, State::Here | State::PartlyHere);
        let was_here = is_here || previous.is_some_and(|last| last.was_here);
        let problem = if !is_here {
            was_here.then_some(Problem::Lost)
        } else if verdict.has_wrong_ds {
            Some(Problem::WrongDs)
        } else {
            verdict.alarm.is_some().then_some(Problem::WrongGlue)
        };
        Self {
            state: verdict.state.as_str().to_owned(),
            problem: problem.map(|problem| problem.as_str().to_owned()),
            was_here,
            checked_at: now,
        }
    }

    /// True if a periodic check with this interval may skip the zone, because another check has just found no problem.
    pub fn is_fresh(&self, interval: Duration, now: Timestamp) -> bool {
        self.problem.is_none() && self.checked_at <= now && now.since(self.checked_at) < interval / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verdict_without_a_problem_is_fresh_for_half_an_interval() {
        for (problem, now, expected) in [
            (None, 100, true),
            (None, 149, true),
            (None, 150, false),
            (None, 99, false),
            (Some(Problem::WrongDs), 100, false),
        ] {
            let last = LastVerdict {
                state: State::Here.as_str().to_owned(),
                problem: problem.map(|problem| problem.as_str().to_owned()),
                was_here: true,
                checked_at: Timestamp::from_micros(100),
            };
            let is_fresh = last.is_fresh(Duration::from_micros(100), Timestamp::from_micros(now));
            assert_eq!(is_fresh, expected, "{problem:?} at {now}");
        }
    }
}
