//! TSIG keys (RFC 8945). Secrets are redacted in `Debug` output.

use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::ids::TsigKeyId;
use crate::time::Timestamp;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[expect(missing_docs, reason = "variants are named after their algorithms")]
pub enum TsigAlgorithm {
    HmacMd5,
    HmacSha1,
    HmacSha224,
    HmacSha256,
    HmacSha384,
    HmacSha512,
}

impl TsigAlgorithm {
    pub const ALL: [Self; 6] = [
        Self::HmacMd5,
        Self::HmacSha1,
        Self::HmacSha224,
        Self::HmacSha256,
        Self::HmacSha384,
        Self::HmacSha512,
    ];

    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::HmacMd5 => "hmac-md5",
            Self::HmacSha1 => "hmac-sha1",
            Self::HmacSha224 => "hmac-sha224",
            Self::HmacSha256 => "hmac-sha256",
            Self::HmacSha384 => "hmac-sha384",
            Self::HmacSha512 => "hmac-sha512",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|algorithm| algorithm.as_str() == text)
    }
}

/// The kind of resource that a key applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TsigScope {
    /// All zones of a pool.
    Pool,
    /// One zone.
    Zone,
}

impl TsigScope {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pool => "POOL",
            Self::Zone => "ZONE",
        }
    }

    /// The case-sensitive inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Pool, Self::Zone].into_iter().find(|scope| scope.as_str() == text)
    }
}

/// A key's secret, as supplied by the client.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TsigSecret(String);

impl TsigSecret {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the plaintext secret.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for TsigSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TsigSecret")
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TsigKey {
    pub id: TsigKeyId,
    /// The key name, shared with the peer.
    pub name: String,
    pub algorithm: TsigAlgorithm,
    pub secret: TsigSecret,
    pub scope: TsigScope,
    /// The id of the pool or zone, depending on `scope`.
    pub resource_id: Uuid,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// A partial update. `None` leaves a field unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TsigKeyChanges {
    pub name: Option<String>,
    pub algorithm: Option<TsigAlgorithm>,
    pub secret: Option<TsigSecret>,
    pub scope: Option<TsigScope>,
    pub resource_id: Option<Uuid>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_is_redacted() {
        let changes = TsigKeyChanges { secret: Some(TsigSecret::new("c2VjcmV0")), ..Default::default() };
        assert!(!format!("{changes:?}").contains("c2VjcmV0"), "{changes:?}");
    }

    #[test]
    fn names_are_case_sensitive() {
        assert_eq!(TsigAlgorithm::from_text("hmac-sha256"), Some(TsigAlgorithm::HmacSha256));
        assert_eq!(TsigAlgorithm::from_text("HMAC-SHA256"), None);
        assert_eq!(TsigScope::from_text("POOL"), Some(TsigScope::Pool));
        assert_eq!(TsigScope::from_text("pool"), None);
    }
}
