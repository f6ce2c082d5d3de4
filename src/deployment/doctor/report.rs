//! The result of an examination, as text and as JSON.

use std::fmt;

use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::{Finding, ShownFinding};
use serde::{Serialize, Serializer};

/// What is wrong, what is right, and what could not be checked.
#[derive(Debug, Default, Serialize)]
#[must_use]
pub struct Report {
    #[serde(serialize_with = "with_levels")]
    findings: Vec<Finding>,
    passed: Vec<Note>,
    skipped: Vec<Note>,
    /// The checks that got no answer, until [`Self::conclude`].
    #[serde(skip)]
    unanswered: Vec<Note>,
}

fn with_levels<S: Serializer>(findings: &[Finding], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(findings.iter().cloned().map(ShownFinding::from))
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Note {
    check: Check,
    detail: String,
}

impl Report {
    /// True if there is no finding.
    #[must_use]
    pub const fn is_clean(&self) -> bool {
        self.findings.is_empty()
    }

    pub(super) fn problem(check: Check, problem: impl Into<String>, fix: impl Into<String>) -> Self {
        Finding::new(check, problem, fix).into()
    }

    pub(super) fn passed(check: Check, detail: impl Into<String>) -> Self {
        Self { passed: vec![Note { check, detail: detail.into() }], ..Self::default() }
    }

    pub(super) fn skipped(check: Check, reason: impl Into<String>) -> Self {
        Self { skipped: vec![Note { check, detail: reason.into() }], ..Self::default() }
    }

    /// A check that has timed out, or whose request to the database or to central has failed.
    pub(super) fn unanswered(check: Check, reason: impl Into<String>) -> Self {
        Self { unanswered: vec![Note { check, detail: reason.into() }], ..Self::default() }
    }

    /// Makes each unanswered check a problem, unless another problem names the cause.
    pub(super) fn conclude(mut self) -> Self {
        let is_explained = self.findings.iter().any(|one| one.check.stops_a_process());
        for Note { check, detail } in std::mem::take(&mut self.unanswered) {
            let fix =
                "run `ordain doctor` again; if that fails too, read the logs of central and of the database";
            self.add(match is_explained {
                true => Self::skipped(check, detail),
                false => Self::problem(check, format!("it could not be checked: {detail}"), fix),
            });
        }
        self
    }

    /// Appends what `other` adds. Several pools can share a server, which is reported once.
    pub(super) fn add(&mut self, other: Self) {
        for finding in other.findings {
            // The deployment may have found the same. Only its own host knows the subject.
            if !self
                .findings
                .iter()
                .any(|known| (known.check, &known.problem) == (finding.check, &finding.problem))
            {
                self.findings.push(finding);
            }
        }
        append_new(&mut self.unanswered, other.unanswered);
        append_new(&mut self.passed, other.passed);
        append_new(&mut self.skipped, other.skipped);
    }

    /// Notes that the check has passed, unless there is a finding.
    pub(super) fn or_passed(mut self, check: Check, detail: impl Into<String>) -> Self {
        if self.is_clean() {
            self.add(Self::passed(check, detail));
        }
        self
    }

    pub(super) fn into_findings(self) -> Vec<Finding> {
        self.findings
    }
}

fn append_new<T: PartialEq>(list: &mut Vec<T>, items: Vec<T>) {
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
}

impl From<Finding> for Report {
    fn from(finding: Finding) -> Self {
        Self { findings: vec![finding], ..Self::default() }
    }
}

impl FromIterator<Self> for Report {
    fn from_iter<I: IntoIterator<Item = Self>>(reports: I) -> Self {
        let mut all = Self::default();
        reports.into_iter().for_each(|report| all.add(report));
        all
    }
}

/// The findings come last, where a terminal still shows them.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (label, notes) in [("ok", &self.passed), ("skipped", &self.skipped)] {
            for Note { check, detail } in notes {
                writeln!(f, "{label:<8} {}: {detail}", check.name())?;
            }
        }
        for Finding { check, problem, fix, .. } in &self.findings {
            writeln!(f, "PROBLEM  {}: {problem}\n         fix: {fix}", check.name())?;
        }
        match self.findings.len() {
            0 => write!(f, "\nno problems")?,
            1 => write!(f, "\n1 problem")?,
            count => write!(f, "\n{count} problems")?,
        }
        writeln!(f, ", {} passed, {} skipped", self.passed.len(), self.skipped.len())
    }
}
