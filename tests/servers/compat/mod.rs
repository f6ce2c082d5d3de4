//! Compatibility with the releases: their stored data opens whole, and their commands, keys and routes still exist.
//!
//! The expected values are in `tests/fixtures`, recorded from each released binary by `tests/fixtures/generate.py`.
//! `scripts/check-api` covers the signatures of the Rust API, and [`constructors`] the behaviour of its wrappers.

mod fixture;
mod former_defaults;
mod interface;
mod interrupted;
mod raft_folder;
mod slow;
mod stored_data;
mod upgraded;
mod wrapping_backend;
