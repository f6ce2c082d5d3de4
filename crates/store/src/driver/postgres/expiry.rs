//! Retires the connections to a server that is not the primary, so that their replacements can find the primary.
#![expect(
    clippy::disallowed_methods,
    reason = "compared with the times that deadpool takes from the real clock"
)]

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// How long connections to a standby are used before the primary is tried again.
const STANDBY_LIFETIME: Duration = Duration::from_secs(10);

/// A point in time at which all connections opened before it expire.
#[derive(Debug, Default)]
pub(super) struct Expiry(Mutex<Times>);

#[derive(Debug, Default)]
struct Times {
    passed: Option<Instant>,
    next: Option<Instant>,
    /// The host of the latest connection, if that is a standby.
    standby: Option<usize>,
}

impl Expiry {
    /// Expires all connections now.
    pub(super) fn expire_all(&self) {
        self.0.lock().passed = Some(Instant::now());
    }

    /// Notes that a connection was just opened: to the standby at this position in the URL, or else to the primary.
    /// Those to another server expire, because reads must not alternate between an older and a newer state.
    pub(super) fn opened(&self, standby: Option<usize>) {
        let mut times = self.0.lock();
        if std::mem::replace(&mut times.standby, standby) != standby {
            times.passed = Some(Instant::now());
        }
        if standby.is_some() {
            times.next.get_or_insert_with(|| Instant::now() + STANDBY_LIFETIME);
        }
    }

    pub(super) fn has_expired(&self, opened: Instant) -> bool {
        let mut times = self.0.lock();
        if times.next.take_if(|next| *next <= Instant::now()).is_some() {
            times.passed = Some(Instant::now());
        }
        times.passed.is_some_and(|passed| opened <= passed)
    }
}
