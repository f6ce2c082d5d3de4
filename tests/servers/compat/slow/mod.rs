//! Tests that only `scripts/test --full` runs.

mod alias;
mod killed_migration;
mod rolling_upgrade;
mod tokens;
mod writer;
