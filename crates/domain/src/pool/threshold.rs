//! Decides whether enough name servers serve a zone's serial.
//!
//! Invariants: serials compare per RFC 1982; a server that did not answer counts neither as updated nor as missing the
//! zone; the threshold is never reached without servers.

use serde::{Deserialize, Serialize};

use crate::dns::serial::Serial;

/// The result of polling one name server for a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The server is authoritative and returned this serial.
    Serial(Serial),
    /// The server does not serve the zone.
    NoZone,
    /// The query timed out or failed.
    Unknown,
}

/// The state that the servers are expected to reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wanted {
    /// This serial or a later one.
    Serial(Serial),
    /// The zone has been removed.
    Absence,
}

/// The combined result of a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consensus {
    /// Enough servers are in the expected state.
    Reached,
    /// So many servers lack the zone that it must be created again to reach the threshold.
    ZoneMissing,
    /// The threshold has not been reached yet.
    Open,
}

/// Evaluates `answers`, one per name server, against `threshold`, a percentage from 0 to 100.
#[must_use]
pub fn weigh(wanted: Wanted, answers: &[Answer], threshold: u8) -> Consensus {
    let complies = |answer: &&Answer| match (wanted, answer) {
        (Wanted::Serial(want), Answer::Serial(have)) => have.is_at_least(want),
        (Wanted::Absence, Answer::NoZone) => true,
        _ => false,
    };
    let total = answers.len() * 100;
    let share = |count: usize| count * 100 * 100;
    let good = answers.iter().filter(complies).count();
    if total > 0 && share(good) >= usize::from(threshold) * total {
        return Consensus::Reached;
    }
    let missing = answers.iter().filter(|a| **a == Answer::NoZone).count();
    if wanted != Wanted::Absence && share(missing) > usize::from(100 - threshold.min(100)) * total {
        return Consensus::ZoneMissing;
    }
    Consensus::Open
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Answer = Answer::Serial(Serial::new(4));
    const NEW: Answer = Answer::Serial(Serial::new(5));
    const WANT: Wanted = Wanted::Serial(Serial::new(5));

    #[test]
    fn full_threshold_requires_all_servers() {
        assert_eq!(weigh(WANT, &[NEW, NEW], 100), Consensus::Reached);
        assert_eq!(weigh(WANT, &[NEW, OLD], 100), Consensus::Open);
        assert_eq!(weigh(WANT, &[NEW, Answer::Unknown], 100), Consensus::Open);
        assert_eq!(weigh(WANT, &[NEW, Answer::NoZone], 100), Consensus::ZoneMissing);
    }

    #[test]
    fn lower_threshold_tolerates_stale_servers() {
        assert_eq!(weigh(WANT, &[NEW, OLD], 50), Consensus::Reached);
        assert_eq!(weigh(WANT, &[NEW, Answer::NoZone, OLD], 60), Consensus::Open);
        assert_eq!(weigh(WANT, &[NEW, Answer::NoZone, Answer::NoZone], 60), Consensus::ZoneMissing);
    }

    #[test]
    fn serials_wrap() {
        let wanted = Wanted::Serial(Serial::new(u32::MAX));
        assert_eq!(weigh(wanted, &[Answer::Serial(Serial::new(3))], 100), Consensus::Reached);
    }

    #[test]
    fn absence_requires_explicit_answers() {
        assert_eq!(weigh(Wanted::Absence, &[Answer::NoZone], 100), Consensus::Reached);
        assert_eq!(weigh(Wanted::Absence, &[Answer::NoZone, Answer::Unknown], 100), Consensus::Open);
    }

    #[test]
    fn no_servers_never_reach_threshold() {
        assert_eq!(weigh(WANT, &[], 0), Consensus::Open);
    }
}
