//! Compatibility with release 0.1.0: its stored data opens whole, and its commands, config keys and routes still exist.
//!
//! The expected values are in `tests/fixtures/0.1.0`, recorded from the released binary by `tests/fixtures/generate.py`.
//! `scripts/check-api` covers the Rust API.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod fixture;
mod interface;
mod interrupted;
mod raft_folder;
mod slow;
mod stored_data;
#[path = "../support/mod.rs"]
mod support;
