//! The time that the clock guard has last judged, for the transactions that depend on the clock.
//!
//! Invariant: that time advances with the monotonic clock, so a jump shows before the guard's next probe.

use std::sync::Arc;

use ordain_domain::service::guards::clock::{self, Doubt, Trust};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::repo::admin::statuses;
use crate::{Store, StoreError, Tx};

/// Shared by the clones of a store. Empty outside a deployment.
#[derive(Debug, Clone, Default)]
pub(crate) struct TrustedTime(Arc<Mutex<Option<(Timestamp, Instant, Trust)>>>);

impl Store {
    /// False if a test has replaced the system's clock. Its jumps are meant, and there is no clock to compare it with.
    pub const fn checks_clock(&self, own: Clock) -> bool {
        own.is_system() || self.is_simulated()
    }

    /// The time by the database's clock. That is `own` for a local file, and for a clock that is not checked.
    pub async fn database_time(&self, tx: &mut dyn Tx, own: Clock) -> Result<Timestamp, StoreError> {
        match self.simulated_clock {
            Some(clock) => Ok(clock.now()),
            None if own.is_system() => statuses::now(tx, own.now()).await,
            None => Ok(own.now()),
        }
    }

    /// Records the guard's verdict on the clock that has shown `time` at `read_at`.
    pub fn set_clock_trust(&self, time: Timestamp, read_at: Instant, trust: Trust) {
        *self.trusted_time.0.lock() = Some((time, read_at, trust));
    }

    /// How far the caller may rely on `own` now.
    pub fn clock_trust(&self, own: Clock) -> Trust {
        match self.judged(own) {
            None => Trust::Confirmed,
            Some((time, trust)) if clock::agrees(clock::offset(own.now(), time)) => trust,
            Some(_) => Trust::Doubtful(Doubt::Unchecked),
        }
    }

    /// The time by which to check new signatures: the guard's or, without a guard, the database's.
    pub async fn time(&self, tx: &mut dyn Tx, own: Clock) -> Result<Timestamp, StoreError> {
        match self.judged(own) {
            Some((time, _)) => Ok(time),
            None => self.database_time(tx, own).await,
        }
    }

    fn judged(&self, own: Clock) -> Option<(Timestamp, Trust)> {
        let (time, read_at, trust) = (*self.trusted_time.0.lock())?;
        self.checks_clock(own).then(|| (time.plus(read_at.elapsed()), trust))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn jump_since_the_last_verdict_is_doubtful_unless_a_test_owns_the_clock() {
        let (store, own) = (Store::open("sqlite::memory:").await.unwrap(), Clock::system());
        assert_eq!(store.clock_trust(own), Trust::Confirmed);
        let verdict = Trust::Unconfirmed(Duration::ZERO);
        store.set_clock_trust(own.now(), Instant::now(), verdict);
        assert_eq!(store.clone().clock_trust(own), verdict);

        let before = own.now().minus(Duration::from_secs(7200));
        store.set_clock_trust(before, Instant::now(), Trust::Confirmed);
        assert_eq!(store.clock_trust(own), Trust::Doubtful(Doubt::Unchecked));
        let time = store.read(|tx| Box::pin(store.time(tx, own))).await.unwrap();
        assert!(clock::agrees(clock::offset(time, before)));
        assert_eq!(store.clock_trust(Clock::following_tokio(own.now())), Trust::Confirmed);
    }
}
