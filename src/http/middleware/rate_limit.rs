//! Per-project token-bucket rate limiting for one API instance.
//!
//! A request over the limit is rejected immediately, with the time until the next token. Memory use is bounded.

use std::time::Duration;

use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::ProjectId;
use ordain_runtime::sync::token_buckets::TokenBuckets;

#[derive(Debug)]
pub(crate) struct RateLimiter(TokenBuckets);

impl RateLimiter {
    /// Returns `None` (no limit) if `per_second` is zero. `burst` is the bucket capacity.
    pub(crate) fn new(per_second: u32, burst: u32) -> Option<Self> {
        TokenBuckets::new(per_second, burst).map(Self)
    }

    /// Takes a token from the caller's bucket. If it is empty, returns the time until the next token.
    pub(crate) fn take(&self, caller: &Identity) -> Result<(), Duration> {
        let project = caller.project.as_ref().map(ProjectId::as_str);
        // The prefix keeps a user without a project apart from a project with the same id.
        let key = match (project, caller.user.as_deref()) {
            (Some(project), _) => format!("p{project}"),
            (None, user) => format!("u{}", user.unwrap_or_default()),
        };
        self.0.reserve(&key, 0).map(drop)
    }

    /// Like [`Self::take`], from a bucket of the user's own, because the token to revoke may be emptying the project's.
    pub(super) fn take_for_revocation(&self, caller: &Identity) -> Result<(), Duration> {
        self.0.reserve(&format!("r{:?}", (&caller.project, &caller.user)), 0).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(project: &str) -> Identity {
        Identity { project: Some(ProjectId::new(project)), ..Identity::default() }
    }

    #[tokio::test(start_paused = true)]
    async fn buckets_are_per_project_and_refill() {
        let limiter = RateLimiter::new(2, 3).unwrap();
        for _ in 0..3 {
            assert_eq!(limiter.take(&of("a")), Ok(()));
        }
        assert_eq!(limiter.take(&of("a")), Err(Duration::from_millis(500)));
        assert_eq!(limiter.take(&of("b")), Ok(()));
        tokio::time::advance(Duration::from_millis(500)).await;
        assert_eq!((limiter.take(&of("a")).is_ok(), limiter.take(&of("a")).is_ok()), (true, false));
        tokio::time::advance(Duration::from_secs(3600)).await;
        let taken = (0..10).filter(|_| limiter.take(&of("a")).is_ok()).count();
        assert_eq!(taken, 3, "refill is capped at the burst size");
        assert!(RateLimiter::new(0, 3).is_none());
    }
}
