//! Pools, and how far each zone has reached their name servers.

pub mod claims;
pub mod former_sources;
pub mod lagging;
pub mod nameserver_states;
pub mod pool_work;
pub mod pools;
pub mod survey;
pub mod zone_problems;
