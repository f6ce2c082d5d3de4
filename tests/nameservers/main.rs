//! Tests that need BIND 9, its tools or other name servers.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod apex;
mod bind_driver;
mod copies;
mod dname;
mod dnssec;
mod drivers;
mod edns;
mod encrypted;
mod following;
mod imports;
mod key_import;
mod lost_versions;
mod master_restart;
mod mdns;
mod mistakes;
mod move_in;
mod ownership;
mod pool_file;
mod powerdns_api;
mod presigned;
mod records;
mod restore;
mod secondary;
mod serve;
mod slow;
#[path = "../support/mod.rs"]
mod support;
mod transfers;
mod update_comparison;
mod updates;
