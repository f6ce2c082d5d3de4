//! The HTTP client and the TLS set-up that Ordain's server and `ordain-client` share.
//!
//! Invariant: this crate depends on no other crate of Ordain, so that a client builds quickly.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

pub mod error_chain;
pub mod http;
pub mod proxy;
mod proxy_error;
pub mod tls;
