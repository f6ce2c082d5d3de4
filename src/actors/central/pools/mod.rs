//! Pools: the API handlers, applying a pool file, and resynchronizing zones afterwards.

pub mod apply;
pub mod catalog;
pub(crate) mod handlers;
mod joining;
pub mod recheck;
pub(crate) mod resume;
#[doc(hidden)]
pub mod summary;
mod survey;

#[doc(hidden)]
pub use self::apply::*;
