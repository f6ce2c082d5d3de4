//! Tests that only `scripts/test --full` runs.

mod killed_migration;
mod rolling_upgrade;
mod writer;
