//! The sessions of a server for tests. As with Keystone, a sign-in gives a token that ends before its credential does.
//!
//! Nothing is stored, so sessions outlast a reset. A token holds its credential, and so grants no more than that.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use parking_lot::Mutex;

const PREFIX: &str = "ordain_session.";
/// Keystone's default.
const LIFETIME: Duration = Duration::from_secs(3600);

/// Clones share their state.
#[derive(Debug, Clone)]
pub(in crate::http) struct Sessions {
    clock: Clock,
    epochs: Arc<Mutex<Epochs>>,
}

/// An epoch lasts until a test ends all sessions.
#[derive(Debug, Default)]
struct Epochs {
    current: u64,
    /// The sessions of earlier epochs have ended.
    first_valid: u64,
    /// A client has begun or used a session since the last reset.
    has_seen_session: bool,
}

pub(in crate::http) struct Session {
    pub(in crate::http) credential: String,
    pub(in crate::http) issued_at: Timestamp,
    epoch: u64,
}

/// The session has expired, or a test has ended it.
#[derive(Debug)]
pub(in crate::http) struct Ended;

impl Sessions {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, epochs: Arc::default() }
    }

    /// Fails if this test has shown none, because the test would then pass without the 401 that it is about.
    pub(super) fn end_all(&self) -> Result<(), &'static str> {
        let mut epochs = self.epochs.lock();
        if !epochs.has_seen_session {
            return Err(
                "no client has signed in at /identity or used its session since the last reset, so there is no session to end",
            );
        }
        epochs.current += 1;
        epochs.first_valid = epochs.current;
        Ok(())
    }

    /// Takes back every [`Self::end_all`].
    pub(super) fn reset(&self) {
        let mut epochs = self.epochs.lock();
        *epochs = Epochs { current: epochs.current, ..Epochs::default() };
    }

    /// The session that a sign-in with this secret gets. A session's own token does not prolong it.
    pub(in crate::http) fn sign_in(&self, secret: &str) -> Result<Session, Ended> {
        let epoch = {
            let mut epochs = self.epochs.lock();
            epochs.has_seen_session = true;
            epochs.current
        };
        let new = || Ok(Session { credential: secret.to_owned(), issued_at: self.clock.now(), epoch });
        self.resume(secret).unwrap_or_else(new)
    }

    /// `None` if the token is not that of a session.
    pub(super) fn resume(&self, token: &str) -> Option<Result<Session, Ended>> {
        let mut parts = token.trim().strip_prefix(PREFIX)?.split('.');
        let epoch = parts.next()?.parse().ok()?;
        let issued_at = Timestamp::from_micros(parts.next()?.parse().ok()?);
        let credential = String::from_utf8(URL_SAFE_NO_PAD.decode(parts.next()?).ok()?).ok()?;
        let session = Session { credential, issued_at, epoch };
        // A reset takes back a skip of time, and so ends the sessions that began after it.
        let is_in_time = (issued_at..session.expires_at()).contains(&self.clock.now());
        let mut epochs = self.epochs.lock();
        let is_valid = is_in_time && epoch >= epochs.first_valid;
        epochs.has_seen_session |= is_valid;
        Some(if is_valid { Ok(session) } else { Err(Ended) })
    }
}

impl Session {
    pub(in crate::http) fn expires_at(&self) -> Timestamp {
        self.issued_at.plus(LIFETIME)
    }

    pub(in crate::http) fn token(&self) -> String {
        format!(
            "{PREFIX}{}.{}.{}",
            self.epoch,
            self.issued_at.micros(),
            URL_SAFE_NO_PAD.encode(&self.credential)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_end_only_if_one_was_seen_since_the_reset() {
        let sessions = Sessions::new(Clock::system());
        let token = sessions.sign_in("secret").unwrap().token();
        sessions.reset();
        assert!(sessions.end_all().is_err());
        assert!(sessions.resume(&token).unwrap().is_ok());
        assert!(sessions.end_all().is_ok());
    }
}
