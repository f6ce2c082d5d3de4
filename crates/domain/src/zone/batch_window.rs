//! Decides when a zone's next version goes to its name servers.
//!
//! Workers announce at most one version per batch window. Dynamic updates publish versions without a worker, possibly
//! without a pause, so for those the window counts from the last claim.
//!
//! Invariant: no rate of changes keeps a zone from being announced.

use std::time::Duration;

use super::generation::Generation;
use super::{Zone, ZoneKind};
use crate::time::Timestamp;

/// The batch window of one zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Window {
    opened_at: Option<Timestamp>,
    /// No worker has claimed the published version yet.
    pub(crate) is_unannounced: bool,
}

impl Window {
    /// `claimed_at` is when the zone's claim was taken or, if it is over, when it ended.
    pub(crate) fn of(zone: &Zone, claimed_at: Option<Timestamp>) -> Self {
        let progress = zone.progress;
        let is_unannounced = zone.kind == ZoneKind::Primary
            && !progress.is_deleting()
            && progress.published > progress.propagated.max(Generation::FIRST)
            && zone.published_at > claimed_at;
        Self { opened_at: if is_unannounced { claimed_at } else { zone.published_at }, is_unannounced }
    }

    /// The time until a window of this length ends.
    pub(crate) fn remaining(self, length: Duration, now: Timestamp) -> Duration {
        match self.opened_at {
            // Do not wait if the clock was set back.
            Some(at) if at <= now => length.saturating_sub(now.since(at)),
            _ => Duration::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_wait_for_the_end_of_the_window() {
        let at = |millis: i64| Timestamp::from_micros(millis * 1000);
        let remaining = |opened_at, now| {
            Window { opened_at, is_unannounced: false }.remaining(Duration::from_millis(100), at(now))
        };
        assert_eq!(remaining(None, 1000), Duration::ZERO);
        assert_eq!(remaining(Some(at(1000)), 1030), Duration::from_millis(70));
        assert_eq!(remaining(Some(at(1000)), 1100), Duration::ZERO);
        assert_eq!(remaining(Some(at(9000)), 1000), Duration::ZERO);
    }
}
