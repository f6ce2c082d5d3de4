//! Idempotency keys for runs of periodic tasks, so that a retried run takes effect once.
//!
//! Invariants: a key covers the task, the shards and their tokens, the assignment epoch and a run number unique to the
//! lease holder. It is recorded in the same transaction as the run's effect.

use std::fmt;

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::service::periodic::shard_lease::ShardLease;

/// The idempotency key of one task run.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Tick(String);

impl Tick {
    /// Builds the key for run `number` of `task` on the leased shards.
    #[must_use]
    pub fn new(task: &str, leases: &[ShardLease], epoch: u64, number: u64) -> Self {
        let mut shards = Sha256::new();
        for lease in leases {
            for part in [u64::from(lease.first.number()), u64::from(lease.last.number()), lease.token] {
                shards.update(part.to_be_bytes());
            }
        }
        let digest = HEXLOWER.encode(shards.finalize().get(..8).unwrap_or_default());
        Self(format!("tick/{task}/{epoch}/{digest}/{number}"))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Tick {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::periodic::shard::Shard;

    #[test]
    fn runs_differ_by_task_shards_tokens_epoch_and_number() {
        let lease = |token| ShardLease { first: Shard::FIRST, last: Shard::LAST, token };
        let one = Tick::new("a", &[lease(1)], 1, 1);
        assert_eq!(one, Tick::new("a", &[lease(1)], 1, 1));
        for other in [
            Tick::new("b", &[lease(1)], 1, 1),
            Tick::new("a", &[lease(2)], 1, 1),
            Tick::new("a", &[], 1, 1),
            Tick::new("a", &[lease(1)], 2, 1),
            Tick::new("a", &[lease(1)], 1, 2),
        ] {
            assert_ne!(one, other);
        }
    }
}
