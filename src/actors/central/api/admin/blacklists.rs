//! Blacklist messages. A blacklist entry is a pattern of forbidden zone names.

use ordain_domain::ids::BlacklistId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::tenancy::blacklist_entry::{Blacklist, BlacklistChanges};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_blacklist" CreateBlacklist => Blacklist, once;
    "get_blacklist" GetBlacklist => Blacklist, repeatable;
    "find_blacklists" FindBlacklists => Page<Blacklist>, repeatable;
    "update_blacklist" UpdateBlacklist => Blacklist, once, key = id;
    "delete_blacklist" DeleteBlacklist => (), once, key = id;
}

/// Creates a blacklist entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateBlacklist {
    /// A valid regular expression.
    pub pattern: String,
    /// Free-form description.
    pub description: Option<String>,
}

/// Returns one blacklist entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetBlacklist {
    /// Blacklist entry ID.
    pub id: BlacklistId,
}

/// Lists blacklist entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindBlacklists {
    /// Pattern filter; `*` is a wildcard.
    pub pattern: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<NamedSortKey>,
}

/// Updates a blacklist entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateBlacklist {
    /// Blacklist entry ID.
    pub id: BlacklistId,
    /// Fields to update.
    pub changes: BlacklistChanges,
}

/// Deletes a blacklist entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteBlacklist {
    /// Blacklist entry ID.
    pub id: BlacklistId,
}
