//! The message for signed zones.

use ordain_domain::service::periodic::shard_lease::ShardLease;
use serde::{Deserialize, Serialize};

use super::{Recovered, Worker};
use crate::rpcs;

rpcs! { Worker;
    "check_dnssec" CheckDnssec => Recovered, repeatable;
}

/// Takes the DNSSEC steps that are due in these shards: renewals of signatures, and rollovers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckDnssec {
    /// The shards to scan. Their fencing tokens are checked in the transactions that write.
    pub leases: Vec<ShardLease>,
    /// Maximum number of zones to check.
    pub limit: u32,
}
