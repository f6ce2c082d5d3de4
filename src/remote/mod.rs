//! HTTP clients for external services: Keystone, Neutron and policy servers.
//!
//! Responses are limited in size and time. Errors never include request or response bodies, which may contain secrets.

pub mod http;
pub mod keystone;
pub mod neutron;
pub mod policy;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::policy as referee;
