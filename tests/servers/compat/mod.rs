//! The stored data of every release opens whole, and the previous release's commands, keys and routes still exist.
//!
//! The expected values are in `tests/fixtures`, recorded from each released binary by `tests/fixtures/generate.py`.
//! `scripts/check-released` covers the Rust names.

mod fixture;
mod former_defaults;
mod interface;
mod interrupted;
mod raft_folder;
mod slow;
mod stored_data;
mod upgraded;
mod wrapping_backend;
