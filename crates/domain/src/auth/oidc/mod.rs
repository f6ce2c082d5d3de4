//! The decisions of an OpenID Connect sign-in: who the user is, and which projects and roles follow.

pub mod claims;
pub mod groups;
