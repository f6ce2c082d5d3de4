//! Clients for external services: Keystone, OpenID Connect providers, Neutron, policy servers, trace collectors and
//! the APIs of name servers.
//!
//! Responses are limited in size and time. Errors never include request or response bodies, which may contain secrets.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

pub mod http;
pub mod keystone;
pub mod neutron;
pub mod oidc;
pub mod otlp;
pub mod policy;
pub mod proxy;
mod proxy_error;
pub mod tls;
