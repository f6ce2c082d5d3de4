//! Static API tokens, for deployments without an identity service.
//!
//! Invariants: a token has 256 random bits, so an unsalted hash cannot be brute-forced and lookup timing reveals
//! nothing useful. The token is displayed once, at creation; only its hash is stored and sent between services.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::ids::{ProjectId, StaticTokenId};
use crate::time::Timestamp;

/// Makes leaked tokens easy to recognize.
const PREFIX: &str = "ordain_";
/// The prefix of tokens that are made through the API or by signing in.
const API_PREFIX: &str = "ordain_api_";
/// The characters after either prefix.
const ENCODED_LENGTH: usize = 43;

/// The metadata of a static token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaticToken {
    pub id: StaticTokenId,
    /// The name chosen by the operator.
    pub name: String,
    /// The user id, for logs and policy rules.
    pub user: Option<String>,
    /// The project that the token is scoped to.
    pub project: Option<ProjectId>,
    pub roles: Vec<String>,
    pub created_at: Timestamp,
    /// `None` if the token does not expire.
    pub expires_at: Option<Timestamp>,
}

/// A plaintext token, redacted in `Debug` output.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretToken(String);

impl SecretToken {
    /// Encodes random bytes as a token.
    #[must_use]
    pub fn of(random: [u8; 32]) -> Self {
        Self(format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(random)))
    }

    /// Like [`Self::of`], for a token that is made through the API or by signing in.
    pub fn for_api(random: [u8; 32]) -> Self {
        Self(format!("{API_PREFIX}{}", URL_SAFE_NO_PAD.encode(random)))
    }

    /// A token that a test has chosen for its ephemeral server. `None` if no header could carry it as a static token.
    pub fn chosen(text: &str) -> Option<Self> {
        let is_usable = (1..=256).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic());
        (is_usable && !Self::is_for_api(text)).then(|| Self(text.to_owned()))
    }

    /// Whether `token` has the form of [`Self::for_api`]. A static token can begin alike by chance, but is shorter.
    pub fn is_for_api(token: &str) -> bool {
        token.strip_prefix(API_PREFIX).is_some_and(|rest| rest.len() >= ENCODED_LENGTH)
    }

    /// Returns the plaintext token.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for SecretToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretToken")
    }
}

/// The stored form of a token: its SHA-256 hash in hexadecimal.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TokenHash(String);

impl TokenHash {
    /// Hashes a token presented by a client.
    #[must_use]
    pub fn of(token: &str) -> Self {
        let hash = Sha256::new().chain_update("ordain static token 1\0").chain_update(token).finalize();
        Self(HEXLOWER.encode(&hash))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_redacted_and_hashed() {
        let token = SecretToken::of([7; 32]);
        assert_eq!(token.reveal().len(), PREFIX.len() + 43);
        assert!(!format!("{token:?}").contains(token.reveal()));
        assert_ne!(TokenHash::of(token.reveal()), TokenHash::of(SecretToken::of([8; 32]).reveal()));
        assert_eq!(TokenHash::of("x").as_str().len(), 64);
    }

    #[test]
    fn api_tokens_are_told_from_static_ones() {
        assert!(SecretToken::is_for_api(SecretToken::for_api([7; 32]).reveal()));
        assert!(!SecretToken::is_for_api(&format!("{PREFIX}api_{}", "x".repeat(ENCODED_LENGTH - 4))));
    }
}
