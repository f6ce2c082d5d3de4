//! The commit delay of a busy leader: it waits a moment for those whom it has just answered.
//!
//! A follower is sent one request at a time. Callers that ask again as soon as they are answered therefore fall into two parties,
//! each of which waits for the other's syncs and then for its own. If the second waits for the first to be back, they share them.
//!
//! **Invariants**: nobody waits while there is little to do, nor while batches are large anyway. Every wait is bounded, and one that
//! was in vain is not repeated at once.
use std::{ops::RangeInclusive, time::Duration};

use tokio::time::timeout;

use super::in_flight::UnderWay;
use super::{BATCH, Line};

/// So many commands at a time are worth waiting for. More take longer to be read and answered than to be synced, and are better
/// worked on while others are.
const WORTH: RangeInclusive<usize> = 16..=BATCH / 2;
/// How long those who were answered are waited for; the timer rounds it up to its next millisecond.
pub(super) const RETURN: Duration = Duration::from_millis(1);
/// What is not decided after so long may never be, and keeps nobody waiting.
pub(super) const STUCK: Duration = Duration::from_millis(50);
/// So many batches go without a wait after one was in vain.
pub(super) const SKIPPED: u8 = 8;

/// Whether the next batch waits.
#[derive(Default)]
pub(super) struct Delay {
    skip: u8,
}

impl Delay {
    /// Returns when it is time for the next batch.
    pub(super) async fn pass(&mut self, under_way: &mut UnderWay, line: &mut Line) {
        line.demand.restart();
        if self.skip > 0 {
            self.skip -= 1;
        } else if WORTH.contains(&line.demand.peak()) && !come_back(under_way, line).await {
            self.skip = SKIPPED;
        }
    }
}

/// Waits until what is under way is answered, and as many commands wait as were asked for at a time. False if that was in vain.
async fn come_back(under_way: &mut UnderWay, line: &mut Line) -> bool {
    if timeout(STUCK, under_way.over()).await.is_err() {
        return false;
    }
    let all = line.demand.peak();
    WORTH.contains(&all) && timeout(RETURN, line.filled(all)).await.is_ok()
}
