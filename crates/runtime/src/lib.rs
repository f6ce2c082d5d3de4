//! What every service needs at run time: the clock, health, concurrency limits, logs, metrics and traces.
#![allow(rustdoc::private_intra_doc_links, reason = "this crate is internal, so its readers have the source")]

pub mod clock;
pub mod health;
pub mod sync;
pub mod system;
pub mod telemetry;
