//! Checks, imports, exports and applies zone files.

pub(in crate::cli) mod apply;
pub(in crate::cli) mod check;
pub(super) mod files;
pub(super) mod import;
pub(super) mod local;
pub(in crate::cli) mod seed;
mod shared_warnings;
mod source;
mod together;
