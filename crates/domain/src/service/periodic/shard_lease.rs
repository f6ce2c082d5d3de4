//! A lease on a range of shards, valid until a newer fencing token supersedes it.
//!
//! Invariants: a shard's tokens only increase; storage rejects a write whose token is older than one it has seen for
//! that shard.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::service::periodic::shard::Shard;

/// A contiguous range of shards held under one fencing token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardLease {
    pub first: Shard,
    /// The last shard, inclusive.
    pub last: Shard,
    /// The fencing token, claimed in the transaction of every write under this lease.
    pub token: u64,
}

impl ShardLease {
    #[must_use]
    pub const fn range(&self) -> RangeInclusive<Shard> {
        self.first..=self.last
    }

    #[must_use]
    pub fn covers(&self, shard: Shard) -> bool {
        self.range().contains(&shard)
    }
}
