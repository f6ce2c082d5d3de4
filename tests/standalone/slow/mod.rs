//! Tests that only `scripts/test --full` runs.

mod cut_over;
mod keystone;
