//! The messages for ALIAS records.

use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::zone::alias::refresh::Lookup;
use serde::{Deserialize, Serialize};

use super::Worker;
use crate::rpcs;

rpcs! { @visibility pub(crate), Worker;
    "resolve_aliases" ResolveAliases => Option<u32>,         repeatable;
    "look_up_targets" LookUpTargets  => Vec<(Name, Lookup)>, repeatable;
}

/// Looks up the targets of up to `limit` aliases that are due in these shards. Slow lookups go on after the reply.
/// Returns the number of due aliases, but 0 if no lookup has ended, or `None` if aliases are switched off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ResolveAliases {
    pub(crate) leases: Vec<ShardLease>,
    pub(crate) limit: u32,
}

/// Looks up the targets of aliases that are about to be written. Returns the lookups that have ended within `wait`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LookUpTargets {
    pub(crate) resolvers: Vec<HostPort>,
    pub(crate) names: Vec<Name>,
    pub(crate) wait: Duration,
}
