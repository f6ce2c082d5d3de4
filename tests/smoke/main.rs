//! The quick suite's proof that the real binary works: as one process on SQLite, and as a cluster of each layout.
//!
//! These tests cover only the ordinary case. `tests/servers/standalone` and `tests/servers/cluster` have the rest.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod cluster;
mod hosts;
mod one_process;
#[path = "../support/mod.rs"]
mod support;
