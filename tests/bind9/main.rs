//! Tests that need BIND 9 or its tools.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod driver;
mod encrypted;
mod imports;
mod mdns;
mod records;
mod secondary;
mod serve;
#[path = "../support/mod.rs"]
mod support;
mod transfers;
