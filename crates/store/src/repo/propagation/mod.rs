//! Pools, and how far each zone has reached their name servers.

pub mod claims;
pub(crate) mod former_sources;
pub(crate) mod lagging;
pub mod nameserver_states;
pub mod pool_work;
pub mod pools;
pub(crate) mod survey;
pub(crate) mod zone_problems;
