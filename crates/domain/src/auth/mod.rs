//! Identities, credentials and policy rules.

pub mod access_rule;
pub(crate) mod api_token;
pub(crate) mod creator;
pub mod credentials;
pub mod identity;
pub mod made_key;
pub(crate) mod oidc;
pub mod policy;
pub mod renewal;
pub(crate) mod restrictions;
pub mod roles;
pub mod static_token;
pub(crate) mod token_expiry;
