//! Messages for the parts of a pool that the HTTP API exposes.

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ProjectId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::pool::Pool;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_pool" CreatePool => Pool,       once;
    "get_pool"    GetPool    => Pool,       repeatable;
    "find_pools"  FindPools  => Page<Pool>, repeatable;
    "update_pool" UpdatePool => Pool,       once, key = id;
    "delete_pool" DeletePool => (),         once, key = id;
    "resume_pools" ResumePools => bool,     repeatable;
}

/// Pool fields that clients can set. An absent field is unchanged on update and empty on create.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolChanges {
    /// Owning project. Defaults to the caller's on create.
    pub project: Option<ProjectId>,
    /// Pool name.
    pub name: Option<String>,
    /// `Some(None)` clears the description.
    pub description: Option<Option<String>>,
    /// Attributes for the pool scheduler.
    pub attributes: Option<BTreeMap<String, String>>,
    /// NS records for the pool's zones, as host name and priority.
    pub ns_records: Option<Vec<(Name, u16)>>,
}

/// Creates a pool without servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePool {
    /// Pool name.
    pub name: String,
    /// The remaining fields.
    pub given: PoolChanges,
}

/// Returns one pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetPool {
    /// Pool ID.
    pub id: PoolId,
}

/// Lists pools.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindPools {
    /// Name filter; `*` is a wildcard.
    pub name: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<NamedSortKey>,
}

/// Updates a pool. Changed NS records are applied to all its zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdatePool {
    /// Pool ID.
    pub id: PoolId,
    /// Fields to update.
    pub changes: PoolChanges,
}

/// Resumes an interrupted update of a pool's NS records in its zones. Returns true if work was found; more may remain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumePools {
    /// Fencing token of the first shard, checked in every transaction.
    pub token: u64,
    /// Maximum number of transactions in this call.
    pub batches: u32,
}

/// Deletes a pool, which must have no zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletePool {
    /// Pool ID.
    pub id: PoolId,
}
