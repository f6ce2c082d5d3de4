//! Faults of the database hosts of `examples/split`. `scripts/lib/patroni.sh` injects them.
//!
//! Invariant: a fault ends with a primary and two standbys. `scripts/cluster recover` fails if a process was restarted,
//! a finding remains, or the database connections exceeded the pools.

use std::time::Duration;

use crate::load::Sample;
use crate::report::Injected;

/// Each fault's name and its row title in the report.
pub(crate) const FAULTS: [(&str, &str); 7] = [
    ("kill-primary", "`kill -9` of all on the primary's host"),
    ("freeze-primary", "SIGSTOP of all on the primary's host"),
    ("cut-primary", "the primary's host cut off"),
    ("switch-over", "`patronictl switchover`"),
    ("lose-standby", "the synchronous standby's host lost"),
    ("lose-standbys", "both standbys stopped for 45 s"),
    ("lose-etcd", "all of etcd killed for 40 s"),
];

/// Writes must succeed this long after the database can take them again.
const RESUME_LIMIT: Duration = Duration::from_secs(5);

/// Returns a complaint unless a change was acknowledged within the limit, and none that was sent after it failed.
pub(crate) fn resumes_late(fault: &Injected, samples: &[Sample]) -> Option<String> {
    let (title, limit) = (&fault.title, fault.undone + RESUME_LIMIT);
    let resumed =
        samples.iter().any(|s| s.failure.is_none() && s.at >= fault.undone && s.at + s.took <= limit);
    // A change that was still in flight at the end may have met the next fault.
    let failed = samples
        .iter()
        .filter(|s| s.failure.is_some() && s.at >= limit && s.at + s.took < fault.until)
        .count();
    if resumed {
        (failed > 0).then(|| format!("{title}: {failed} changes failed later than {RESUME_LIMIT:?} after it"))
    } else {
        Some(format!("{title}: no change was acknowledged within {RESUME_LIMIT:?} after it"))
    }
}
