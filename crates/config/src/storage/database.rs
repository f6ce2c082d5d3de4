//! `[database]`: database URL, connection pool sizes and timeouts.
//!
//! Invariants: a password in the URL never appears in errors, `config show` or `Debug` output.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use serde_json::Value;

use crate::parse::section::section;
use crate::parse::setting::{Setting, expected};

/// The location of the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DatabaseUrl {
    /// `sqlite:PATH`: an SQLite file, created if missing.
    SqliteFile(PathBuf),
    /// `sqlite::memory:`: an in-memory SQLite database, lost when the process exits.
    SqliteMemory,
    /// `postgresql://USER:PASSWORD@HOST/DATABASE`: a PostgreSQL database, shared by the processes of a deployment.
    Postgres(PostgresUrl),
}

/// A PostgreSQL URL whose password is redacted when printed.
#[derive(Clone, PartialEq, Eq)]
pub struct PostgresUrl(String);

impl PostgresUrl {
    /// Wraps a URL that starts with `postgresql://`.
    #[must_use]
    pub const fn new(url: String) -> Self {
        Self(url)
    }

    /// The full URL, including the password.
    #[must_use]
    pub fn secret(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, mut rest) = self.0.split_once("://").unwrap_or(("postgresql", &self.0));
        write!(f, "{scheme}://")?;
        // A password may contain any character unescaped, so everything before the last `@` may be a part of it.
        if let Some((userinfo, location)) = rest.rsplit_once('@') {
            let user = userinfo.split([':', '?', '/']).next().unwrap_or_default();
            f.write_str(user)?;
            // An `@` in a parameter: a password may stand on either side of it.
            if userinfo.split_once('?').is_some_and(|(_, parameters)| parameters.contains('=')) {
                return f.write_str(":***");
            }
            rest = location;
            if user != userinfo {
                f.write_str(":***")?;
            }
            f.write_str("@")?;
        }
        let (location, query) =
            rest.split_once('?').map_or((rest, None), |(location, query)| (location, Some(query)));
        f.write_str(location)?;
        for (at, parameter) in query.iter().flat_map(|query| query.split('&')).enumerate() {
            f.write_str(if at == 0 { "?" } else { "&" })?;
            let is_password = percent_decode_str(parameter).decode_utf8_lossy().starts_with("password=");
            f.write_str(if is_password { "password=***" } else { parameter })?;
        }
        Ok(())
    }
}

impl fmt::Debug for PostgresUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PostgresUrl({self})")
    }
}

impl Setting for DatabaseUrl {
    /// The error omits the URL, which may contain a password.
    fn read(value: &Value) -> Result<Self, String> {
        let form = "a database such as \"sqlite:/var/lib/ordain/ordain.db\" or \"postgresql://ordain@db.example.org/ordain\"";
        let Some(url) = value.as_str() else { return Err(expected(form, value)) };
        match url.split_once(':') {
            Some(("sqlite", ":memory:")) => Ok(Self::SqliteMemory),
            Some(("sqlite", path)) => match path.strip_prefix("//").unwrap_or(path) {
                "" => Err(String::from("the path after \"sqlite:\" is missing")),
                path => Ok(Self::SqliteFile(PathBuf::from(path))),
            },
            Some(("postgresql" | "postgres", location))
                if location.len() > 2 && location.starts_with("//") =>
            {
                Ok(Self::Postgres(PostgresUrl::new(url.to_owned())))
            }
            _ => Err(format!("expected {form}")),
        }
    }

    fn print(&self) -> String {
        match self {
            Self::SqliteFile(path) => format!("sqlite:{}", path.display()).print(),
            Self::SqliteMemory => String::from("sqlite::memory:").print(),
            Self::Postgres(url) => url.to_string().print(),
        }
    }
}

section! {
    /// `[database]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct DatabaseConfig {
        /// Database URL. One of sqlite:PATH, sqlite::memory: or
        /// postgresql://USER:PASSWORD@HOST:PORT/DATABASE. PostgreSQL URLs accept libpq parameters such as
        /// ?sslmode=verify-full&sslrootcert=FILE.
        pub url: DatabaseUrl = get(DatabaseUrl::SqliteFile(PathBuf::from("/var/lib/ordain/ordain.db")));
        /// Apply schema migrations at startup. If false, a service waits until `ordain db migrate` has been
        /// run.
        pub migrate: bool = get(true);
        /// SQLite only: number of read connections, in addition to the single write connection.
        pub readers: usize = within(16, 1..=64);
        /// PostgreSQL only: maximum connections per process.
        pub pool_size: usize = within(20, 1..=1000);
        /// Timeout for acquiring a connection for a transaction.
        pub acquire_timeout: Duration = get(Duration::from_secs(10));
        /// PostgreSQL only: timeout for opening a connection. Must not be zero.
        pub connect_timeout: Duration = nonzero(Duration::from_secs(5));
        /// PostgreSQL only: time after which the server cancels a statement. Must not be zero.
        pub statement_timeout: Duration = nonzero(Duration::from_secs(30));
        /// PostgreSQL only: how long a statement may wait for a lock. Must not be zero.
        pub lock_timeout: Duration = nonzero(Duration::from_secs(10));
        /// PostgreSQL only: time after which the server aborts an idle transaction. This releases the locks
        /// of an unreachable process. Must not be zero.
        pub idle_in_transaction_timeout: Duration = nonzero(Duration::from_secs(10));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn password_is_redacted() {
        for (url, shown) in [
            ("postgresql://u:s3cret@h:5432/db", "postgresql://u:***@h:5432/db"),
            ("postgres://u:s3@cret@h/db?sslmode=disable", "postgres://u:***@h/db?sslmode=disable"),
            ("postgresql://u@h/db?password=s3cret&user=x", "postgresql://u@h/db?password=***&user=x"),
            ("postgresql://h/db", "postgresql://h/db"),
            ("postgresql://u:s3?cret@h/db?a=b", "postgresql://u:***@h/db?a=b"),
            ("postgresql://u:s3/cret@h/db", "postgresql://u:***@h/db"),
            ("postgresql://h/db?password=s3@cret", "postgresql://h:***"),
            ("postgresql://h/db?user=a@b&password=s3cret", "postgresql://h:***"),
            ("postgresql://h/db?pass%77ord=s3cret", "postgresql://h/db?password=***"),
            ("postgresql://u@h/db?password=s3cret&options=a@b", "postgresql://u@h:***"),
            ("postgresql://u:s@3/cret@h/db", "postgresql://u:***@h/db"),
            ("postgresql://u:s@3?cret@h/db", "postgresql://u:***@h/db"),
            ("postgresql://u:x@h/db?password=s3@cret", "postgresql://u:***"),
            ("postgresql://u@site:s3cret@h/db", "postgresql://u@site:***@h/db"),
        ] {
            let read = DatabaseUrl::read(&json!(url)).unwrap();
            assert_eq!(read.print(), format!("\"{shown}\""));
            assert!(!format!("{read:?}").contains("cret"));
            assert!(matches!(read, DatabaseUrl::Postgres(parsed) if parsed.secret() == url));
        }
    }

    #[test]
    fn error_omits_invalid_url() {
        for url in ["mysql://u:s3cret@h/db", "postgresql:u:s3cret@h", "postgresql://", "sqlite:"] {
            let error = DatabaseUrl::read(&json!(url)).unwrap_err();
            assert!(!error.contains("s3cret"), "{error}");
        }
    }
}
