//! API tokens. Designate lacks them.

use std::fmt;

use jiff::Timestamp;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::fields::{nullable, nullable_time, time};
use super::{path, strings};
use crate::{Client, List, Method, Request, Result};

const TOKENS: &str = "/v2/tokens";

/// A token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Token {
    /// Its id.
    pub id: String,
    /// The name that its creator has chosen.
    pub name: String,
    /// The project that it acts for.
    pub project_id: String,
    /// Its roles, such as `member` and `reader`.
    pub roles: Vec<String>,
    /// `None` if it covers all zones of its project.
    #[serde(deserialize_with = "nullable")]
    pub rules: Option<Vec<TokenRule>>,
    /// The networks that it works from, or `None` for all.
    #[serde(deserialize_with = "nullable")]
    pub networks: Option<Vec<String>>,
    /// When it was created.
    #[serde(deserialize_with = "time")]
    pub created_at: Timestamp,
    /// `None` if it does not expire.
    #[serde(deserialize_with = "nullable_time")]
    pub expires_at: Option<Timestamp>,
    /// When it should be replaced, or `None` if it needs no renewal.
    #[serde(default, deserialize_with = "nullable_time")]
    pub renew_at: Option<Timestamp>,
    /// `None` if it has never been used.
    #[serde(deserialize_with = "nullable_time")]
    pub last_used_at: Option<Timestamp>,
}

/// What a token may change in one zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[must_use]
pub struct TokenRule {
    /// The zone.
    pub zone_id: String,
    /// `None` allows all names.
    #[serde(deserialize_with = "nullable")]
    pub names: Option<Vec<String>>,
    /// `None` allows all types, and an empty list only reads.
    #[serde(deserialize_with = "nullable")]
    pub types: Option<Vec<String>>,
}

impl TokenRule {
    /// Allows all recordsets of a zone.
    pub fn zone(zone_id: impl Into<String>) -> Self {
        Self { zone_id: zone_id.into(), names: None, types: None }
    }

    /// Allows only these absolute names or patterns.
    pub fn names(self, names: impl IntoIterator<Item: Into<String>>) -> Self {
        Self { names: Some(strings(names)), ..self }
    }

    /// Allows only these types.
    pub fn types(self, types: impl IntoIterator<Item: Into<String>>) -> Self {
        Self { types: Some(strings(types)), ..self }
    }
}

/// A token to create.
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct NewToken {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    roles: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rules: Option<Vec<TokenRule>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    networks: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_at: Option<Timestamp>,
}

impl NewToken {
    /// A token for the caller's project, with the server's default roles and lifetime.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), roles: None, rules: None, networks: None, expires_at: None }
    }

    /// Sets the roles, which the caller must have itself.
    pub fn roles(self, roles: impl IntoIterator<Item: Into<String>>) -> Self {
        Self { roles: Some(strings(roles)), ..self }
    }

    /// Limits the token to this rule, and to those of further calls.
    pub fn rule(mut self, rule: TokenRule) -> Self {
        self.rules.get_or_insert_default().push(rule);
        self
    }

    /// Limits the token to clients in these networks, such as `192.0.2.0/24`.
    pub fn networks(self, networks: impl IntoIterator<Item: Into<String>>) -> Self {
        Self { networks: Some(strings(networks)), ..self }
    }

    /// Sets the expiry.
    pub fn expires_at(self, time: Timestamp) -> Self {
        Self { expires_at: Some(time), ..self }
    }
}

/// A new token with its secret, which the API shows only once. `Debug` leaves the secret out.
#[derive(Clone, Deserialize)]
#[non_exhaustive]
pub struct IssuedToken {
    /// What [`Client::new`] takes.
    #[serde(rename = "token")]
    pub secret: String,
    /// Probable mistakes in the token's limits.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The token as it is listed.
    #[serde(flatten)]
    pub token: Token,
}

impl fmt::Debug for IssuedToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IssuedToken").field("token", &self.token).finish_non_exhaustive()
    }
}

impl Client {
    /// Lists the project's tokens that were made through the API.
    pub fn tokens(&self) -> List<Token> {
        self.list(TOKENS, "tokens").largest_pages()
    }

    /// Reads a token.
    pub async fn token(&self, token_id: &str) -> Result<Token> {
        self.call(&Request::get(path(TOKENS, token_id))).await
    }

    /// Creates a token.
    pub async fn create_token(&self, token: &NewToken) -> Result<IssuedToken> {
        self.call(&Request::new(Method::POST, TOKENS).json(token)?).await
    }

    /// Revokes a token, and deletes the TSIG keys that it has made.
    pub async fn revoke_token(&self, token_id: &str) -> Result<()> {
        self.call::<IgnoredAny>(&Request::new(Method::DELETE, path(TOKENS, token_id))).await.map(drop)
    }
}
