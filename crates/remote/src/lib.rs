//! Clients for external services: Keystone, OpenID Connect providers, Neutron, policy servers, trace collectors and
//! the APIs of name servers.
//!
//! Responses are limited in size and time. Errors never include request or response bodies, which may contain secrets.

pub mod http;
pub mod keystone;
pub mod neutron;
pub(crate) mod oidc;
pub(crate) mod otlp;
pub mod policy;
pub(crate) mod proxy;
mod proxy_error;
pub(crate) mod tls;
