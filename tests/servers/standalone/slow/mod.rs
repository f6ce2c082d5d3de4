//! Tests that only `scripts/test --full` runs.

mod addresses;
mod as_root;
mod cut_over;
mod designate_target;
mod full_disk;
mod keystone;
mod latency;
mod memory;
