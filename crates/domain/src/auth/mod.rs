//! Identities, credentials and policy rules.

pub mod access_rule;
pub mod api_token;
pub mod creator;
pub mod credentials;
pub mod identity;
pub mod made_key;
pub mod oidc;
pub mod policy;
pub mod renewal;
pub mod restrictions;
pub mod roles;
pub mod static_token;
pub mod token_expiry;
