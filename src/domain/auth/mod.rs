//! Identities, credentials and policy rules.

pub mod access_rule;
pub mod credentials;
pub mod identity;
pub mod policy;
pub mod static_token;
