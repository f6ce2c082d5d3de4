//! Zones and recordsets as the PowerDNS API shows and changes them.

pub mod content;
pub mod patch;

use serde::{Deserialize, Serialize};

/// Zone fields without effect, which clients compare with their configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EchoedFields {
    /// A primary zone's kind is Master instead of Native.
    pub is_master: bool,
    pub account: String,
    pub catalog: String,
    pub soa_edit_api: String,
}

/// A partial update. `None` leaves a field unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EchoedChanges {
    pub is_master: Option<bool>,
    pub account: Option<String>,
    pub catalog: Option<String>,
    pub soa_edit_api: Option<String>,
}

impl EchoedChanges {
    pub fn applied_to(self, old: EchoedFields) -> EchoedFields {
        EchoedFields {
            is_master: self.is_master.unwrap_or(old.is_master),
            account: self.account.unwrap_or(old.account),
            catalog: self.catalog.unwrap_or(old.catalog),
            soa_edit_api: self.soa_edit_api.unwrap_or(old.soa_edit_api),
        }
    }
}
