//! The message for ALIAS records.

use serde::{Deserialize, Serialize};

use super::Worker;
use crate::domain::service::shard_lease::ShardLease;
use crate::rpcs;

rpcs! { @visibility pub(crate), Worker;
    "resolve_aliases" ResolveAliases => Option<u32>, repeatable;
}

/// Looks up the targets of up to `limit` aliases that are due in these shards. Slow lookups go on after the reply.
/// Returns the number of due aliases, but 0 if no lookup has ended, or `None` if aliases are switched off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ResolveAliases {
    pub(crate) leases: Vec<ShardLease>,
    pub(crate) limit: u32,
}
