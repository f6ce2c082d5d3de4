//! Evicts revoked tokens from the cache before their TTL ends.
//!
//! After a failed poll, the next one resumes from the last successful poll. If polling never works, the TTL still
//! applies.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::service::problems::fault_kinds;
use ordain_domain::time::Timestamp;
use ordain_remote::keystone::{Keystone, KeystoneError};
use ordain_runtime::clock::Clock;
use tokio::time::Instant;

use super::cache::TokenCache;
use crate::transport::Fault;

/// Overlap between polls, to cover clock skew with Keystone and delayed events.
const OVERLAP: Duration = Duration::from_secs(60);

/// Number of intervals to wait after the revocation endpoint returns 404.
const NOT_FOUND_BACKOFF: u32 = 6;

/// Polls Keystone for revocation events.
#[derive(Debug)]
pub struct RevocationWatch {
    keystone: Arc<Keystone>,
    cache: TokenCache,
    pub(crate) period: Duration,
    clock: Clock,
    /// The start of the last successful poll.
    since: Timestamp,
    /// The missing endpoint has been logged since then.
    has_logged: bool,
}

impl RevocationWatch {
    pub(super) fn new(keystone: Arc<Keystone>, cache: TokenCache, period: Duration, clock: Clock) -> Self {
        Self { keystone, cache, period, clock, since: clock.now(), has_logged: false }
    }

    /// Polls once, and returns the time until the next poll.
    pub(crate) async fn poll(&mut self) -> Result<Duration, Fault> {
        let (started, now) = (Instant::now(), self.clock.now());
        match self.keystone.revoked_since(self.since.minus(OVERLAP)).await {
            Ok(revocations) => {
                self.cache.evict_revoked(&revocations);
                (self.since, self.has_logged) = (now, false);
            }
            Err(KeystoneError::Unexpected { status: 404, .. }) => {
                if !self.has_logged {
                    tracing::info!(
                        "keystone has no revocation events endpoint; tokens are revalidated after cache_ttl"
                    );
                }
                self.has_logged = true;
                // Keep polling, less often: the 404 may have come from a proxy.
                return Ok(self.period * NOT_FOUND_BACKOFF);
            }
            Err(error) => {
                let message = format!("failed to poll keystone for revocations: {error}");
                return Err(Fault::unavailable(fault_kinds::IDENTITY_UNAVAILABLE, message));
            }
        }
        Ok(self.period.saturating_sub(started.elapsed()))
    }
}
