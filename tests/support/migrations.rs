//! Builds the schema of an earlier version from the migration files.

use refinery_core::{Runner, Target, load_sql_migrations};

/// Migrates a database of `engine`, `sqlite` or `postgres`, up to `version`.
pub(crate) fn up_to(engine: &str, version: u32) -> Runner {
    let files = load_sql_migrations(format!("{}/migrations/{engine}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    Runner::new(&files).set_target(Target::Version(version.cast_signed()))
}
