//! The services. Each is a plain struct to which a generic host delivers messages.
//!
//! Invariants: a service depends on another only through its `api` module.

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
pub mod sink;
pub mod worker;
