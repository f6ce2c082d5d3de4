//! Tokens that are made through the API or by signing in.
//!
//! Invariants: a token cannot be edited. Its secret is shown once; only the hash is stored and sent between services.

use serde::{Deserialize, Serialize};

use super::identity::Identity;
use super::restrictions;
use crate::ids::{ProjectId, StaticTokenId, ZoneId};
use crate::time::Timestamp;
use crate::zone::update::key::Grant;

/// Begins the user of an API token. Its name follows in logs and the history, and its id in policy rules.
pub const USER_PREFIX: &str = "token:";

/// A token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiToken {
    pub id: StaticTokenId,
    /// A sign-in token stands for a person. It has no restrictions, always expires, and is purged afterwards.
    pub is_sign_in: bool,
    pub project_id: ProjectId,
    /// Unique within the project, apart from renewed tokens. That of a sign-in token is its user, and need not be.
    pub name: String,
    /// Includes the implied roles.
    pub roles: Vec<String>,
    /// `None` opens the whole project.
    pub rules: Option<Vec<TokenRule>>,
    /// The CIDR blocks that requests must come from. `None` allows all.
    pub networks: Option<Vec<String>>,
    /// The user id of the caller that made it.
    pub created_by: Option<String>,
    pub created_at: Timestamp,
    pub expires_at: Option<Timestamp>,
    /// Lags by up to a few minutes.
    pub last_used_at: Option<Timestamp>,
}

/// Lets a token read one zone, and change those of its recordsets that the grant covers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRule {
    pub zone_id: ZoneId,
    /// An empty list of types covers nothing, which leaves read access.
    pub grant: Grant,
}

/// Token list filters. Strings must match the whole value; `*` is a wildcard.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenFilter {
    /// Lists sign-in tokens instead of the others.
    pub is_sign_in: bool,
    pub name: Option<String>,
    pub created_by: Option<String>,
}

impl ApiToken {
    /// The identity of a caller that presents this token.
    pub fn identity(&self) -> Identity {
        let (mut user, mut roles) = (self.name.clone(), self.roles.clone());
        if !self.is_sign_in {
            user = format!("{USER_PREFIX}{user}");
            roles.extend(restrictions::entries(self));
        }
        Identity { user: Some(user), project: Some(self.project_id.clone()), roles, ..Identity::default() }
    }
}
