//! Messages for zones that are deleted and not yet purged.

use ordain_domain::ids::ZoneId;
use ordain_domain::page::{Page, PageRequest};
use ordain_domain::zone::Zone;
use ordain_domain::zone::deleted::DeletedZone;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "find_deleted_zones" FindDeletedZones => Page<DeletedZone>, repeatable;
    "undelete_zone"      UndeleteZone     => Zone,              once, key = id;
}

/// Lists the caller's deleted zones by name, without those whose deletion is still pending.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindDeletedZones {
    /// A name, in which `*` matches any characters.
    pub name: Option<String>,
    /// Pagination and sort direction.
    pub page: PageRequest<()>,
}

/// Brings back a zone that is deleted or being deleted. Returns it as PENDING.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UndeleteZone {
    /// Zone ID.
    pub id: ZoneId,
}
