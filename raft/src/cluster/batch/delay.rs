//! Group commit delay: a busy leader briefly waits for the callers it has just answered.
//!
//! A follower has one request in flight at a time, so closed-loop callers split into two groups that each wait for the
//! other's fsync and then for their own. Delaying the second group until the first resubmits lets them share fsyncs.
//!
//! Invariants: there is no delay at low load or when batches are already large. Every delay is bounded, and an
//! unsuccessful one disables the next few.
use std::{ops::RangeInclusive, time::Duration};

use tokio::time::timeout;

use super::in_flight::InFlight;
use super::{MAX_BATCH_SIZE, Queue};

/// Numbers of concurrent commands for which a delay pays off. Above this range, decoding and replying take longer than
/// the fsync, and pipelining is better.
const DELAY_RANGE: RangeInclusive<usize> = 16..=MAX_BATCH_SIZE / 2;
/// How long to wait for answered callers to resubmit. The timer rounds up to its next millisecond.
pub(super) const RESUBMIT_TIMEOUT: Duration = Duration::from_millis(1);
/// How long to wait for in-flight batches, which may never commit.
pub(super) const IN_FLIGHT_TIMEOUT: Duration = Duration::from_millis(50);
/// Number of batches sent without delay after an unsuccessful delay.
pub(super) const SKIPPED_BATCHES: u8 = 8;

/// Decides whether to delay the next batch.
#[derive(Default)]
pub(super) struct Delay {
    skip: u8,
}

impl Delay {
    /// Returns when the next batch should start.
    pub(super) async fn pass(&mut self, in_flight: &mut InFlight, pending: &mut Queue) {
        pending.demand.restart();
        if self.skip > 0 {
            self.skip -= 1;
        } else if DELAY_RANGE.contains(&pending.demand.peak())
            && !wait_for_resubmits(in_flight, pending).await
        {
            self.skip = SKIPPED_BATCHES;
        }
    }
}

/// Waits for the in-flight batches, then for the queue to refill to peak demand. Returns whether it refilled.
async fn wait_for_resubmits(in_flight: &mut InFlight, pending: &mut Queue) -> bool {
    if timeout(IN_FLIGHT_TIMEOUT, in_flight.drain_all()).await.is_err() {
        return false;
    }
    let all = pending.demand.peak();
    DELAY_RANGE.contains(&all) && timeout(RESUBMIT_TIMEOUT, pending.filled(all)).await.is_ok()
}
