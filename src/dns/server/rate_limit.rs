//! Response rate limiting, which makes the server a poor amplifier for queries with forged source addresses.
//!
//! Answers are equivalent if they have the same name and type, or the same wildcard. Referrals are equivalent within
//! a delegation, denials within a zone, and all errors are equivalent. The table takes 4 MiB.
//!
//! Equivalent responses to one client network share a counter for the current second. The table has a fixed size and no
//! keys, so two streams may share a counter. The hash is keyed and includes the second, so that cannot be provoked and
//! does not last.

use std::hash::{BuildHasher as _, Hash, RandomState};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use ordain_config::RateLimitConfig;

/// 4 MiB.
const COUNTERS: usize = 1 << 19;
/// Seconds between log lines.
const LOG_INTERVAL: u32 = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Send,
    /// Send an empty, truncated response instead.
    Slip,
    Drop,
}

pub(super) struct RateLimiter {
    config: RateLimitConfig,
    /// The second in the upper half, and the count in the lower.
    counters: Box<[AtomicU64]>,
    hasher: RandomState,
    logged_at: AtomicU32,
}

impl RateLimiter {
    /// `None` if limiting is disabled.
    pub(super) fn new(config: &RateLimitConfig) -> Option<Self> {
        (config.responses_per_second > 0).then(|| Self {
            config: config.clone(),
            counters: (0..COUNTERS).map(|_| AtomicU64::new(0)).collect(),
            hasher: RandomState::new(),
            logged_at: AtomicU32::new(0),
        })
    }

    /// Counts a response. Equivalent ones have the same `class`.
    pub(super) fn count(&self, client: IpAddr, class: impl Hash, second: u32) -> Verdict {
        if self.config.exempt.iter().any(|network| network.contains(client)) {
            return Verdict::Send;
        }
        let network = match client.to_canonical() {
            IpAddr::V4(address) => IpAddr::V4((address.to_bits() >> 8 << 8).into()),
            IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 72 << 72).into()),
        };
        let at = self.hasher.hash_one((network, class, second)) % COUNTERS as u64;
        let Some(counter) = self.counters.get(at as usize) else { return Verdict::Send };
        let start = u64::from(second) << 32;
        let next = |old: u64| if old >> 32 == start >> 32 { old + 1 } else { start + 1 };
        let old = counter.update(Ordering::Relaxed, Ordering::Relaxed, next);
        let count = next(old) - start;
        let excess = count.saturating_sub(self.config.responses_per_second.into());
        if excess == 0 {
            return Verdict::Send;
        }
        if second.wrapping_sub(self.logged_at.load(Ordering::Relaxed)) >= LOG_INTERVAL {
            self.logged_at.store(second, Ordering::Relaxed);
            tracing::info!(%network, "limiting the rate of UDP responses");
        }
        if excess.is_multiple_of(self.config.slip.into()) { Verdict::Slip } else { Verdict::Drop }
    }
}

#[cfg(test)]
mod tests {
    use ordain_config::Settings;
    use serde_json::{Value, json};

    use super::Verdict::{Drop, Send, Slip};
    use super::*;

    fn limiter(keys: Value) -> RateLimiter {
        let mut tree = json!({"mdns": {}});
        tree["mdns"]["rate_limit"] = keys;
        RateLimiter::new(&Settings::from_tree(tree).unwrap().mdns.rate_limit).unwrap()
    }

    #[test]
    fn excess_is_dropped_or_slipped_until_the_next_second() {
        for (slip, excess) in [(0, [Drop; 4]), (1, [Slip; 4]), (2, [Drop, Slip, Drop, Slip])] {
            let limiter = limiter(json!({"responses_per_second": 2, "slip": slip}));
            let count = |second| limiter.count([192, 0, 2, 1].into(), (), second);
            assert_eq!(([7; 2].map(count), [7; 4].map(count), count(8)), ([Send; 2], excess, Send));
        }
    }

    #[test]
    fn a_network_shares_one_limit() {
        for (first, second, verdict) in [
            ("192.0.2.1", "::ffff:192.0.2.200", Drop),
            ("192.0.2.1", "192.0.3.1", Send),
            ("2001:db8:0:1::1", "2001:db8:0:ff::2", Drop),
            ("2001:db8:0:1::1", "2001:db8:0:100::1", Send),
            ("198.51.100.1", "198.51.100.1", Send),
        ] {
            let limiter = limiter(json!({"responses_per_second": 1, "exempt": ["198.51.100.0/24"]}));
            let verdicts = [first, second].map(|client| limiter.count(client.parse().unwrap(), (), 7));
            assert_eq!(verdicts, [Send, verdict], "{first} {second}");
        }
    }
}
