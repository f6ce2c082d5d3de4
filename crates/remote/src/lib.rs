//! Clients for external services: Keystone, OpenID Connect providers, Neutron, policy servers and trace collectors.
//!
//! Responses are limited in size and time. Errors never include request or response bodies, which may contain secrets.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

pub mod keystone;
pub mod neutron;
pub mod oidc;
pub mod otlp;
pub mod policy;
