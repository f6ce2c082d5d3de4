//! Messages for the admin usage reports.

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ProjectId;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "count"        Count       => u64,                    repeatable;
    "find_tenants" FindTenants => Vec<(ProjectId, u64)>,  repeatable;
    "get_tenant"   GetTenant   => Vec<Name>,              repeatable;
}

/// The resource to count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counted {
    /// Zones.
    Zones,
    /// Records in all counted zones.
    Records,
    /// Projects that have zones.
    Tenants,
    /// Zones with unpublished changes.
    ZonesDelayedNotify,
}

/// Counts a resource in the caller's project, or in all projects if requested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// The resource to count.
    pub what: Counted,
}

/// Lists the projects that have zones, with their zone counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindTenants;

/// Lists the names of a project's zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTenant {
    /// Project ID.
    pub project: ProjectId,
}
