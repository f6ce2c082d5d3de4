//! Divides the journal's capacity between projects, and each project's part between its zones.
//!
//! An entry counts once for each KiB that it has begun, so an ordinary one counts once. Two limits apply:
//! - All entries together count up to `journal_max_lines`.
//! - What a project's entries have beyond their first KiB is their *oversize*, and has a much lower limit. Large entries
//!   are written so fast that they would otherwise fill the whole journal, and a small disk, within a minute.
//!
//! Invariant: within its limit on oversize, a project loses entries only if it holds more than an equal share, and keeps
//! at least that share, rounded down. The same holds for the zones within a project.
//!
//! What is over a limit is trimmed to 99 % of it. A zone loses its oldest changes, each as a whole. Entries count for
//! the zone's present owner, whichever project made the change.

use std::ops::AddAssign;

use super::generation::Generation;
use crate::ids::ZoneId;

/// A project's oversize may be one part in this many of the journal's limit, which by default is 122 MiB.
const OVERSIZE_RATIO: u64 = 16;
/// In KiB. A low limit on the journal still leaves a project some large changes.
const MIN_OVERSIZE_LIMIT: u64 = 32 << 10;
/// The [growth](Usage::growth) after which the journal is trimmed early: 100 000 entries, or 12 MiB of oversize.
pub const GROWTH_BETWEEN_TRIMS: u64 = 100_000;

/// The size of some journal entries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    pub entries: u64,
    /// With each entry rounded up.
    pub kib: u64,
}

impl Usage {
    pub const fn of_entry(bytes: u64) -> Self {
        Self { entries: 1, kib: bytes.div_ceil(1024) }
    }

    const fn oversize(self) -> u64 {
        self.kib.saturating_sub(self.entries)
    }

    /// How much closer these entries bring the next trim. Oversize weighs more, because its limit is lower.
    pub const fn growth(self) -> u64 {
        self.entries + 8 * self.oversize()
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Self) {
        self.entries += other.entries;
        self.kib += other.kib;
    }
}

/// What one zone has in the journal.
#[derive(Debug, Clone, Copy)]
pub struct ZoneUsage {
    pub zone: ZoneId,
    pub oldest: Generation,
    pub usage: Usage,
}

/// What a limit counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Measure {
    Size,
    Oversize,
}

impl Measure {
    const fn of(self, usage: Usage) -> u64 {
        match self {
            Self::Size => usage.kib,
            Self::Oversize => usage.oversize(),
        }
    }

    fn total(self, zones: &[ZoneUsage]) -> u64 {
        zones.iter().map(|zone| self.of(zone.usage)).sum()
    }
}

/// What a zone must lose, starting with its generation `oldest`.
#[derive(Debug, Clone, Copy)]
pub struct Excess {
    pub zone: ZoneId,
    pub oldest: Generation,
    pub kib: u64,
    measure: Measure,
}

impl Excess {
    /// The KiB that are still too many once `removed` is gone.
    pub const fn left_after(&self, removed: Usage) -> u64 {
        self.kib.saturating_sub(self.measure.of(removed))
    }

    /// The most entries that it can take to make up this excess.
    pub const fn max_entries(&self) -> u64 {
        match self.measure {
            Measure::Size => self.kib,
            Measure::Oversize => u64::MAX,
        }
    }

    /// The excess that is left after a trim, if any.
    pub fn after_trim(self, removed: Usage, oldest: Generation) -> Option<Self> {
        Some(Self { kib: self.left_after(removed), oldest, ..self }).filter(|left| left.kib > 0)
    }
}

/// What the zones of the projects with too much oversize must lose. `projects` has the zones of each project.
pub fn oversize_excess(projects: &[Vec<ZoneUsage>], journal_limit: u64) -> Vec<Excess> {
    let limit = (journal_limit / OVERSIZE_RATIO).max(MIN_OVERSIZE_LIMIT);
    let over = projects.iter().filter(|zones| Measure::Oversize.total(zones) > limit);
    over.flat_map(|zones| beyond_share(zones, Measure::Oversize, with_margin(limit))).collect()
}

/// What each zone must lose if the whole journal is over its limit.
pub fn size_excess(projects: &[Vec<ZoneUsage>], limit: u64) -> Vec<Excess> {
    if projects.iter().map(|zones| Measure::Size.total(zones)).sum::<u64>() <= limit {
        return Vec::new();
    }
    divide(projects.iter().collect(), |zones| Measure::Size.total(zones), with_margin(limit))
        .flat_map(|(zones, share)| beyond_share(zones, Measure::Size, share))
        .collect()
}

/// Without a margin, steady changes would have the journal measured again and again.
const fn with_margin(limit: u64) -> u64 {
    limit - limit / 100
}

/// What each of a project's zones must lose so that `share` remains.
fn beyond_share(zones: &[ZoneUsage], measure: Measure, share: u64) -> Vec<Excess> {
    let excess = |(ZoneUsage { zone, oldest, usage }, share): (ZoneUsage, u64)| Excess {
        zone,
        oldest,
        kib: measure.of(usage) - share,
        measure,
    };
    let shares = divide(zones.to_vec(), |zone| measure.of(zone.usage), share);
    shares.map(excess).filter(|excess| excess.kib > 0).collect()
}

/// Max-min fairness: what the small holders leave of their equal share goes to the large ones.
fn divide<T>(
    mut holders: Vec<T>,
    held: impl Fn(&T) -> u64,
    mut capacity: u64,
) -> impl Iterator<Item = (T, u64)> {
    holders.sort_by_cached_key(&held);
    let remaining = (1..=holders.len() as u64).rev();
    holders.into_iter().zip(remaining).map(move |(holder, remaining)| {
        let share = held(&holder).min(capacity / remaining);
        capacity -= share;
        (holder, share)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use proptest::prelude::*;

    use super::*;

    fn zone(entries: u64, kib: u64) -> ZoneUsage {
        ZoneUsage { zone: ZoneId::random(), oldest: Generation::FIRST, usage: Usage { entries, kib } }
    }

    /// The KiB that each zone keeps, if it has them in one entry.
    fn kept(projects: &[Vec<u64>], limit: u64) -> Vec<Vec<u64>> {
        let with_ids = |zones: &Vec<u64>| zones.iter().map(|kib| zone(1, *kib)).collect();
        let projects: Vec<Vec<ZoneUsage>> = projects.iter().map(with_ids).collect();
        let lost: HashMap<_, _> =
            size_excess(&projects, limit).into_iter().map(|excess| (excess.zone, excess.kib)).collect();
        let rest = |held: &ZoneUsage| held.usage.kib - lost.get(&held.zone).unwrap_or(&0);
        projects.iter().map(|zones| zones.iter().map(rest).collect()).collect()
    }

    #[test]
    fn flood_of_large_entries_costs_only_its_own_zone() {
        let (ordinary, with_some_large) = (zone(1_000_000, 1_000_000), zone(100_000, 110_000));
        let flooded = zone(2957, 341_000);
        let projects = [vec![ordinary], vec![with_some_large, flooded]];
        let [excess] = oversize_excess(&projects, 2_000_000)[..] else { panic!("one zone must lose") };
        assert_eq!((excess.zone, flooded.usage.oversize() - excess.kib), (flooded.zone, 123_750 - 10_000));
        assert!(size_excess(&projects, 2_000_000).is_empty());
    }

    #[test]
    fn more_zones_give_a_project_no_greater_share() {
        let projects = [vec![10], vec![500], vec![5, 100, 100]];
        assert_eq!(kept(&projects, 101), [vec![10], vec![45], vec![5, 20, 20]]);
    }

    proptest! {
        #[test]
        fn capacity_is_used_and_every_project_keeps_its_share(
            projects in prop::collection::vec(prop::collection::vec(1_u64..50, 1..6), 1..6),
            limit in 0_u64..400,
        ) {
            let kept = kept(&projects, limit);
            let total = |all: &[Vec<u64>]| all.iter().flatten().sum::<u64>();
            let capacity = if total(&projects) > limit { with_margin(limit) } else { limit };
            prop_assert_eq!(total(&kept), total(&projects).min(capacity));
            let share = capacity / projects.len() as u64;
            for (before, after) in projects.iter().zip(&kept) {
                prop_assert!(after.iter().sum::<u64>() >= before.iter().sum::<u64>().min(share));
            }
        }
    }
}
