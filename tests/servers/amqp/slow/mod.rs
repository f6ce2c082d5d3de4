//! Tests that only `scripts/test --full` runs.

mod kolla;
mod listeners;
mod publishers;
mod queue_types;
