//! Transfers of zone ownership between projects. Transfer keys are redacted in `Debug` output.

use std::fmt;

use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq as _;

use crate::dns::name::Name;
use crate::ids::{ProjectId, TransferAcceptId, TransferRequestId, ZoneId};
use crate::time::Timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TransferStatus {
    /// Waiting to be accepted.
    Active,
    /// Accepted.
    Complete,
}

impl TransferStatus {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Active => "ACTIVE",
            Self::Complete => "COMPLETE",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Active, Self::Complete].into_iter().find(|status| status.as_str() == text)
    }
}

/// The secret required to accept a transfer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferKey(String);

impl TransferKey {
    /// The length of generated keys.
    pub const LENGTH: usize = 8;
    /// The characters of generated keys.
    pub const ALPHABET: [u8; 36] = *b"ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";

    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the plaintext key.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Compares with `text`, in constant time for inputs of equal length.
    #[must_use]
    pub fn is(&self, text: &str) -> bool {
        self.0.as_bytes().ct_eq(text.as_bytes()).into()
    }
}

impl fmt::Debug for TransferKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TransferKey")
    }
}

/// An offer to transfer a zone to another project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferRequest {
    pub id: TransferRequestId,
    pub zone_id: ZoneId,
    pub zone_name: Name,
    /// The offering project.
    pub project_id: Option<ProjectId>,
    /// The only project that may accept, or `None` for any project.
    pub target_project_id: Option<ProjectId>,
    pub key: TransferKey,
    pub description: Option<String>,
    pub status: TransferStatus,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// An accepted transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransferAccept {
    pub id: TransferAcceptId,
    pub request_id: TransferRequestId,
    pub zone_id: ZoneId,
    /// The accepting project.
    pub project_id: ProjectId,
    pub status: TransferStatus,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_compared_exactly_and_redacted() {
        let key = TransferKey::new("AB12CD34");
        assert!(key.is("AB12CD34"));
        for other in ["ab12cd34", "AB12CD3", "AB12CD345", ""] {
            assert!(!key.is(other), "{other}");
        }
        assert!(!format!("{key:?}").contains("AB12"));
    }
}
