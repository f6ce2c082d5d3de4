//! The position of the audit among the shards, which follows the clock.
//!
//! Each shard has a fixed time in the interval, so a producer that starts or takes over shards needs no stored state.
//!
//! The price is that a handover between producers can skip shards for one round.
//!
//! Invariant: the cursor skips nothing. If it falls behind, it catches up by at most one round.

use std::time::Duration;

use crate::ids::ZoneId;
use crate::service::periodic::shard::Shard;
use crate::service::periodic::shard_lease::ShardLease;
use crate::time::Timestamp;

const SHARDS: u128 = Shard::COUNT as u128;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditCursor {
    /// The time of one round. Zero if the cursor does not follow the clock.
    period: Duration,
    /// The number of shards whose time had come at the last call, counted from the epoch.
    seen: u128,
    next: u16,
    /// The last zone that was read in the next shard.
    after: Option<ZoneId>,
    /// The shards from `next` on that are due.
    due: u16,
}

impl AuditCursor {
    /// A round takes nine tenths of `interval`, which leaves time for the repair.
    pub fn new(interval: Duration, now: Timestamp) -> Self {
        let period = interval - interval / 10;
        let seen = shards_until(period, now);
        Self { period, seen, next: u16::try_from(seen % SHARDS).unwrap_or(0), after: None, due: 0 }
    }

    /// Makes the shards due whose time has come.
    pub fn tick(&mut self, now: Timestamp) {
        let before = std::mem::replace(&mut self.seen, shards_until(self.period, now));
        let due = u128::from(self.due) + self.seen.saturating_sub(before);
        self.due = u16::try_from(due.min(SHARDS)).unwrap_or(Shard::COUNT);
    }

    /// Makes all shards due.
    pub const fn hurry(&mut self) {
        self.due = Shard::COUNT;
        self.after = None;
    }

    pub const fn is_behind(&self) -> bool {
        self.due > 0
    }

    /// The due shards end before this number, or wrap there.
    fn end(&self) -> u16 {
        (self.next + self.due).min(Shard::COUNT)
    }

    /// The due parts of `leases`, and the zone after which to continue.
    pub fn page(&self, leases: &[ShardLease]) -> (Vec<ShardLease>, Option<ZoneId>) {
        let due_part = |lease: &ShardLease| {
            let first = Shard::try_from(lease.first.number().max(self.next)).ok()?;
            let last = Shard::try_from(lease.last.number().min(self.end().checked_sub(1)?)).ok()?;
            (first <= last).then_some(ShardLease { first, last, ..*lease })
        };
        (leases.iter().filter_map(due_part).collect(), self.after)
    }

    /// Moves past a page that ended at the zone `after`, or that had all remaining zones.
    pub fn advance(&mut self, after: Option<ZoneId>) {
        let reached = after.map_or(self.end(), |zone| Shard::of(zone).number());
        self.due = self.due.saturating_sub(reached.saturating_sub(self.next));
        self.next = reached % Shard::COUNT;
        self.after = after;
    }
}

/// True if `held` has a shard that none of `before` has.
pub fn has_other_shards(held: &[ShardLease], before: &[ShardLease]) -> bool {
    let was_held =
        |shard: u16| before.iter().any(|one| (one.first.number()..=one.last.number()).contains(&shard));
    held != before && !held.iter().flat_map(|one| one.first.number()..=one.last.number()).all(was_held)
}

fn shards_until(period: Duration, now: Timestamp) -> u128 {
    (u128::from(now.millis()) * SHARDS).checked_div(period.as_millis()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Timestamp = Timestamp::from_micros(1_800_001_234_000_000);
    const HOUR: Duration = Duration::from_secs(3600);

    fn lease(first: u16, last: u16) -> ShardLease {
        ShardLease { first: first.try_into().unwrap(), last: last.try_into().unwrap(), token: 7 }
    }

    fn drain(cursor: &mut AuditCursor, leases: &[ShardLease]) -> Vec<u16> {
        let mut shards = Vec::new();
        while cursor.is_behind() {
            shards
                .extend(cursor.page(leases).0.iter().flat_map(|one| one.first.number()..=one.last.number()));
            cursor.advance(None);
        }
        shards
    }

    #[test]
    fn each_held_shard_is_due_once_per_round_and_a_few_at_a_time() {
        let (mut cursor, mut all) = (AuditCursor::new(HOUR, START), Vec::new());
        for tick in 1..=324 {
            cursor.tick(START.plus(Duration::from_secs(10 * tick)));
            let shards = drain(&mut cursor, &[lease(0, 99), lease(2000, 4095)]);
            assert!(shards.len() <= 13, "{shards:?}");
            all.extend(shards);
        }
        all.sort_unstable();
        assert_eq!(all, (0..100).chain(2000..4096).collect::<Vec<_>>());
    }

    #[test]
    fn long_pause_or_restore_costs_one_round() {
        let mut cursor = AuditCursor::new(HOUR, START);
        cursor.tick(START.plus(100 * HOUR));
        assert_eq!(drain(&mut cursor, &[lease(0, 4095)]).len(), 4096);
        let mut off = AuditCursor::new(Duration::ZERO, START);
        off.tick(START.plus(HOUR));
        assert!(!off.is_behind() && off.page(&[lease(0, 4095)]).0.is_empty());
        off.hurry();
        assert_eq!(drain(&mut off, &[lease(0, 4095)]).len(), 4096);
    }

    #[test]
    fn only_gained_shards_count_as_others() {
        let before = [lease(0, 99), lease(100, 199)];
        assert!(!has_other_shards(&before, &before) && !has_other_shards(&[lease(50, 150)], &before));
        assert!(has_other_shards(&[lease(150, 200)], &before) && has_other_shards(&before, &[]));
    }

    #[test]
    fn full_page_continues_inside_its_shard() {
        let mut cursor = AuditCursor::new(Duration::ZERO, START);
        cursor.hurry();
        let zone = "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3".parse().unwrap();
        cursor.advance(Some(zone));
        assert_eq!(cursor.page(&[lease(0, 4095)]), (vec![lease(0xa86, 4095)], Some(zone)));
    }
}
