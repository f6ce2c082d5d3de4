//! Tests that only `scripts/test --full` runs.

mod producer_faults;
mod sink;
mod upgrade;
