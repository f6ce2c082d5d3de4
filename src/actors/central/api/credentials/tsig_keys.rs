//! TSIG key messages.

use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigKeyChanges, TsigScope, TsigSecret};
use ordain_domain::ids::TsigKeyId;
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_tsigkey" CreateTsigKey => TsigKey, once;
    "get_tsigkey" GetTsigKey => TsigKey, repeatable;
    "find_tsigkeys" FindTsigKeys => Page<TsigKey>, repeatable;
    "update_tsigkey" UpdateTsigKey => TsigKey, once, key = id;
    "delete_tsigkey" DeleteTsigKey => (), once, key = id;
}

/// Creates a TSIG key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateTsigKey {
    /// Key name.
    pub name: String,
    /// HMAC algorithm.
    pub algorithm: TsigAlgorithm,
    /// Shared secret.
    pub secret: TsigSecret,
    /// Whether the key applies to a pool or a zone.
    pub scope: TsigScope,
    /// ID of that pool or zone.
    pub resource_id: Uuid,
}

/// Returns one TSIG key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTsigKey {
    /// TSIG key ID.
    pub id: TsigKeyId,
}

/// Lists TSIG keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindTsigKeys {
    /// Name filter; `*` is a wildcard.
    pub name: Option<String>,
    /// Algorithm filter; `*` is a wildcard.
    pub algorithm: Option<String>,
    /// Scope filter; `*` is a wildcard.
    pub scope: Option<String>,
    /// Pagination and sort order.
    pub page: PageRequest<NamedSortKey>,
}

/// Updates a TSIG key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateTsigKey {
    /// TSIG key ID.
    pub id: TsigKeyId,
    /// Fields to update.
    pub changes: TsigKeyChanges,
}

/// Deletes a TSIG key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteTsigKey {
    /// TSIG key ID.
    pub id: TsigKeyId,
}
