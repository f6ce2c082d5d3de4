//! Cache of token validation results.
//!
//! Invariants:
//! - Tokens are stored only as salted hashes.
//! - A valid token is cached for `ttl` but never past its expiry, an invalid one for `negative_ttl`.
//! - `ttl` counts from the start of the validation, so a slow source does not delay a revocation.
//! - Concurrent lookups of the same token share one validation request, unless that began before a revocation in this
//!   process or more than `ttl` ago.
//! - Memory use, requests in flight and waiting time are bounded. Unknown tokens cannot take all permits.
//! - While the source is unavailable, a cached valid token is accepted for `grace`. A failure never validates any other
//!   token.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};
use ordain_domain::auth::credentials::{Revocation, Verified};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::bounded::Bounded;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::transport::Fault;

/// How long a stale entry is served after a failed revalidation before the next attempt.
const REVALIDATION_BACKOFF: Duration = Duration::from_secs(2);
/// How long a request with a stale entry waits for revalidation: normally, and after the previous attempt failed.
const STALE_WAIT: (Duration, Duration) = (Duration::from_millis(500), Duration::from_millis(50));

/// A service that validates tokens.
#[async_trait]
pub(crate) trait TokenSource: fmt::Debug + Send + Sync + 'static {
    /// Returns `None` for an invalid token. Implementations must apply a timeout.
    async fn validate(&self, token: &str, allow_expired: bool)
    -> Result<Option<Verified>, SourceUnavailable>;
}

/// The token source failed, so the token's validity is unknown. If the source is central, this has its fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SourceUnavailable(pub(crate) Option<Fault>);

/// Result of a lookup. `Ok(None)` means the token is invalid.
pub(crate) type Outcome = Result<Option<Arc<Verified>>, SourceUnavailable>;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) ttl: Duration,
    pub(crate) negative_ttl: Duration,
    pub(crate) grace: Duration,
    pub(crate) capacity: usize,
    /// Maximum number of concurrent validation requests.
    pub(crate) max_in_flight: usize,
    /// Timeout for acquiring a permit. The validation itself gets three times as long.
    pub(crate) request_timeout: Duration,
}

/// Salted hash of the token and the `allow_expired` flag.
type Key = [u8; 32];

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct TokenCache(Arc<CacheInner>);

struct CacheInner {
    source: Arc<dyn TokenSource>,
    limits: Limits,
    clock: Clock,
    runtime: Handle,
    salt: [u8; 32],
    permits: Semaphore,
    /// Tokens that are not cached as valid need one of these as well, because anyone can send any number of them.
    unknown_permits: Semaphore,
    state: Mutex<State>,
}

struct State {
    valid: Bounded<Key, ValidEntry>,
    invalid: Bounded<Key, Instant>,
    in_flight: HashMap<Key, Validation>,
    /// Incremented on every revocation. Results of requests started in an earlier epoch are not cached.
    epoch: u64,
}

/// A validation request in flight.
#[derive(Clone)]
struct Validation {
    outcome: Shared<BoxFuture<'static, Outcome>>,
    started: Start,
}

/// The time and the epoch at which a validation began. Its result may be as old as that.
#[derive(Clone, Copy)]
struct Start {
    at: Instant,
    epoch: u64,
}

struct ValidEntry {
    verified: Arc<Verified>,
    fresh_until: Instant,
    validated_at: Timestamp,
    /// The last revalidation failed or timed out.
    source_failed: bool,
}

impl fmt::Debug for CacheInner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CacheInner").field("source", &self.source).finish_non_exhaustive()
    }
}

impl TokenCache {
    /// Creates an empty cache. Validation requests run on `runtime`.
    pub(crate) fn new(source: Arc<dyn TokenSource>, limits: Limits, clock: Clock, runtime: Handle) -> Self {
        let state = State {
            valid: Bounded::new(limits.capacity),
            invalid: Bounded::new(limits.capacity),
            in_flight: HashMap::new(),
            epoch: 0,
        };
        let max = limits.max_in_flight.max(1);
        Self(Arc::new(CacheInner {
            source,
            limits,
            clock,
            runtime,
            salt: rand::random(),
            permits: Semaphore::new(max),
            unknown_permits: Semaphore::new(max - max / 4),
            state: Mutex::new(state),
        }))
    }

    /// Returns the cached result, or validates the token with the source.
    pub(crate) async fn look_up(&self, token: &str, allow_expired: bool) -> Outcome {
        let key = self.0.key(token, allow_expired);
        let outdated = {
            let mut state = self.0.state.lock();
            if let Some(known) = self.0.cached(&mut state, &key, allow_expired) {
                return Ok(known);
            }
            self.0.outdated_validation(&mut state, &key)
        };
        if let Some(outdated) = outdated {
            // Its result may miss a revocation. The next validation begins after this call did.
            outdated.await?;
        }
        let (validation, known) = {
            let mut state = self.0.state.lock();
            if let Some(known) = self.0.cached(&mut state, &key, allow_expired) {
                return Ok(known);
            }
            let pending = state.in_flight.get(&key).map(|pending| pending.outcome.clone());
            let validation = pending
                .unwrap_or_else(|| self.spawn_validation(&mut state, key, token.to_owned(), allow_expired));
            let known = state.valid.get_mut(&key).filter(|entry| self.0.in_grace(entry));
            (validation, known.map(|entry| entry.source_failed))
        };
        let Some(source_failed) = known else { return validation.await };
        let (wait, mut validation) = (if source_failed { STALE_WAIT.1 } else { STALE_WAIT.0 }, validation);
        if let Ok(outcome) = timeout(wait, &mut validation).await {
            return outcome;
        }
        // Serve the stale entry while validation continues, unless the token was revoked or rejected in the meantime.
        let stale = self.0.state.lock().valid.get_mut(&key).map(|entry| {
            entry.source_failed = true;
            Arc::clone(&entry.verified)
        });
        match stale {
            Some(known) => Ok(Some(known)),
            None => validation.await,
        }
    }

    /// Evicts every token that one of the revocations may apply to.
    pub(crate) fn evict_revoked(&self, revocations: &[Revocation]) {
        if revocations.is_empty() {
            return;
        }
        let mut state = self.0.state.lock();
        state.epoch += 1;
        state.valid.retain(|entry| !revocations.iter().any(|one| one.concerns(&entry.verified)));
    }

    /// Treats a token that this process has revoked as invalid, even if a validation of it is in flight.
    pub(crate) fn reject(&self, token: &str) {
        let keys = [false, true].map(|allow_expired| self.0.key(token, allow_expired));
        let mut state = self.0.state.lock();
        state.epoch += 1;
        for key in keys {
            state.valid.remove(&key);
            state.invalid.put(key, Instant::now() + self.0.limits.negative_ttl);
        }
    }

    /// Validates in a separate task, so that a cancelled caller does not cancel the request for the others.
    fn spawn_validation(
        &self,
        state: &mut State,
        key: Key,
        token: String,
        allow_expired: bool,
    ) -> Shared<BoxFuture<'static, Outcome>> {
        let (cache, is_known) = (Arc::clone(&self.0), state.valid.get_mut(&key).is_some());
        let started = Start { at: Instant::now(), epoch: state.epoch };
        let task = self.0.runtime.spawn_boxed(async move {
            let permits = async {
                let share = if is_known { None } else { Some(cache.unknown_permits.acquire().await.ok()?) };
                Some((share, cache.permits.acquire().await.ok()?))
            };
            let answer = match timeout(cache.limits.request_timeout, permits).await {
                // One validation may need several HTTP requests, each with its own timeout.
                Ok(Some(_permits)) => {
                    let pending = cache.source.validate(&token, allow_expired);
                    timeout(cache.limits.request_timeout * 3, pending)
                        .await
                        .unwrap_or(Err(SourceUnavailable(None)))
                }
                _ => Err(SourceUnavailable(None)),
            };
            cache.store(key, answer, allow_expired, started)
        });
        let cache = Arc::clone(&self.0);
        let outcome = task.map(move |ended| {
            ended.unwrap_or_else(|_| {
                cache.state.lock().in_flight.remove(&key);
                Err(SourceUnavailable(None))
            })
        });
        let outcome = outcome.boxed().shared();
        state.in_flight.insert(key, Validation { outcome: outcome.clone(), started });
        outcome
    }
}

impl CacheInner {
    fn key(&self, token: &str, allow_expired: bool) -> Key {
        let hash = Sha256::new().chain_update(self.salt).chain_update([u8::from(allow_expired)]);
        hash.chain_update(token).finalize().into()
    }

    /// Returns the validation in flight if it is too old for a new caller, who has no entry to fall back on either.
    fn outdated_validation(
        &self,
        state: &mut State,
        key: &Key,
    ) -> Option<Shared<BoxFuture<'static, Outcome>>> {
        let Validation { outcome, started } = state.in_flight.get(key)?.clone();
        let is_outdated = started.epoch != state.epoch || started.at.elapsed() > self.limits.ttl;
        let has_fallback = state.valid.get_mut(key).is_some_and(|entry| self.in_grace(entry));
        (is_outdated && !has_fallback).then_some(outcome)
    }

    /// Returns the cached result if it is still fresh.
    fn cached(&self, state: &mut State, key: &Key, allow_expired: bool) -> Option<Option<Arc<Verified>>> {
        let now = Instant::now();
        if let Some(entry) = state.valid.get_mut(key) {
            if !allow_expired && entry.verified.is_over(self.clock.now()) {
                state.valid.remove(key);
                return Some(None);
            }
            return (now < entry.fresh_until).then(|| Some(Arc::clone(&entry.verified)));
        }
        match state.invalid.get_mut(key) {
            Some(until) if now < *until => Some(None),
            _ => None,
        }
    }

    /// Whether a stale entry may still be served: the token is unexpired and the grace period is not over.
    fn in_grace(&self, entry: &ValidEntry) -> bool {
        let wall = self.clock.now();
        !entry.verified.is_over(wall) && wall.since(entry.validated_at) < self.limits.grace
    }

    /// Caches the source's response and returns the outcome. On failure, falls back to a stale entry.
    fn store(
        &self,
        key: Key,
        answer: Result<Option<Verified>, SourceUnavailable>,
        allow_expired: bool,
        started: Start,
    ) -> Outcome {
        let (now, wall) = (Instant::now(), self.clock.now());
        let mut state = self.state.lock();
        state.in_flight.remove(&key);
        match answer {
            Ok(Some(verified)) if allow_expired || !verified.is_over(wall) => {
                let verified = Arc::new(verified);
                if state.epoch == started.epoch {
                    state.invalid.remove(&key);
                    let fresh_until = started.at + self.limits.ttl;
                    let verified = Arc::clone(&verified);
                    state.valid.put(
                        key,
                        ValidEntry { verified, fresh_until, validated_at: wall, source_failed: false },
                    );
                }
                Ok(Some(verified))
            }
            Ok(_) => {
                state.valid.remove(&key);
                state.invalid.put(key, now + self.limits.negative_ttl);
                Ok(None)
            }
            Err(failure) => match state.valid.get_mut(&key) {
                Some(entry) if self.in_grace(entry) => {
                    (entry.fresh_until, entry.source_failed) = (now + REVALIDATION_BACKOFF, true);
                    Ok(Some(Arc::clone(&entry.verified)))
                }
                _ => Err(failure),
            },
        }
    }
}
