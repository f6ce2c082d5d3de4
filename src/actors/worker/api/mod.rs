//! The worker's RPC messages.
//!
//! Invariant: any message may be lost, duplicated or delayed. A message only names what to check; the work to do is in
//! the database.

pub(crate) mod aliases;
pub(crate) mod audit;
pub mod dnssec;
pub(crate) mod lists;
pub(crate) mod parent;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::periodic::tick::Tick;
use serde::{Deserialize, Serialize};

use crate::actors::tables::tables;
use crate::rpcs;
use crate::transport::Service;

/// Marker type for addressing the worker service.
#[derive(Debug, Clone, Copy)]
pub struct Worker;

impl Service for Worker {
    const NAME: &'static str = "worker";
}

tables!(self, aliases, audit, dnssec, lists, parent);

rpcs! { Worker;
    "publish_zone"   PublishZone   => (),        repeatable, key = zone;
    "recover_shards" RecoverShards => Recovered, repeatable;
    "refresh_zone"   RefreshZone   => (),        repeatable, key = zone;
    "refresh_shards" RefreshShards => Recovered, repeatable;
}

/// Propagates a created, changed or deleted zone to its name servers. Returns once the work has been started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishZone {
    /// Id of the zone.
    pub zone: ZoneId,
}

/// Resumes propagation of the lagging zones in these shards that were not attempted recently.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoverShards {
    /// The shards to scan. Their fencing tokens are checked in the transaction that claims the zones.
    pub leases: Vec<ShardLease>,
    /// Maximum number of zones to claim.
    pub limit: u32,
    /// Deduplicates the request: each tick is executed once.
    pub tick: Tick,
}

/// Checks the masters of a secondary zone for a newer serial. Returns once the refresh has been started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshZone {
    /// Id of the zone.
    pub zone: ZoneId,
    /// The master that sent the NOTIFY, which is queried first.
    pub from: Option<HostPort>,
}

/// Refreshes the secondary zones in these shards that are due.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefreshShards {
    /// The shards to scan. Their fencing tokens are checked in the transaction that claims the zones.
    pub leases: Vec<ShardLease>,
    /// Maximum number of zones to claim.
    pub limit: u32,
    /// Deduplicates the request: each tick is executed once.
    pub tick: Tick,
}

/// Result of a shard scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovered {
    /// Number of zones claimed.
    pub zones: u32,
}
