//! `ordain migrate designate` on a small dump in a private MariaDB.

mod content;
mod login;
mod pools;
mod refusals;
mod servers;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use crate::support::client::{Scope as _, Scoped};
use crate::support::mariadb::{DESIGNATE_SCHEMA, MariaDb};
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure_on};

/// The serial of the primary zones in the dump.
const SERIAL: u64 = 1_700_000_000;
const SETTINGS: &str = "worker.xfr.allow_masters = ['127.0.0.1']\n\
                        secrets.keys = [\"one:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\"]\n";

/// A Designate database, and the configuration of an Ordain whose mdns is the name server of Designate's pool.
struct Move {
    source: MariaDb,
    folder: tempfile::TempDir,
    config: PathBuf,
    api: SocketAddr,
    dns: SocketAddr,
}

/// The id of a row in the dump, as the API shows it.
fn id(prefix: &str) -> String {
    format!("{prefix}000000-0000-0000-0000-000000000000")
}

impl Move {
    async fn new() -> Self {
        Self::with(None, &[]).await
    }

    /// `database` defaults to SQLite.
    async fn with(database: Option<&str>, server_options: &[&str]) -> Self {
        let (source, folder) = (MariaDb::start(server_options).await, tempfile::tempdir().unwrap());
        let (api, dns) = (free_port(), free_port());
        let ports = format!("SET @mdns = {}, @closed = {};", dns.port(), free_port().port());
        source.run(&[DESIGNATE_SCHEMA, &ports, include_str!("dump.sql")].join("\n")).await;
        let sqlite = format!("sqlite:{}/ordain.db", folder.path().display());
        let config = configure_on(folder.path(), api, dns, database.unwrap_or(&sqlite), SETTINGS);
        Self { source, folder, config, api, dns }
    }

    fn command(&self, url: &str, options: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.args(["migrate", "designate", "--from", url, "--config"]).arg(&self.config).args(options);
        command
    }

    /// Runs a migration, asserts its exit code, and returns stdout and stderr.
    #[track_caller]
    fn migrate(&self, code: i32, options: &[&str]) -> String {
        self.migrate_from(&self.source.reader_url(), code, options)
    }

    #[track_caller]
    fn migrate_from(&self, url: &str, code: i32, options: &[&str]) -> String {
        let output = self.command(url, options).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        assert!(["hunter2", "aHVudGVyMg", "cr#et"].iter().all(|secret| !text.contains(secret)), "{text}");
        text
    }

    fn serve(&self) -> Server {
        Server::configured(self.folder.path(), self.api, self.dns)
    }

    fn sqlite(&self) -> rusqlite::Connection {
        rusqlite::Connection::open(self.folder.path().join("ordain.db")).unwrap()
    }

    /// The number in the first column of a query on the SQLite target.
    fn number(&self, sql: &str) -> u64 {
        self.sqlite().query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap().try_into().unwrap()
    }
}

/// An administrator of the project alpha.
fn alpha(server: &Server) -> Scoped<SocketAddr> {
    server.api().with_headers(&[("X-Auth-Project-Id", "alpha")])
}

#[track_caller]
fn assert_lines(output: &str, expected: &[&str]) {
    for text in expected {
        assert!(output.contains(text), "missing: {text}\n{output}");
    }
}
