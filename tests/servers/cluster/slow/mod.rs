//! Tests that only `scripts/test --full` runs.

mod alias;
mod example;
mod producer_faults;
mod prometheus;
mod sink;
mod upgrade;
