//! Evicts revoked tokens from the cache before their TTL ends.
//!
//! After a failed poll, the next one resumes from the last successful poll. If polling never works, the TTL still
//! applies.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use super::cache::TokenCache;
use crate::clock::Clock;
use crate::remote::keystone::{Keystone, KeystoneError};

/// Overlap between polls, to cover clock skew with Keystone and delayed events.
const OVERLAP: Duration = Duration::from_secs(60);

/// Number of intervals to wait after the revocation endpoint returns 404.
const NOT_FOUND_BACKOFF: u32 = 6;

/// Polls Keystone for revocation events.
#[derive(Debug)]
pub struct RevocationWatch {
    keystone: Arc<Keystone>,
    cache: TokenCache,
    period: Duration,
    clock: Clock,
}

impl RevocationWatch {
    pub(super) const fn new(
        keystone: Arc<Keystone>,
        cache: TokenCache,
        period: Duration,
        clock: Clock,
    ) -> Self {
        Self { keystone, cache, period, clock }
    }

    /// Runs until `stop` is cancelled.
    pub async fn run(self, stop: CancellationToken) {
        let mut ticker = interval(self.period);
        ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut since = self.clock.now();
        let mut logged = false;
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = ticker.tick() => {}
            }
            let now = self.clock.now();
            let poll = self.keystone.revoked_since(since.minus(OVERLAP));
            let answer = tokio::select! {
                () = stop.cancelled() => return,
                answer = poll => answer,
            };
            match answer {
                Ok(revocations) => {
                    self.cache.evict_revoked(&revocations);
                    (since, logged) = (now, false);
                }
                Err(KeystoneError::Unexpected { status: 404, .. }) => {
                    if !logged {
                        tracing::info!(
                            "keystone has no revocation events endpoint; tokens are revalidated after cache_ttl"
                        );
                    }
                    logged = true;
                    // Keep polling, less often: the 404 may have come from a proxy.
                    ticker.reset_after(self.period * NOT_FOUND_BACKOFF);
                }
                Err(error) if !logged => {
                    tracing::warn!(%error, "failed to poll keystone for revocations");
                    logged = true;
                }
                Err(_) => {}
            }
        }
    }
}
