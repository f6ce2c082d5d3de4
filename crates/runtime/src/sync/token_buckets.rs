//! Token buckets by key, for rate limits. Memory use is bounded.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::bounded::Bounded;

/// Maximum number of buckets. An evicted key starts again with a full bucket.
const MAX_BUCKETS: usize = 10_000;

#[derive(Debug)]
pub struct TokenBuckets {
    per_second: f64,
    burst: f64,
    buckets: Mutex<Bounded<String, Bucket>>,
}

#[derive(Debug, Clone, Copy)]
struct Bucket {
    /// Negative while future tokens are reserved.
    tokens: f64,
    at: Instant,
}

impl TokenBuckets {
    /// Returns `None` (no limit) if `per_second` is zero. `burst` is the bucket capacity.
    pub fn new(per_second: u32, burst: u32) -> Option<Self> {
        let (per_second, burst) = (f64::from(per_second), f64::from(burst.max(1)));
        (per_second > 0.0).then(|| Self { per_second, burst, buckets: Mutex::new(Bounded::new(MAX_BUCKETS)) })
    }

    /// Takes a token, or reserves one of the next `ahead`, and returns the time until it is due. If those are all
    /// reserved, the error is the time until the next token that is not.
    pub fn reserve(&self, key: &str, ahead: u32) -> Result<Duration, Duration> {
        let now = Instant::now();
        let mut buckets = self.buckets.lock();
        let Some(bucket) = buckets.get_mut(key) else {
            buckets.put(key.to_owned(), Bucket { tokens: self.burst - 1.0, at: now });
            return Ok(Duration::ZERO);
        };
        let filled = bucket.tokens + (now - bucket.at).as_secs_f64() * self.per_second;
        *bucket = Bucket { tokens: filled.min(self.burst), at: now };
        let lacking = (1.0 - bucket.tokens).max(0.0);
        let wait = Duration::from_secs_f64(lacking / self.per_second);
        if lacking > f64::from(ahead) {
            return Err(wait);
        }
        bucket.tokens -= 1.0;
        Ok(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn reserved_tokens_are_due_in_turn() {
        let (buckets, ms) = (TokenBuckets::new(2, 1).unwrap(), Duration::from_millis);
        let taken = [(); 4].map(|()| buckets.reserve("a", 2));
        assert_eq!(taken, [Ok(ms(0)), Ok(ms(500)), Ok(ms(1000)), Err(ms(1500))]);
        tokio::time::advance(ms(500)).await;
        assert_eq!(buckets.reserve("a", 2), Ok(ms(1000)), "a rejection takes no token");
    }
}
