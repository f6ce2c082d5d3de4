//! Tests that only `scripts/test --full` runs.

mod rolling_upgrade;
mod writer;
