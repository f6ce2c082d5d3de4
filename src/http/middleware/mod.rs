//! Processing that applies to every request or connection.

pub(crate) mod connections;
pub(crate) mod cors;
pub(crate) mod forwarded;
pub(crate) mod intercept;
pub(super) mod kind;
mod observe;
mod path_pattern;
mod peer_user;
pub(crate) mod pipeline;
pub(crate) mod rate_limit;
mod sending;
pub(super) mod shares;
pub(crate) mod slashes;
pub(super) mod slot;
pub(crate) mod traffic;
