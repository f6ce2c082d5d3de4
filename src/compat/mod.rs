//! What exists only for programs written against a release: old names, old module paths, functions without a caller,
//! constructors that take a part of the settings, and the handlers of superseded messages. There is one file per area.
//!
//! This module may import any other. No other module uses it, except to re-export from it at the released path:
//! `#[doc(hidden)] pub use crate::compat::area::*;`. Released methods are `impl` blocks here and need no re-export.

pub(crate) mod central;
mod config;
pub(crate) mod deployment;
pub(crate) mod messages;
pub(crate) mod names;
pub(crate) mod paths;
pub(crate) mod policy;
pub(crate) mod services;
pub(crate) mod store;
mod superseded;
pub(crate) mod uncalled;
