//! Messages for the top-level domains under which zones may be created.

use ordain_domain::ids::TldId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::tenancy::tld::{Tld, TldChanges};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_tld" CreateTld => Tld, once;
    "get_tld" GetTld => Tld, repeatable;
    "find_tlds" FindTlds => Page<Tld>, repeatable;
    "update_tld" UpdateTld => Tld, once, key = id;
    "delete_tld" DeleteTld => (), once, key = id;
}

/// Creates a TLD.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateTld {
    /// Name without a trailing dot.
    pub name: String,
    /// Free-form description.
    pub description: Option<String>,
}

/// Returns one TLD.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTld {
    /// TLD ID.
    pub id: TldId,
}

/// Lists TLDs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindTlds {
    /// Name filter; `*` is a wildcard.
    pub name: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<NamedSortKey>,
}

/// Updates a TLD.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateTld {
    /// TLD ID.
    pub id: TldId,
    /// Fields to update.
    pub changes: TldChanges,
}

/// Deletes a TLD.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteTld {
    /// TLD ID.
    pub id: TldId,
}
