//! A problem that needs an operator's attention.
//!
//! Invariant: the texts are only for people. Decisions use the check and the subject.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::service::problems::check::{Check, Level};

/// A problem, with its cause and its remedy. It contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub check: Check,
    /// What is wrong, and where.
    pub problem: String,
    /// The key or command that corrects it.
    pub fix: String,
    /// Tells the findings of one check apart, and stays the same while their text changes. It is not sent, because the
    /// layout on the wire has no field for it.
    #[serde(skip)]
    pub subject: String,
}

impl Finding {
    pub fn new(check: Check, problem: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { check, problem: problem.into(), fix: fix.into(), subject: String::new() }
    }

    /// Sets the subject, which is needed if the check can find several problems at a time.
    pub fn about(self, subject: impl Into<String>) -> Self {
        Self { subject: subject.into(), ..self }
    }

    pub fn is_same_problem(&self, other: &Self) -> bool {
        self.check == other.check && self.subject == other.subject
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.problem, self.fix)
    }
}

/// A finding as the commands print it. The check is text, because it may come from the API of a later release.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct ShownFinding {
    pub check: String,
    pub level: Level,
    pub problem: String,
    pub fix: String,
}

impl From<Finding> for ShownFinding {
    fn from(Finding { check, problem, fix, .. }: Finding) -> Self {
        Self { check: check.name().to_owned(), level: check.level(), problem, fix }
    }
}

/// Counts for how many passes in a row a periodic check has found each problem.
#[derive(Debug, Default)]
pub struct Streaks(BTreeMap<(Check, String), u32>);

impl Streaks {
    /// Records what a pass has found, and returns the problems that have lasted for the `passes` of their check.
    pub fn lasting(&mut self, mut found: Vec<Finding>, passes: fn(Check) -> u32) -> Vec<Finding> {
        let before = std::mem::take(&mut self.0);
        found.retain(|one| {
            let key = (one.check, one.subject.clone());
            let streak = before.get(&key).map_or(1, |streak| streak.saturating_add(1));
            self.0.insert(key, streak);
            streak >= passes(one.check)
        });
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problem_lasts_while_its_text_changes_and_begins_again_after_a_gap() {
        let mut streaks = Streaks::default();
        for (pass, (host, lasts)) in
            [("a", 0), ("a", 1), ("b", 0), ("a", 0), ("a", 1)].into_iter().enumerate()
        {
            let found = Finding::new(Check::Clock, format!("{pass} s ahead"), "").about(host);
            assert_eq!(streaks.lasting(vec![found], |_| 2).len(), lasts, "{pass}");
        }
    }
}
