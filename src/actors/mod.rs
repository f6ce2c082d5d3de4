//! The services. Each is a plain struct, to which the actix actor `transport::Host` delivers messages. The handler of a
//! message `M` is its service's `impl Handle<M>`; `docs/internals/tour.md` follows one request through them.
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
mod tables;
pub mod worker;

/// Visits every message type of every service.
#[doc(hidden)]
pub fn describe_messages<V: crate::transport::Visit>(visit: &mut V) {
    api::api::describe_all(visit);
    central::api::describe_all(visit);
    mdns::api::describe_all(visit);
    producer::api::describe_all(visit);
    sink::api::describe_all(visit);
    worker::api::describe_all(visit);
}
