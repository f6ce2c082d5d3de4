//! Lookup of static API tokens issued by operators.

use ordain_domain::auth::static_token::{StaticToken, TokenHash};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "find_static_token" FindStaticToken => Option<StaticToken>, repeatable;
}

/// Looks up a static token by hash. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindStaticToken {
    /// Hash of the token.
    pub hash: TokenHash,
}
