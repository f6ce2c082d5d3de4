//! Tests that start servers or the `ordain` binary. The header of each module says what it needs.
//!
//! They are one program, so that `tests/support` is compiled and the library is linked once for all of them.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails loudly")]

mod amqp;
mod cluster;
mod compat;
mod nameservers;
mod postgres;
mod standalone;
#[path = "../suites"]
#[allow(dead_code, reason = "each program uses only a part of the suites")]
mod suites {
    pub(crate) mod drivers;
    pub(crate) mod store;
    pub(crate) mod transport;
}
#[path = "../support/mod.rs"]
mod support;
