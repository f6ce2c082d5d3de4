//! Tests that run only in `scripts/test --full`.

mod four_servers;
mod large_catalog;
