//! An interrupted schema migration or `db copy` can be run again, whichever release was interrupted.

use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{Command, Output};

use ordain_store::Store;
use rusqlite::Connection;
use rusqlite::config::DbConfig;

use crate::compat::fixture::{self, V0_1, ordain, output};
use crate::support::migrations;
use crate::support::part::{Part, program};
use crate::support::ports::free_port;

/// The schema version of the fixture.
pub(crate) const FIXTURE_VERSION: u32 = 11;
/// The last schema version whose release committed a migration before its history row.
pub(crate) const LAST_NON_ATOMIC_VERSION: u32 = 17;
const SIGXFSZ: i32 = 25;

/// A SQLite database in a temporary folder.
pub(crate) struct Database(tempfile::TempDir);

/// [`fixture::FORMER_DEFAULTS`] as variables.
const FORMER_DEFAULTS: [(&str, &str); 2] =
    [("ORDAIN__WORKER__XFR__ALLOW_MASTERS", "127.0.0.1"), ("ORDAIN__MDNS__POOLS", "*")];

impl Database {
    /// The fixture, migrated to `version`.
    pub(crate) fn released(version: u32) -> Self {
        Self(V0_1.unpack("sqlite.tar.gz")).migrated_to(version)
    }

    fn empty(version: u32) -> Self {
        Self(tempfile::tempdir().unwrap()).migrated_to(version)
    }

    fn migrated_to(self, version: u32) -> Self {
        let runner = migrations::up_to("sqlite", version);
        runner.run(&mut self.open()).unwrap();
        self
    }

    /// Removes the last history row, which gives the state of a kill between an earlier release's two commits.
    fn half_migrated(self) -> Self {
        let last = "(SELECT MAX(version) FROM refinery_schema_history)";
        self.execute(&format!("DELETE FROM refinery_schema_history WHERE version = {last}"));
        self
    }

    pub(crate) fn copy(&self) -> Self {
        let copy = Self(tempfile::tempdir().unwrap());
        output(Command::new("cp").arg("-r").arg(self.0.path().join(".")).arg(copy.0.path()));
        copy
    }

    fn file(&self) -> PathBuf {
        self.0.path().join("ordain.db")
    }

    fn url(&self) -> String {
        format!("sqlite:{}", self.file().display())
    }

    /// Opens a connection that leaves the WAL as it is.
    fn open(&self) -> Connection {
        let connection = Connection::open(self.file()).unwrap();
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true).unwrap();
        connection
    }

    fn execute(&self, sql: &str) {
        self.open().execute_batch(sql).unwrap();
    }

    fn value<T: rusqlite::types::FromSql>(&self, sql: &str) -> T {
        self.open().query_row(sql, [], |row| row.get(0)).unwrap()
    }

    fn version(&self) -> u32 {
        self.value("SELECT COALESCE(MAX(version), 0) FROM refinery_schema_history")
    }

    fn schema(&self) -> String {
        self.value("SELECT group_concat(sql, ';' ORDER BY name) FROM sqlite_master")
    }

    /// The schema, and numbers that show whether rows were lost or a migration filled a table twice.
    pub(crate) fn summary(&self) -> (u32, String, String) {
        let numbers = "SELECT concat_ws(' ', (SELECT count(*) FROM zones), (SELECT count(*) FROM recordsets), \
                       (SELECT total(n) FROM list_counts), (SELECT count(*) FROM record_keys))";
        assert_eq!(self.value::<String>("PRAGMA integrity_check"), "ok");
        (self.version(), self.value(numbers), self.schema())
    }

    /// Makes the WAL longer than the backup that precedes a migration, so that a limit on files hits the migration.
    fn pad_wal(&self) {
        self.execute(
            "PRAGMA wal_checkpoint(TRUNCATE); PRAGMA wal_autocheckpoint = 0; \
             CREATE TABLE padding AS SELECT zeroblob(1500000); DROP TABLE padding",
        );
    }

    fn wal_size(&self) -> u64 {
        self.0.path().join("ordain.db-wal").metadata().unwrap().len()
    }

    /// `ordain db` with these arguments.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = ordain(&["db"]);
        command.args(arguments).env("ORDAIN__DATABASE__URL", self.url()).envs(FORMER_DEFAULTS);
        command
    }

    pub(crate) fn migrate(&self) {
        output(&mut self.command(&["migrate"]));
    }

    /// Runs `db migrate` with files limited to `size` bytes. A write beyond that raises SIGXFSZ, whose `action` is
    /// `default` (the process is killed) or `ignore` (the write fails).
    fn migrate_within(&self, size: u64, action: &str) -> Output {
        let mut command = Command::new("env");
        command.args([&format!("--{action}-signal=XFSZ"), "prlimit", "--core=0", &format!("--fsize={size}")]);
        command.args([&program(), "db", "migrate"]).env_remove("ORDAIN_CONFIG");
        command.env("ORDAIN__DATABASE__URL", self.url()).envs(FORMER_DEFAULTS).output().unwrap()
    }

    /// Starts the services that need no name server, and waits until they are healthy.
    pub(crate) fn start(&self) {
        let (folder, api, url) = (self.0.path(), free_port(), self.url());
        let settings = format!(
            "api.listen = [\"{api}\"]\ndatabase.url = \"{url}\"\ncoordinator.state_path = \"{}/coordinator\"\n{}{}",
            folder.display(),
            fixture::FORMER_DEFAULTS,
            V0_1.text("ordain.toml")
        );
        Part::start(folder, "ordain", "api,central", &settings).until_ready();
    }

    /// A copy after an undisturbed migration, and the size to which that grew the WAL.
    pub(crate) fn migrated_copy(&self) -> (Self, u64) {
        let copy = self.copy();
        // While another connection is open, the command does not delete the WAL.
        let reader = copy.open();
        reader.query_row("SELECT count(*) FROM zones", [], |_| Ok(())).unwrap();
        copy.migrate();
        let size = copy.wal_size();
        (copy, size)
    }

    /// Kills the migration of a copy at each of `kills` positions, from its first byte in the WAL to its last. Each copy
    /// must be unchanged, and then start.
    pub(crate) fn assert_survives_kills(&self, kills: u64) {
        self.pad_wal();
        let (migrated, end) = self.migrated_copy();
        let (first, last, expected) = (self.wal_size() + 1, end - 1, migrated.summary());
        for kill in 0..kills {
            let (database, size) = (self.copy(), first + (last - first) * kill / (kills - 1));
            let killed = database.migrate_within(size, "default");
            assert_eq!(killed.status.signal(), Some(SIGXFSZ), "{killed:?}");
            assert_eq!(database.wal_size(), size, "the kill is inside the migration");
            let left = database.copy();
            assert_eq!((left.version(), left.schema()), (self.version(), self.schema()), "at byte {size}");
            if kill % 2 == 0 {
                database.migrate();
            }
            database.start();
            assert_eq!(database.summary(), expected, "at byte {size}");
        }
    }
}

fn error_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn killed_migration_changes_nothing_and_can_be_repeated() {
    for version in [FIXTURE_VERSION, Store::latest_version() - 1] {
        Database::released(version).assert_survives_kills(3);
    }
}

#[test]
fn migration_whose_last_write_fails_can_be_repeated() {
    let database = Database::released(FIXTURE_VERSION);
    let (migrated, end) = database.migrated_copy();
    let failed = database.migrate_within(end - 1, "ignore");
    assert!(String::from_utf8_lossy(&failed.stderr).contains("disk I/O error"), "{failed:?}");
    assert_eq!(database.version(), FIXTURE_VERSION);
    database.migrate();
    assert_eq!(database.summary(), migrated.summary());
}

#[test]
fn db_migrate_completes_every_half_applied_migration() {
    let expected = Database::empty(Store::latest_version()).summary();
    for version in 1..=LAST_NON_ATOMIC_VERSION {
        let database = Database::empty(version).half_migrated();
        database.migrate();
        assert_eq!(database.summary(), expected, "V{version}");
    }
}

#[test]
fn start_up_completes_a_half_applied_migration_and_keeps_the_data() {
    let expected = Database::released(Store::latest_version()).summary();
    for version in FIXTURE_VERSION..=LAST_NON_ATOMIC_VERSION {
        let database = Database::released(version).half_migrated();
        database.execute("CREATE INDEX operators_own ON zones (email); ANALYZE");
        database.start();
        database
            .execute("DROP INDEX operators_own; DROP TABLE sqlite_stat1; DROP TABLE IF EXISTS sqlite_stat4");
        assert_eq!(database.summary(), expected, "V{version}");
    }
}

#[test]
fn damaged_schema_is_refused_and_left_unchanged() {
    for (version, damage, error) in [
        (1, "DROP TABLE fences", "belongs to another application"),
        (10, "CREATE INDEX zones_lagging ON zones (id)", "already exists"),
        (12, "DELETE FROM refinery_schema_history WHERE version = 11", "already exists"),
        (12, "DELETE FROM refinery_schema_history WHERE version = 5", "V5__work_left"),
        (12, "UPDATE refinery_schema_history SET checksum = '1' WHERE version = 5", "V5__work_left"),
        (16, "DROP TABLE record_keys", "migration failed"),
        (16, "DROP INDEX outbox_priority", "migration failed"),
        (16, "ALTER TABLE pools DROP COLUMN project_id", "migration failed"),
    ] {
        let database = Database::empty(version).half_migrated();
        database.execute(damage);
        let before = (database.version(), database.schema());
        let found = error_of(&mut database.command(&["migrate"]));
        assert!(found.contains(error), "{damage}: {found}");
        assert_eq!((database.version(), database.schema()), before, "{damage}");
    }
}

mod postgres {
    use std::process::Stdio;

    use tokio_postgres::Client;

    use super::*;
    use crate::support::postgres::Postgres;
    use crate::support::wait::eventually;

    async fn connect(url: &str) -> Client {
        let (client, connection) = tokio_postgres::connect(url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        client
    }

    async fn number(client: &Client, sql: &str) -> i64 {
        client.query_one(sql, &[]).await.unwrap().get(0)
    }

    /// A source, and the URL of an empty target with the schema of `version`.
    async fn databases(version: u32) -> (Database, String) {
        let (source, url) =
            (Database::released(Store::latest_version()), Postgres::shared().database().await);
        source.execute("DELETE FROM service_statuses");
        let runner = migrations::up_to("postgres", version);
        runner.run_async(&mut connect(&url).await).await.unwrap();
        (source, url)
    }

    async fn assert_copies(source: &Database, url: &str) {
        output(&mut source.command(&["copy", "--to", url]));
        let count = "SELECT count(*) FROM recordsets";
        assert_eq!(number(&connect(url).await, count).await, source.value::<i64>(count));
    }

    #[tokio::test]
    async fn copy_completes_the_schema_that_an_earlier_release_began() {
        for version in [1, 12, Store::latest_version() - 1] {
            let (source, url) = databases(version).await;
            assert_copies(&source, &url).await;
        }
    }

    #[tokio::test]
    async fn copy_does_not_migrate_a_database_that_was_used() {
        let (source, url) =
            (Database::released(Store::latest_version()), Postgres::shared().database().await);
        source.execute("DELETE FROM service_statuses");
        connect(&url).await.batch_execute(&V0_1.text("postgres.sql")).await.unwrap();
        let error = error_of(&mut source.command(&["copy", "--to", &url]));
        assert!(error.contains("it is not empty"), "{error}");
        let version = number(&connect(&url).await, "SELECT count(*) FROM refinery_schema_history").await;
        assert_eq!(version, i64::from(FIXTURE_VERSION));
    }

    #[tokio::test]
    async fn killed_copy_can_be_repeated() {
        // The copy waits for an open transaction: in the middle of the schema, or after it has copied the zones.
        let in_schema = "CREATE TABLE tombstones ()";
        let in_rows = "LOCK TABLE record_keys IN SHARE MODE";
        for (version, lock) in [(0, in_schema), (Store::latest_version(), in_rows)] {
            let (source, url) = databases(version).await;
            let (blocker, observer) = (connect(&url).await, connect(&url).await);
            blocker.batch_execute(&format!("BEGIN; {lock}")).await.unwrap();
            let mut copy = source.command(&["copy", "--to", &url]).stdout(Stdio::null()).spawn().unwrap();
            let waiting = "SELECT count(*) FROM pg_stat_activity \
                           WHERE datname = current_database() AND wait_event_type = 'Lock'";
            let is_waiting = async || number(&observer, waiting).await > 0;
            eventually(async || is_waiting().await.then_some(()).ok_or_else(|| lock.to_owned())).await;
            copy.kill().unwrap();
            copy.wait().unwrap();
            blocker.batch_execute("ROLLBACK").await.unwrap();
            let recorded = number(&observer, "SELECT count(*) FROM refinery_schema_history").await;
            assert_eq!(recorded, i64::from(version));
            assert_copies(&source, &url).await;
        }
    }
}
