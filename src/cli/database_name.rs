//! Tells the operator which database a command uses.
//!
//! Invariants: a password is masked. Nothing goes to stdout, which scripts parse.

use std::fmt::Display;
use std::io::{self, Write as _};

use ordain_config::{DatabaseUrl, PostgresUrl};
use ordain_store::Store;

/// The URL, with the absolute path of a SQLite file.
pub(super) fn of(url: &DatabaseUrl) -> String {
    match url {
        DatabaseUrl::SqliteFile(path) => {
            format!("sqlite:{}", std::path::absolute(path).as_ref().unwrap_or(path).display())
        }
        DatabaseUrl::SqliteMemory => String::from("sqlite::memory:"),
        DatabaseUrl::Postgres(url) => url.to_string(),
    }
}

/// Prints the configured database.
pub(super) fn print(url: &DatabaseUrl) {
    print_as("database", of(url));
}

/// Prints a PostgreSQL URL from the command line, unless it is invalid: its password could then be anywhere.
pub(super) fn print_argument(role: &str, url: &str) {
    let has_scheme = url.starts_with("postgresql://") || url.starts_with("postgres://");
    if has_scheme && Store::url_problem(url).is_none() {
        print_as(role, PostgresUrl::new(url.to_owned()));
    }
}

/// `name` must contain no secret.
pub(super) fn print_as(role: &str, name: impl Display) {
    drop(writeln!(io::stderr(), "ordain: {role}: {name}"));
}

/// For services, whose stderr is a log.
pub(super) fn log(url: &DatabaseUrl) {
    tracing::info!(database = of(url), "using database");
}
