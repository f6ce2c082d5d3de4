//! Guards against a write that comes too late, comes twice, or follows a restore of the database.

pub mod deposits;
pub mod edge;
pub mod fences;
pub mod idempotency;
pub mod identity;
pub mod known_copy;
pub mod recovered_zones;
pub mod recovery;
