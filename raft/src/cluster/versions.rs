//! Which shapes of what is said and written a build reads, and which of them may be written.
//!
//! Three things have shapes: the frames between processes, the entries of the log, and the states in snapshots. A build reads
//! each in one or two numbers, so that the processes of a cluster can be replaced one by one: two that meet speak the newest
//! frames that both read, and the leader writes entries and states in newer shapes only once every member has said that it
//! reads them. That this is so is an entry itself ([`Command::Speak`](crate::command::Command::Speak)): it outlives the leader,
//! and from then on whoever does not read those shapes is refused.
//!
//! **Invariants**: what all members speak never grows older. A member that has said nothing reads the [first](Shapes::FIRST)
//! shapes and nothing else.
use std::fmt;

use serde::{Deserialize, Serialize};

use super::types::SCHEMA;
use crate::{
    command::{self, Spoken},
    machine,
};

/// Numbers of shapes that are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readable {
    /// The oldest.
    pub oldest: u16,
    /// The newest.
    pub newest: u16,
}

impl Readable {
    /// From one number to another.
    #[must_use]
    pub const fn new(oldest: u16, newest: u16) -> Self {
        Self { oldest, newest }
    }

    /// Whether this one is read.
    #[must_use]
    pub const fn reads(self, number: u16) -> bool {
        self.oldest <= number && number <= self.newest
    }

    /// The newest that both read.
    #[must_use]
    pub fn newest_with(self, other: Self) -> Option<u16> {
        let newest = self.newest.min(other.newest);
        (newest >= self.oldest.max(other.oldest)).then_some(newest)
    }
}

impl fmt::Display for Readable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { oldest, newest } = self;
        if oldest == newest { write!(f, "{newest}") } else { write!(f, "{oldest} to {newest}") }
    }
}

/// What one build reads. Said after the handshake, in a shape of its own that belongs to the version of that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shapes {
    /// Requests and answers.
    pub frames: Readable,
    /// Entries of the log.
    pub entries: Readable,
    /// States in snapshots.
    pub states: Readable,
}

impl Shapes {
    /// Of this build.
    pub const OWN: Self = Self {
        frames: Readable::new(1, SCHEMA),
        entries: Readable::new(1, command::SCHEMA),
        states: Readable::new(1, machine::SCHEMA),
    };

    /// Of builds that do not say.
    pub const FIRST: Self =
        Self { frames: Readable::new(1, 1), entries: Readable::new(1, 1), states: Readable::new(1, 1) };

    /// Whether a member that reads these can be of a cluster that writes those.
    #[must_use]
    pub const fn can_follow(&self, spoken: Spoken) -> bool {
        self.entries.reads(spoken.entries) && self.states.reads(spoken.states)
    }
}

impl fmt::Display for Shapes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "frames {}, entries {}, states {}", self.frames, self.entries, self.states)
    }
}

/// Two that cannot work together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it reads {theirs}; here {own} are read and entries {}, states {} are written", spoken.entries, spoken.states)]
pub struct Incompatible {
    /// What this side reads.
    pub own: Shapes,
    /// What the other side reads.
    pub theirs: Shapes,
    /// What this side knows to be written in the cluster.
    pub spoken: Spoken,
}

/// Newer shapes that every member reads; none if there is nothing newer, or not every member has said what it reads.
pub(crate) fn next(
    spoken: Spoken,
    own: Shapes,
    others: impl IntoIterator<Item = Option<Shapes>>,
) -> Option<Spoken> {
    let mut next = Spoken { entries: own.entries.newest, states: own.states.newest };
    for other in others {
        let other = other?;
        next.entries = next.entries.min(other.entries.newest);
        next.states = next.states.min(other.states.newest);
    }
    let next = next.max_of(spoken);
    // States keep it from their second shape on.
    (next != spoken && next.states >= 2).then_some(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn shapes(entries: (u16, u16), states: (u16, u16)) -> Shapes {
        let frames = Readable::new(1, 1);
        Shapes {
            frames,
            entries: Readable::new(entries.0, entries.1),
            states: Readable::new(states.0, states.1),
        }
    }

    #[test]
    fn the_newest_that_both_read_is_spoken() {
        let all = [(1, 1), (1, 2), (2, 3), (3, 4)].map(|(oldest, newest)| Readable::new(oldest, newest));
        let with = |one: usize| all.map(|other| all[one].newest_with(other));
        assert_eq!(with(0), [Some(1), Some(1), None, None]);
        assert_eq!(with(1), [Some(1), Some(2), Some(2), None]);
        assert_eq!(with(2), [None, Some(2), Some(3), Some(3)]);
        assert_eq!(with(3), [None, None, Some(3), Some(4)]);
    }

    #[test]
    fn what_is_written_grows_newer_once_all_read_it_and_never_older() {
        let (first, own) = (Spoken::default(), shapes((1, 2), (1, 3)));
        assert_eq!(next(first, own, []), Some(Spoken { entries: 2, states: 3 }), "alone");
        assert_eq!(next(first, own, [Some(own), None]), None, "one has said nothing yet");
        assert_eq!(next(first, own, [Some(own), Some(Shapes::FIRST)]), None, "one is of before");
        let between = shapes((1, 2), (1, 2));
        let spoken = next(first, own, [Some(own), Some(between)]).unwrap();
        assert_eq!(spoken, Spoken { entries: 2, states: 2 });
        assert_eq!(next(spoken, own, [Some(Shapes::FIRST)]), None, "nothing is taken back");
        assert_eq!(next(spoken, own, [Some(own)]), Some(Spoken { entries: 2, states: 3 }));
    }

    #[test]
    fn what_the_states_could_not_keep_is_not_begun_with() {
        assert_eq!(next(Spoken::default(), shapes((1, 2), (1, 1)), []), None);
    }

    #[test]
    fn who_reads_less_or_nothing_as_old_cannot_follow() {
        let spoken = Spoken { entries: 2, states: 2 };
        assert!(shapes((1, 2), (1, 2)).can_follow(spoken) && shapes((2, 3), (2, 2)).can_follow(spoken));
        assert!(!Shapes::FIRST.can_follow(spoken));
        assert!(!shapes((1, 2), (1, 1)).can_follow(spoken));
        assert!(!shapes((3, 4), (2, 2)).can_follow(spoken), "a build after the next");
        assert!(
            Shapes::OWN.can_follow(Spoken::default()),
            "this build takes over what the one before has written"
        );
    }
}
