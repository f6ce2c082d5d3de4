//! The last small change of each zone, kept for name servers that were just told of it and are about to ask what it was.
//!
//! Invariants: a step leads to the version in memory, or to the one that is about to be; what is kept is bounded in number
//! and size, and whoever asks for more is answered from the database.

use std::collections::HashMap;

use parking_lot::Mutex;

use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::store::repo::published::Renewal;

/// Zones whose step is kept; beyond it all are forgotten.
const MOST_ZONES: usize = 1024;
/// Lines of the journal in a step, and octets of all their records.
const MOST_LINES: usize = 16;
const MOST_OCTETS: usize = 8192;

/// The last steps, each with the serial that it begins with.
#[derive(Debug, Default)]
pub(super) struct Steps(Mutex<HashMap<ZoneId, (Serial, Renewal)>>);

impl Steps {
    /// The way from this serial to a version that is about to be in memory. `None` if it is not worth keeping, or unknown.
    pub(super) fn set(&self, zone: ZoneId, step: Option<(Serial, Renewal)>) {
        let mut steps = self.0.lock();
        match step {
            Some(step) => {
                if steps.len() >= MOST_ZONES && !steps.contains_key(&zone) {
                    steps.clear();
                }
                steps.insert(zone, step);
            }
            None => drop(steps.remove(&zone)),
        }
    }

    /// What became of a zone since this serial.
    pub(super) fn since(&self, zone: ZoneId, since: Serial) -> Option<Renewal> {
        self.0.lock().get(&zone).filter(|(serial, _)| *serial == since).map(|(_, step)| step.clone())
    }
}

/// True if it is small.
pub(super) fn is_small(renewal: &Renewal) -> bool {
    let Some(lines) = &renewal.lines else { return false };
    let sets = lines.iter().flat_map(|line| line.before.iter().chain(&line.after));
    lines.len() <= MOST_LINES
        && sets.flat_map(|set| &set.records).map(String::len).sum::<usize>() <= MOST_OCTETS
}
