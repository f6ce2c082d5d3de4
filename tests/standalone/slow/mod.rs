//! Tests that only `scripts/test --full` runs.

mod cut_over;
mod full_disk;
mod keystone;
