//! Keeps a zone PENDING while its push waits for a target's rate limit.
//!
//! Invariant: the wait ends if the target serves no zone for [`MAX_STALLED_TIMEOUTS`] propagation timeouts.

use tokio::time::Instant;

use super::{Progress, Propagation};

const MAX_STALLED_TIMEOUTS: u32 = 10;

impl Propagation {
    /// If the push to this target is running and was paused, returns the end of the latest pause.
    pub(super) fn push_paused_until(&self, at: usize) -> Option<Instant> {
        let bound =
            self.bound_pool.targets.get(at).filter(|_| self.targets.get(at) == Some(&Progress::Running))?;
        bound.paused_until().filter(|end| *end > self.pushed_at)
    }

    /// Allows a whole propagation timeout after the latest pause.
    pub(super) fn extend_for_pauses(&mut self) {
        let timeout = self.ctx.config.propagation_timeout;
        let ends = self.bound_pool.targets.iter().enumerate().filter_map(|(at, bound)| {
            let end = self.push_paused_until(at)?;
            let progress = bound.succeeded_at.lock().unwrap_or(self.pushed_at).max(self.pushed_at);
            Some((end + timeout).min(progress + timeout.saturating_mul(MAX_STALLED_TIMEOUTS)))
        });
        self.extended_until = ends.fold(self.extended_until, Instant::max);
    }
}
