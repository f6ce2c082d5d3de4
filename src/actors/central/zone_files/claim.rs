//! The time-limited claim that gives one central a job.

use std::time::Duration;

use crate::transport::Fault;

/// How long a claim lasts unless renewed. The job of a crashed central waits this long for another.
pub(super) const CLAIM_TTL: Duration = Duration::from_secs(10);

/// The claim was lost: the receiver must stop working on the job.
pub(super) fn taken_over() -> Fault {
    Fault::unavailable("taken_over", "the job was deleted or another central claimed it")
}
