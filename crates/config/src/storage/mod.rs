//! The database, its secrets and its backups.

pub(super) mod backup;
pub(super) mod database;
pub(super) mod secrets;
