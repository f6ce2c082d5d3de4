//! The warnings and errors of one zone file.
//!
//! Invariant: memory is bounded. Each list holds the first [`MAX_FINDINGS`] entries and counts the rest, unless
//! the client checks a file of its own.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Maximum warnings, and maximum errors, that a report lists.
pub(crate) const MAX_FINDINGS: usize = 100;
/// Maximum characters of a value that a message quotes.
const MAX_EXCERPT: usize = 80;

/// One warning or error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The 1-based line number; `None` if it concerns the file as a whole.
    pub line: Option<u32>,
    pub message: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// Warnings or errors.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    listed: Vec<Finding>,
    total: u64,
    /// There is no limit, and entries are in no order until [`Self::sort_if_listing_all`]. Only for a local file.
    #[serde(skip)]
    lists_all: bool,
}

impl Findings {
    pub(super) fn listing_all(self, lists_all: bool) -> Self {
        Self { lists_all, ..self }
    }

    pub(super) fn sort_if_listing_all(&mut self) {
        if self.lists_all {
            self.listed.sort_by_key(|finding| finding.line.unwrap_or(u32::MAX));
        }
    }

    /// Adds an entry before all others, for a fact that must not be overlooked.
    pub fn add_first(&mut self, message: impl Into<String>) {
        self.insert(0, None, message.into());
    }

    /// Adds the entries of another list after all others.
    pub fn append(&mut self, other: Self) {
        self.total += other.total - other.listed.len() as u64;
        other.listed.into_iter().for_each(|finding| self.add_last(finding.line, finding.message));
    }

    /// Adds an entry in line order. Entries without a line come last.
    pub fn add(&mut self, line: Option<u32>, message: impl Into<String>) {
        let rank = |line: Option<u32>| line.unwrap_or(u32::MAX);
        let at = self.listed.partition_point(|other| rank(other.line) <= rank(line));
        self.insert(at, line, message.into());
    }

    /// Adds an entry after all others, for a fact that nearly every import has.
    pub fn add_last(&mut self, line: Option<u32>, message: impl Into<String>) {
        self.insert(self.listed.len(), line, message.into());
    }

    /// Adds the entries of another list, in line order.
    pub fn merge(&mut self, other: Self) {
        self.total += other.total - other.listed.len() as u64;
        other.listed.into_iter().for_each(|finding| self.add(finding.line, finding.message));
    }

    fn insert(&mut self, at: usize, line: Option<u32>, message: String) {
        self.total += 1;
        if self.lists_all {
            return self.listed.push(Finding { line, message });
        }
        self.listed.insert(at, Finding { line, message });
        self.listed.truncate(MAX_FINDINGS);
    }

    /// Removes the listed entries.
    pub fn keep_only_total(&mut self) {
        self.listed = Vec::new();
    }

    /// The first [`MAX_FINDINGS`] entries.
    #[must_use]
    pub fn listed(&self) -> &[Finding] {
        &self.listed
    }

    /// The number of entries, listed or not.
    #[must_use]
    pub const fn total(&self) -> u64 {
        self.total
    }

    /// The first entry and the number of others. `noun` is what an entry is called.
    #[must_use]
    pub fn summary(&self, noun: &str) -> Option<String> {
        let first = self.listed.first()?;
        Some(match self.total.saturating_sub(1) {
            0 => first.to_string(),
            1 => format!("{first} (and 1 more {noun})"),
            more => format!("{first} (and {more} more {noun}s)"),
        })
    }
}

/// Everything that was found in a zone file. A file with errors is not imported.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// What an import drops or changes.
    pub warnings: Findings,
    pub errors: Findings,
}

impl Report {
    pub(super) fn listing_all(lists_all: bool) -> Self {
        let empty = || Findings::default().listing_all(lists_all);
        Self { warnings: empty(), errors: empty() }
    }
}

/// Shortens a value for a message, and replaces control characters.
pub(crate) fn excerpt(text: &str) -> String {
    let mut chars = text.chars().map(|c| if c.is_control() { char::REPLACEMENT_CHARACTER } else { c });
    let start: String = chars.by_ref().take(MAX_EXCERPT).collect();
    if chars.next().is_some() { start + "..." } else { start }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_the_lowest_lines_and_counts_all() {
        let mut findings = Findings::default();
        findings.add(None, "whole file");
        (1..=250).rev().for_each(|line| findings.add(Some(line), "bad"));
        assert!(findings.listed().iter().map(|finding| finding.line).eq((1..=100).map(Some)));
        assert_eq!(findings.summary("error").unwrap(), "line 1: bad (and 250 more errors)");
    }
}
