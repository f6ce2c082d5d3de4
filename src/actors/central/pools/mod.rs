//! Pools: the API handlers, applying a pool file, and resynchronizing zones afterwards.

pub(crate) mod apply;
pub(crate) mod catalog;
pub(crate) mod handlers;
mod joining;
pub(crate) mod recheck;
pub(crate) mod resume;
#[doc(hidden)]
pub(crate) mod summary;
mod survey;

#[doc(hidden)]
pub(crate) use self::apply::*;
