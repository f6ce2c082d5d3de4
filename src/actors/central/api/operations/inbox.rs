//! Cleanup of the stored results of idempotent requests.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "forget_outcomes" ForgetOutcomes => u64, repeatable;
}

/// Deletes expired results and sink tombstones, and returns the count. The producer repeats it until that is 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgetOutcomes {
    /// Fencing token of the first shard, checked in the transaction.
    pub token: u64,
    /// Minimum age in seconds.
    pub older_than: u64,
    /// Maximum batch size.
    pub limit: u32,
}
