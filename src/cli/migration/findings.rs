//! What a migration reports: problems as they are found, progress, and totals.
//!
//! Invariant: findings are passed on and counted, never collected. They quote no secret.

use std::fmt::{self, Display};

use parking_lot::Mutex;

/// How serious a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub(crate) enum Severity {
    /// The migration goes on. Something is served differently, or needs the operator's attention.
    Warning,
    /// Data would be lost or could not be verified, or a zone would go offline.
    Error,
}

/// A problem with one row or server.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub(crate) struct Finding {
    pub(crate) severity: Severity,
    /// Such as `zone example.org.`.
    pub(crate) subject: String,
    pub(crate) message: String,
}

impl Display for Finding {
    /// Prints one line. Control characters, which may come from users' data, are escaped.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.severity == Severity::Error { "error: " } else { "warning: " })?;
        let mut text = self.subject.chars().chain(": ".chars()).chain(self.message.chars());
        text.try_for_each(|c| if c.is_control() { c.escape_default().fmt(f) } else { c.fmt(f) })
    }
}

/// Receives the reports of a migration.
pub(crate) trait Observer: Sync {
    fn finding(&self, finding: &Finding);

    /// `done` of `total` zones are read.
    fn progress(&self, done: u64, total: u64);
}

/// The totals of a migration.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub(crate) struct Summary {
    /// What was counted, such as `zones`, and how many, in the order of first occurrence.
    pub(crate) counts: Vec<(&'static str, u64)>,
    pub(crate) warnings: u64,
    pub(crate) errors: u64,
    /// The target has the data.
    pub(crate) committed: bool,
}

/// Counts findings and passes them to the observer.
pub(super) struct Findings<'a> {
    pub(super) observer: &'a dyn Observer,
    summary: Mutex<Summary>,
}

impl<'a> Findings<'a> {
    pub(super) fn new(observer: &'a dyn Observer) -> Self {
        Self { observer, summary: Mutex::default() }
    }

    pub(super) fn warn(&self, subject: impl Display, message: impl Display) {
        self.report(Severity::Warning, subject, message);
    }

    pub(super) fn error(&self, subject: impl Display, message: impl Display) {
        self.report(Severity::Error, subject, message);
    }

    pub(super) fn report(&self, severity: Severity, subject: impl Display, message: impl Display) {
        match severity {
            Severity::Warning => self.summary.lock().warnings += 1,
            Severity::Error => self.summary.lock().errors += 1,
        }
        let (subject, message) = (subject.to_string(), message.to_string());
        self.observer.finding(&Finding { severity, subject, message });
    }

    pub(super) fn count(&self, what: &'static str, more: u64) {
        let counts = &mut self.summary.lock().counts;
        match counts.iter_mut().find(|(name, _)| *name == what) {
            Some((_, count)) => *count += more,
            None => counts.push((what, more)),
        }
    }

    pub(super) fn summary(&self) -> Summary {
        self.summary.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finding_is_one_line_without_control_characters() {
        let (subject, message) = (String::from("zone a.\nerror: b"), String::from("\u{1b}[2J é"));
        let finding = Finding { severity: Severity::Warning, subject, message };
        assert_eq!(finding.to_string(), "warning: zone a.\\nerror: b: \\u{1b}[2J é");
    }
}
