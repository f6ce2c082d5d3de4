//! The sessions of a server for tests. As with Keystone, a sign-in gives a token that ends before its credential does.
//!
//! Nothing is stored, so sessions outlast a reset. A token holds its credential, and so grants no more than that.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;

const PREFIX: &str = "ordain_session.";
/// Keystone's default.
const LIFETIME: Duration = Duration::from_secs(3600);

/// Clones share their state.
#[derive(Debug, Clone)]
pub(in crate::http) struct Sessions {
    clock: Clock,
    /// How often a test has ended all sessions.
    epoch: Arc<AtomicU64>,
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
        Self { clock, epoch: Arc::default() }
    }

    pub(super) fn end_all(&self) {
        self.epoch.fetch_add(1, Ordering::SeqCst);
    }

    /// The session that a sign-in with this secret gets. A session's own token does not prolong it.
    pub(in crate::http) fn sign_in(&self, secret: &str) -> Result<Session, Ended> {
        let epoch = self.epoch.load(Ordering::SeqCst);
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
        let is_valid = epoch == self.epoch.load(Ordering::SeqCst) && self.clock.now() < session.expires_at();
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
