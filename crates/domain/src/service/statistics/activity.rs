//! The time series of recent changes and propagation latency.
//!
//! A series has 60 steps of 10 seconds. It covers the newest 100 000 changes, and the newest serial of each of the
//! last 5000 zones.
//!
//! Invariant: steps begin at multiples of [`STEP`], so successive series can be merged.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

pub const STEP_MICROS: i64 = 10_000_000;
/// The length of one step.
pub const STEP: Duration = Duration::from_micros(STEP_MICROS.unsigned_abs());
const STEPS: i64 = 60;

/// What happened during one [`STEP`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivityStep {
    pub start: Timestamp,
    /// Changed recordsets, unless they were not counted.
    pub changes: Option<u64>,
    pub latency_median_ms: Option<u64>,
    pub latency_max_ms: Option<u64>,
}

/// The start of the series that ends with the step in which `now` lies.
pub const fn start(now: Timestamp) -> Timestamp {
    Timestamp::from_micros((now.micros().div_euclid(STEP_MICROS) - (STEPS - 1)) * STEP_MICROS)
}

/// Builds the series. `changes` counts by step number; if `truncated`, its oldest step is incomplete and earlier ones
/// are missing. Each of `confirmed` is the time of a publication and of its confirmation.
pub fn series(
    start: Timestamp,
    changes: &BTreeMap<i64, u64>,
    truncated: bool,
    confirmed: &[(Timestamp, Timestamp)],
) -> Vec<ActivityStep> {
    let mut latencies = BTreeMap::<i64, Vec<u64>>::new();
    for (published, confirmed) in confirmed {
        let step = confirmed.micros().saturating_sub(start.micros()).div_euclid(STEP_MICROS);
        let millis = u64::try_from(confirmed.since(*published).as_millis()).unwrap_or(u64::MAX);
        latencies.entry(step).or_default().push(millis);
    }
    let incomplete = changes.keys().next().filter(|_| truncated);
    let step = |number: i64| {
        let mut millis = latencies.remove(&number).unwrap_or_default();
        millis.sort_unstable();
        let is_counted = incomplete.is_none_or(|incomplete| number > *incomplete);
        ActivityStep {
            start: Timestamp::from_micros(start.micros() + number * STEP_MICROS),
            changes: is_counted.then(|| changes.get(&number).copied().unwrap_or(0)),
            latency_median_ms: millis.get(millis.len() / 2).copied(),
            latency_max_ms: millis.last().copied(),
        }
    };
    (0..STEPS).map(step).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: i64) -> Timestamp {
        Timestamp::from_micros(millis * 1000)
    }

    #[test]
    fn latencies_belong_to_the_step_of_their_confirmation() {
        let start = start(at(1_004_000));
        assert_eq!(start, at(410_000));
        let confirmed = [(999_000, 1_001_000), (1_000_000, 1_000_020), (1_000_000, 1_000_005), (0, 1)];
        let steps = series(start, &BTreeMap::from([(59, 3)]), false, &confirmed.map(|(a, b)| (at(a), at(b))));
        let last = ActivityStep {
            start: at(1_000_000),
            changes: Some(3),
            latency_median_ms: Some(20),
            latency_max_ms: Some(2000),
        };
        assert_eq!(steps[59], last);
        assert!(steps[..59].iter().all(|step| step.changes == Some(0) && step.latency_max_ms.is_none()));
    }

    #[test]
    fn steps_that_were_not_counted_in_full_are_unknown() {
        let steps = series(at(0), &BTreeMap::from([(57, 10), (59, 20)]), true, &[]);
        let changes: Vec<_> = steps[56..].iter().map(|step| step.changes).collect();
        assert_eq!(changes, [None, None, Some(0), Some(20)]);
    }
}
