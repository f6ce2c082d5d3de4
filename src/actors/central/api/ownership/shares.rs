//! Messages for sharing zones with other projects.

use ordain_domain::ids::{ProjectId, ShareId, ZoneId};
use ordain_domain::page::{Page, PageRequest, PlainSortKey};
use ordain_domain::tenancy::share::Share;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "share_zone"   ShareZone   => Share,       once, key = zone_id;
    "get_share"    GetShare    => Share,       repeatable;
    "find_shares"  FindShares  => Page<Share>, repeatable;
    "unshare_zone" UnshareZone => (),          once, key = zone_id;
}

/// Shares a zone with a project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShareZone {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The project to share with.
    pub target: ProjectId,
}

/// Returns one share visible to the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetShare {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Share ID.
    pub id: ShareId,
}

/// Lists the shares of a zone that are visible to the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindShares {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Target project filter; `*` is a wildcard.
    pub target: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<PlainSortKey>,
}

/// Deletes a share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnshareZone {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Share ID.
    pub id: ShareId,
}
