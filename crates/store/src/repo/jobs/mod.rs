//! Work that waits in the database: imports, exports, refreshes of secondary zones, and notifications.

#[cfg(feature = "testing")]
pub mod due_times;
pub mod imports;
pub mod outbox;
pub mod refreshes;
pub mod tasks;
