//! Tests that need PostgreSQL.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "tests may panic")]

mod central_batching;
mod central_races;
mod dnssec;
mod failover;
mod serve;
mod singletons;
mod store;
#[path = "../support/mod.rs"]
mod support;
