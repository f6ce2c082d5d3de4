//! The services, each plain state whose messages a generic host delivers.
//!
//! Invariants: an actor knows the others by their `api` only.

pub mod api;
pub mod central;
#[doc(hidden)]
pub mod heartbeat;
#[doc(hidden)]
pub mod lifecycle;
pub mod mdns;
pub mod producer;
#[doc(hidden)]
pub mod reconcile;
pub mod worker;
