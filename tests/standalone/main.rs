//! Tests of the `ordain` binary as a single process on SQLite. Only `slow::keystone` needs a server.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod command_line;
mod designate_conf;
mod dev;
mod floating_ips;
mod policy_servers;
mod slow;
#[path = "../support/mod.rs"]
mod support;
mod tokens;
