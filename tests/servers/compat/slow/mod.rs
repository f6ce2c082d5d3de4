//! Tests that only `scripts/test --full` runs.

mod killed_migration;
mod resolver;
mod rolling_upgrade;
mod sites;
mod writer;
