//! The published versions of a zone that are still propagating, with their deadlines.
//!
//! A zone that changes faster than it propagates has several versions in flight. Each is complete once enough servers
//! serve it or a later one.
//!
//! Invariants:
//! - Versions are ordered by generation, and there is at least one initially.
//! - The queue is bounded, and overflow never drops the newest version.

use std::collections::VecDeque;

use ordain_domain::dns::serial::Serial;
use ordain_domain::pool::threshold::{Answer, Consensus, Wanted, weigh};
use ordain_domain::zone::generation::Generation;
use tokio::time::Instant;

/// On overflow the oldest versions are dropped without a report.
const MAX_PENDING: usize = 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PendingVersion {
    pub(crate) generation: Generation,
    pub(crate) wanted: Wanted,
    /// Until this time the version needs all servers, and then only the threshold.
    pub(crate) threshold_from: Instant,
    pub(crate) deadline: Instant,
}

impl PendingVersion {
    pub(crate) fn is_shown_by(&self, answer: Answer) -> bool {
        weigh(self.wanted, &[answer], 100) == Consensus::Reached
    }
}

#[derive(Debug)]
pub(crate) struct PendingVersions(VecDeque<PendingVersion>);

impl PendingVersions {
    pub(crate) fn new(first: PendingVersion) -> Self {
        Self(VecDeque::from([first]))
    }

    /// Adds a version. Returns false, and ignores it, unless it is newer than all pending ones.
    pub(crate) fn add(&mut self, version: PendingVersion) -> bool {
        if self.0.back().is_some_and(|newest| version.generation <= newest.generation) {
            return false;
        }
        if self.0.len() >= MAX_PENDING {
            self.0.pop_front();
        }
        self.0.push_back(version);
        true
    }

    /// Returns true if this version is the newest pending one or follows it.
    pub(crate) fn is_continued_by(&self, (generation, serial): (Generation, Serial)) -> bool {
        self.newest().is_none_or(|newest| match newest.wanted {
            Wanted::Serial(wanted) if generation == newest.generation => serial == wanted,
            Wanted::Serial(wanted) => generation > newest.generation && serial.is_newer_than(wanted),
            Wanted::Absence => false,
        })
    }

    pub(crate) fn newest(&self) -> Option<&PendingVersion> {
        self.0.back()
    }

    /// Deadline of the oldest version.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.0.front().map(|version| version.deadline)
    }

    /// The first time after `now` from which a further version needs only the threshold.
    pub(crate) fn next_threshold_time(&self, now: Instant) -> Option<Instant> {
        self.0.iter().map(|version| version.threshold_from).find(|at| *at > now)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if a server with this answer is fully up to date.
    pub(crate) fn satisfied_by(&self, answer: Answer) -> bool {
        self.newest().is_none_or(|version| version.is_shown_by(answer))
    }

    /// Returns the oldest version that a server shows now and did not show before.
    pub(crate) fn first_shown(&self, before: Answer, now: Answer) -> Option<&PendingVersion> {
        self.0.iter().find(|version| !version.is_shown_by(before)).filter(|version| version.is_shown_by(now))
    }

    /// Removes and returns the newest version that meets the threshold, dropping all older ones.
    pub(crate) fn take_reached(&mut self, answers: &[Answer], threshold: u8) -> Option<PendingVersion> {
        let now = Instant::now();
        let reached = |version: &PendingVersion| {
            let threshold = if now < version.threshold_from { 100 } else { threshold };
            version.wanted == Wanted::Absence && answers.is_empty()
                || weigh(version.wanted, answers, threshold) == Consensus::Reached
        };
        let at = self.0.iter().rposition(reached)?;
        self.0.drain(..=at).next_back()
    }

    /// Removes and returns the newest expired version, dropping all older ones.
    pub(crate) fn take_expired(&mut self, now: Instant) -> Option<PendingVersion> {
        let at = self.0.iter().rposition(|version| version.deadline <= now)?;
        self.0.drain(..=at).next_back()
    }

    /// Removes all versions and returns the newest.
    pub(crate) fn take_all(&mut self) -> Option<PendingVersion> {
        self.0.drain(..).next_back()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn version(generation: u64, serial: u32) -> PendingVersion {
        let deadline = Instant::now() + Duration::from_secs(generation);
        PendingVersion {
            generation: Generation::new(generation),
            wanted: Wanted::Serial(Serial::new(serial)),
            threshold_from: Instant::now(),
            deadline,
        }
    }

    fn serial(number: u32) -> Answer {
        Answer::Serial(Serial::new(number))
    }

    #[tokio::test(start_paused = true)]
    async fn reaching_a_version_completes_older_ones() {
        let mut pending = PendingVersions::new(version(1, 10));
        assert!(pending.add(version(2, 20)) && pending.add(version(3, 30)) && !pending.add(version(3, 30)));
        assert_eq!(pending.take_reached(&[serial(9), serial(30)], 100), None);
        let reached = pending.take_reached(&[serial(20), serial(30)], 100).unwrap();
        assert_eq!(reached.generation, Generation::new(2));
        assert!(!pending.satisfied_by(serial(20)) && pending.satisfied_by(serial(30)));
        assert_eq!(
            pending.take_reached(&[serial(31), serial(30)], 100).unwrap().generation,
            Generation::new(3)
        );
        assert!(pending.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn each_version_is_first_shown_once() {
        let mut pending = PendingVersions::new(version(1, 10));
        pending.add(version(2, 20));
        let shown = |before, now| pending.first_shown(before, now).map(|version| version.generation.number());
        assert_eq!(shown(Answer::Unknown, serial(9)), None);
        assert_eq!(shown(serial(9), serial(20)), Some(1));
        assert_eq!(shown(serial(10), serial(10)), None);
        assert_eq!(shown(serial(10), serial(20)), Some(2));
    }

    #[tokio::test(start_paused = true)]
    async fn each_version_has_its_own_deadline() {
        let mut pending = PendingVersions::new(version(1, 10));
        pending.add(version(2, 20));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(pending.take_expired(Instant::now()).unwrap().generation, Generation::new(1));
        assert_eq!(pending.take_expired(Instant::now()), None);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(pending.take_expired(Instant::now()).unwrap().generation, Generation::new(2));
    }

    #[tokio::test(start_paused = true)]
    async fn no_servers_confirm_a_deletion_but_not_a_serial() {
        let mut pending = PendingVersions::new(version(1, 10));
        assert_eq!(pending.take_reached(&[], 0), None);
        let mut pending = PendingVersions::new(PendingVersion { wanted: Wanted::Absence, ..version(2, 0) });
        assert_eq!(pending.take_reached(&[Answer::Unknown], 100), None);
        assert!(pending.take_reached(&[], 100).is_some());
    }
}
