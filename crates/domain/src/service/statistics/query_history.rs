//! The last hour of a name server's responses by response code, from samples of its counters.
//!
//! Invariants: at most [`MAX_SAMPLES`] samples are held. Times are uptimes, so the clocks of hosts need not agree.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

pub const STEP: Duration = Duration::from_secs(60);
pub(crate) const STEPS: u32 = 60;
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// An hour of samples, and the ones before its start.
const MAX_SAMPLES: usize = 362;

/// Responses by the name of their code. A code without any is left out.
pub type Counts = BTreeMap<String, u64>;

/// The counters after this much uptime.
#[derive(Debug, Default)]
pub struct Sample {
    pub uptime: Duration,
    pub totals: BTreeMap<&'static str, u64>,
}

/// The samples of one instance, oldest first.
#[derive(Debug)]
pub struct QueryHistory(VecDeque<Sample>);

impl Default for QueryHistory {
    fn default() -> Self {
        Self(VecDeque::from([Sample::default()]))
    }
}

impl QueryHistory {
    pub fn push(&mut self, sample: Sample) {
        if self.0.len() >= MAX_SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    /// The responses in each step before `now`, newest first. There are no steps before the instance's start.
    pub fn steps(&self, now: &Sample) -> Vec<Counts> {
        let ends = (0..STEPS).map_while(|step| now.uptime.checked_sub(STEP * step));
        ends.filter(|end| !end.is_zero()).map(|end| self.step(end, now)).collect()
    }

    fn step(&self, end: Duration, now: &Sample) -> Counts {
        let start = end.saturating_sub(STEP);
        let between = |code: &str| self.total(code, end, now).saturating_sub(self.total(code, start, now));
        let counts = now.totals.keys().map(|&code| (code.to_owned(), between(code)));
        counts.filter(|(_, count)| *count > 0).collect()
    }

    /// The counter at `uptime`, interpolated between the samples on either side.
    fn total(&self, code: &str, uptime: Duration, now: &Sample) -> u64 {
        let read = |sample: &Sample| sample.totals.get(code).copied().unwrap_or(0);
        let next = self.0.partition_point(|sample| sample.uptime < uptime);
        let after = if uptime < now.uptime { self.0.get(next).unwrap_or(now) } else { now };
        let Some(before) = next.checked_sub(1).and_then(|at| self.0.get(at)) else { return read(after) };
        let elapsed = |until: Duration| until.saturating_sub(before.uptime).as_nanos();
        let added = u128::from(read(after).saturating_sub(read(before)));
        let part = added.saturating_mul(elapsed(uptime)).checked_div(elapsed(after.uptime)).unwrap_or(added);
        read(before).saturating_add(u64::try_from(part).unwrap_or(u64::MAX))
    }
}

/// Adds up the steps of several instances. Returns each step's counts and how many instances ran in it, oldest first.
pub fn summed(instances: &[Vec<Counts>]) -> Vec<(Counts, usize)> {
    let sum = |age: usize| {
        let (mut sum, mut running) = (Counts::new(), 0);
        for counts in instances.iter().filter_map(|steps| steps.get(age)) {
            running += 1;
            for (code, count) in counts {
                let total = sum.entry(code.clone()).or_default();
                *total = total.saturating_add(*count);
            }
        }
        (sum, running)
    };
    (0..STEPS as usize).rev().map(sum).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(seconds: u64, total: u64) -> Sample {
        let totals = BTreeMap::from([("NOERROR", total), ("REFUSED", 0)]);
        Sample { uptime: Duration::from_secs(seconds), totals }
    }

    fn counts(count: u64) -> Counts {
        Counts::from([("NOERROR".to_owned(), count)])
    }

    #[test]
    fn steady_rate_is_level_for_an_hour_in_bounded_memory() {
        let mut history = QueryHistory::default();
        for seconds in (10..=9000).step_by(10) {
            history.push(sample(seconds, seconds * 7));
        }
        assert_eq!(history.0.len(), MAX_SAMPLES);
        assert_eq!(history.steps(&sample(9003, 9003 * 7)), vec![counts(420); 60]);
    }

    #[test]
    fn young_instance_has_no_steps_before_its_start() {
        let mut history = QueryHistory::default();
        history.push(sample(10, 5));
        history.push(sample(70, 5));
        assert_eq!(history.steps(&sample(70, 8)), [counts(3), counts(5)]);
    }

    #[test]
    fn instances_of_different_ages_are_aligned_at_the_present() {
        let steps = summed(&[vec![counts(1), counts(2)], vec![counts(10)]]);
        assert_eq!(steps.len(), 60);
        assert_eq!(steps[57..], [(Counts::new(), 0), (counts(2), 1), (counts(11), 2)]);
    }
}
