//! Zone messages.

use std::collections::BTreeMap;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::page::{Page, PageRequest, ZoneFilter, ZoneSortKey};
use ordain_domain::pool::NsRecord;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::periodic::tick::Tick;
use ordain_domain::tenancy::quota::Quotas;
use ordain_domain::zone::{Zone, ZoneChanges, ZoneKind};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_zone"          CreateZone         => Zone,           once;
    "get_zone"             GetZone            => Zone,           repeatable;
    "find_zones"           FindZones          => Page<Zone>,     repeatable;
    "update_zone"          UpdateZone         => Zone,           once, key = id;
    "delete_zone"          DeleteZone         => Zone,           once, key = id;
    "abandon_zone"         AbandonZone        => (),             once, key = id;
    "move_zone"            MoveZone           => (),             once, key = id;
    "xfr_zone"             XfrZone            => (),             once, key = id;
    "get_zone_nameservers" GetZoneNameservers => Vec<NsRecord>,  repeatable;
    "purge_zones"          PurgeZones         => u64;
    "trim_journals"        TrimJournals       => u64;
    "get_quotas"           GetQuotas          => Quotas,         repeatable;
}

/// Creates a zone in the caller's project. Returns it as PENDING/CREATE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct CreateZone {
    /// Zone name; a syntactically valid domain name.
    pub name: Name,
    /// PRIMARY or SECONDARY.
    pub kind: ZoneKind,
    /// Set for primary zones only.
    pub email: Option<String>,
    /// Default TTL of the zone's records; `central.default_ttl` if absent.
    pub ttl: Option<Ttl>,
    /// Free-form description.
    pub description: Option<String>,
    /// Attributes for the pool scheduler.
    pub attributes: BTreeMap<String, String>,
    /// Set for secondary zones only.
    pub masters: Vec<HostPort>,
}

/// Returns one zone visible to the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetZone {
    /// Zone ID.
    pub id: ZoneId,
}

/// Lists the zones visible to the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct FindZones {
    /// Filter criteria.
    pub filter: ZoneFilter,
    /// Pagination and sort order.
    pub page: PageRequest<ZoneSortKey>,
}

/// Updates a zone. Returns it as PENDING/UPDATE with its old serial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct UpdateZone {
    /// Zone ID.
    pub id: ZoneId,
    /// Fields to update.
    pub changes: ZoneChanges,
}

/// Deletes a zone. Returns it as PENDING/DELETE; deletion completes once the name servers confirm it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct DeleteZone {
    /// Zone ID.
    pub id: ZoneId,
}

/// Deletes a zone immediately without removing it from the name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct AbandonZone {
    /// Zone ID.
    pub id: ZoneId,
}

/// Moves a zone to another pool without removing it from the old pool's servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct MoveZone {
    /// Zone ID.
    pub id: ZoneId,
    /// Destination. If absent, the default pool or else the first other pool that suits the zone.
    pub pool_id: Option<PoolId>,
}

/// Refreshes a secondary zone: queries its masters and transfers it if they have a newer serial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct XfrZone {
    /// Zone ID.
    pub id: ZoneId,
}

/// Returns the NS records of the pool that serves a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct GetZoneNameservers {
    /// Zone ID.
    pub id: ZoneId,
}

/// Purges the rows of deleted zones. Sent by the producer; returns the number of zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct PurgeZones {
    /// Shards to cover. Their fencing tokens are checked in the deleting transaction.
    pub leases: Vec<ShardLease>,
    /// Minimum time since deletion, in seconds.
    pub older_than: u64,
    /// Maximum batch size.
    pub limit: u32,
    /// Idempotency key of this run.
    pub tick: Tick,
}

/// Trims journal entries of published changes and returns the zone count. The producer repeats it until that is 0.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct TrimJournals {
    /// Fencing token of the first shard, checked in the transaction.
    pub token: u64,
    /// Minimum entry age in seconds.
    pub older_than: u64,
    /// Maximum number of zones per transaction.
    pub limit: u32,
    /// Idempotency key of this run.
    pub tick: Tick,
}

/// Returns a project's effective quotas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[doc(hidden)]
pub struct GetQuotas {
    /// Defaults to the caller's project.
    pub project: Option<ProjectId>,
}
