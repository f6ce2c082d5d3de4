//! Format versions that a build supports, and their negotiation for rolling upgrades.
//!
//! Frames, log entries and snapshots are versioned separately, and a build reads one or two versions of each. Two peers
//! use the newest frame version that both support. The leader writes newer entries and snapshots only once every member
//! has advertised support. That switch is itself a log entry ([`Command::Speak`](crate::command::Command::Speak)), so
//! it survives leader changes; from then on, nodes without support are rejected.
//!
//! Invariants: the versions in use never decrease. A member that advertises nothing supports only [`FormatVersions::FIRST`].
use std::fmt;

use serde::{Deserialize, Serialize};

use super::types::SCHEMA;
use crate::{
    command::{self, ActiveVersions},
    machine,
};

/// An inclusive range of supported format versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readable {
    pub oldest: u16,
    pub newest: u16,
}

impl Readable {
    #[must_use]
    pub const fn new(oldest: u16, newest: u16) -> Self {
        Self { oldest, newest }
    }

    /// Whether version `number` is supported.
    #[must_use]
    pub const fn reads(self, number: u16) -> bool {
        self.oldest <= number && number <= self.newest
    }

    /// The newest version in both ranges.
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

/// Format versions that a build supports. Exchanged in the handshake, whose version governs this type's encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Shapes")]
pub struct FormatVersions {
    /// Requests and responses.
    pub frames: Readable,
    /// Log entries.
    pub entries: Readable,
    /// Snapshots.
    pub states: Readable,
}

impl FormatVersions {
    /// Versions that this build supports.
    pub const OWN: Self = Self {
        frames: Readable::new(1, SCHEMA),
        entries: Readable::new(1, command::SCHEMA),
        states: Readable::new(1, machine::SCHEMA),
    };

    /// Versions assumed for a build that advertises none.
    pub const FIRST: Self =
        Self { frames: Readable::new(1, 1), entries: Readable::new(1, 1), states: Readable::new(1, 1) };

    /// Whether a node with these versions can be a member of a cluster that writes `active`.
    #[must_use]
    pub const fn can_follow(&self, active: ActiveVersions) -> bool {
        self.entries.reads(active.entries) && self.states.reads(active.states)
    }
}

impl fmt::Display for FormatVersions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "frames {}, entries {}, states {}", self.frames, self.entries, self.states)
    }
}

/// Format version mismatch between two peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "peer supports {theirs}; this node supports {own}; cluster writes entries {}, states {}",
    spoken.entries, spoken.states
)]
pub struct Incompatible {
    /// Versions that this side supports.
    pub own: FormatVersions,
    /// Versions that the peer supports.
    pub theirs: FormatVersions,
    /// Versions that the cluster writes, as known to this side.
    pub spoken: ActiveVersions,
}

/// Returns the versions to upgrade to. `None` if there are no newer ones, or a member has not advertised its own.
pub(crate) fn next(
    active: ActiveVersions,
    own: FormatVersions,
    others: impl IntoIterator<Item = Option<FormatVersions>>,
) -> Option<ActiveVersions> {
    let mut next = ActiveVersions { entries: own.entries.newest, states: own.states.newest };
    for other in others {
        let other = other?;
        next.entries = next.entries.min(other.entries.newest);
        next.states = next.states.min(other.states.newest);
    }
    let next = next.max_of(active);
    // Snapshots can record the upgrade only from version 2 on.
    (next != active && next.states >= 2).then_some(next)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn shapes(entries: (u16, u16), states: (u16, u16)) -> FormatVersions {
        let frames = Readable::new(1, 1);
        FormatVersions {
            frames,
            entries: Readable::new(entries.0, entries.1),
            states: Readable::new(states.0, states.1),
        }
    }

    #[test]
    fn newest_common_version_is_chosen() {
        let all = [(1, 1), (1, 2), (2, 3), (3, 4)].map(|(oldest, newest)| Readable::new(oldest, newest));
        let with = |one: usize| all.map(|other| all[one].newest_with(other));
        assert_eq!(with(0), [Some(1), Some(1), None, None]);
        assert_eq!(with(1), [Some(1), Some(2), Some(2), None]);
        assert_eq!(with(2), [None, Some(2), Some(3), Some(3)]);
        assert_eq!(with(3), [None, None, Some(3), Some(4)]);
    }

    #[test]
    fn upgrade_needs_all_members_and_never_reverts() {
        let (first, own) = (ActiveVersions::default(), shapes((1, 2), (1, 3)));
        assert_eq!(next(first, own, []), Some(ActiveVersions { entries: 2, states: 3 }), "alone");
        assert_eq!(next(first, own, [Some(own), None]), None, "a member has not advertised yet");
        assert_eq!(
            next(first, own, [Some(own), Some(FormatVersions::FIRST)]),
            None,
            "a member runs an old build"
        );
        let between = shapes((1, 2), (1, 2));
        let active = next(first, own, [Some(own), Some(between)]).unwrap();
        assert_eq!(active, ActiveVersions { entries: 2, states: 2 });
        assert_eq!(next(active, own, [Some(FormatVersions::FIRST)]), None, "no downgrade");
        assert_eq!(next(active, own, [Some(own)]), Some(ActiveVersions { entries: 2, states: 3 }));
    }

    #[test]
    fn no_upgrade_unless_snapshots_can_record_it() {
        assert_eq!(next(ActiveVersions::default(), shapes((1, 2), (1, 1)), []), None);
    }

    #[test]
    fn too_old_or_too_new_build_cannot_follow() {
        let active = ActiveVersions { entries: 2, states: 2 };
        assert!(shapes((1, 2), (1, 2)).can_follow(active) && shapes((2, 3), (2, 2)).can_follow(active));
        assert!(!FormatVersions::FIRST.can_follow(active));
        assert!(!shapes((1, 2), (1, 1)).can_follow(active));
        assert!(!shapes((3, 4), (2, 2)).can_follow(active), "a build after the next");
        assert!(
            FormatVersions::OWN.can_follow(ActiveVersions::default()),
            "this build reads the previous build's data"
        );
    }
}
