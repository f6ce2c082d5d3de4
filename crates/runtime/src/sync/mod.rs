//! Concurrency and retry primitives shared by all layers.

pub(crate) mod backoff;
pub(crate) mod batcher;
pub(crate) mod bounded;
pub(crate) mod fair_limit;
pub(crate) mod gather;
pub(crate) mod host_lookups;
pub(crate) mod listen;
pub(crate) mod spawn;
pub(crate) mod token_buckets;
pub(crate) mod uploads;
