//! Messages for tokens that are made through the API or by signing in.
//!
//! Invariants: the API generates each secret with `SecretToken::for_api`, and sends only its hash.

use ordain_domain::auth::api_token::{ApiToken, TokenFilter, TokenRule};
use ordain_domain::auth::made_key::MadeKey;
use ordain_domain::auth::static_token::TokenHash;
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "find_tokens"          FindTokens        => Page<ApiToken>,   repeatable;
    "get_token"            GetToken          => ApiToken,         repeatable;
    "delete_token"         DeleteToken       => (),               once;
    "delete_token_keeping_keys" DeleteTokenKeepingKeys => (),     once;
    "find_token_keys"      FindTokenKeys     => Open<TokenKeys>,  repeatable;
    "authenticate_token"   AuthenticateToken => Option<ApiToken>, repeatable;
    "revoke_sign_in_token" RevokeSignInToken => bool,             repeatable;
}

/// A token to create in the caller's project. In a renewal, each `None` stands for the old token's limit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CreateToken {
    /// The hash of the new secret.
    pub hash: TokenHash,
    pub name: String,
    /// `None` stands for the caller's roles without `admin`.
    pub roles: Option<Vec<String>>,
    /// `None` stands for the longest lifetime that the operator allows.
    pub expires_at: Option<Timestamp>,
    /// CIDR blocks, at least one. `None` allows all addresses.
    pub networks: Option<Vec<String>>,
    /// `None` opens the whole project.
    pub rules: Option<Vec<TokenRule>>,
}

/// Lists the tokens of the caller's project.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindTokens {
    pub filter: TokenFilter,
    pub page: PageRequest<NamedSortKey>,
}

/// Returns one token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetToken {
    pub id: StaticTokenId,
}

/// Revokes a token, and deletes the keys that were made with it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeleteToken {
    pub id: StaticTokenId,
}

/// Revokes a token, and leaves its keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeleteTokenKeepingKeys {
    pub id: StaticTokenId,
}

/// Returns the keys that [`DeleteToken`] covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindTokenKeys {
    pub id: StaticTokenId,
}

/// The reply to [`FindTokenKeys`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenKeys {
    pub keys: Vec<MadeKey>,
    /// The number of further keys, which the caller may not see or for which the reply has no room.
    pub unlisted: u64,
}

/// Returns the unexpired token with this hash, and records its use. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AuthenticateToken {
    pub hash: TokenHash,
}

/// A sign-in token to create for a user whom the API has authenticated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IssueSignInToken {
    /// The hash of the new secret.
    pub hash: TokenHash,
    /// The user id for logs and the history, and the creator of the tokens that this one makes.
    pub user: String,
    pub project: ProjectId,
    /// Central adds the implied roles.
    pub roles: Vec<String>,
    pub expires_at: Timestamp,
}

/// Deletes the sign-in token with this hash, and returns whether there was one. It leaves other tokens alone. Only
/// services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RevokeSignInToken {
    pub hash: TokenHash,
}
