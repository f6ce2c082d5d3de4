//! Concurrency and retry primitives shared by all layers.

pub mod backoff;
pub mod batcher;
pub mod bounded;
pub mod fair_limit;
pub mod gather;
pub mod host_lookups;
pub mod listen;
pub mod spawn;
pub mod token_buckets;
pub mod uploads;
