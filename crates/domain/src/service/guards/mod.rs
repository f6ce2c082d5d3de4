//! What a process may do, and the facts about its database, clock and peers that decide it.

pub(crate) mod beacon;
pub(crate) mod clock;
pub(crate) mod database;
pub(crate) mod fitness;
pub(crate) mod freshness;
pub(crate) mod host_database;
pub(crate) mod identity;
pub(crate) mod open_apis;
pub(crate) mod standing;
