//! Domain types and rules: names, record data, zones, serials and policy.
//!
//! Invariants: no clock, no I/O and no randomness except for new ids, keys and signatures; no imports from higher layers.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

pub mod auth;
pub mod dns;
pub mod dnssec;
pub mod ids;
mod json_schema;
pub mod page;
pub mod pool;
pub mod rng;
pub mod service;
pub mod sink;
pub mod suggestion;
pub mod tenancy;
pub mod time;
pub mod url;
pub mod violation;
pub mod zone;
