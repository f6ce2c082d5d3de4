//! What a process may do, and the facts about its database, clock and peers that decide it.

pub mod beacon;
pub mod clock;
pub mod database;
pub mod edge;
pub mod fitness;
pub mod freshness;
pub mod host_database;
pub mod identity;
pub mod open_apis;
pub mod standing;
