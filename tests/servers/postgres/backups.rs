//! `ordain db backup`, `db drill` and `db restore` on PostgreSQL, with a role that only owns its database.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::Instant;

use super::hosts::accidents::name_of;
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::dnssec::output;
use crate::support::part::program;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::{LIMIT, until, until_async, until_some};

/// Everything in the schema that a restore creates again, without the ids that change then.
const SCHEMA: &str = "SELECT string_agg(line, E'\\n' ORDER BY line) FROM (\
    SELECT indexdef AS line FROM pg_indexes WHERE schemaname = 'public' \
    UNION ALL SELECT conname || pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace \
    UNION ALL SELECT pg_get_triggerdef(oid) || tgenabled::text FROM pg_trigger WHERE NOT tgisinternal \
    UNION ALL SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'public'::regnamespace \
    UNION ALL SELECT concat(relname, relkind, reloptions, relowner) FROM pg_class \
    WHERE relnamespace = 'public'::regnamespace \
    UNION ALL SELECT nspname FROM pg_namespace WHERE nspname NOT LIKE 'pg%') lines";

pub(super) struct Site {
    pub(super) server: Server,
    folder: TempDir,
    url: String,
    /// The API's path of example.org.
    zone: String,
}

impl Site {
    pub(super) async fn start() -> Self {
        let postgres = Postgres::shared();
        let name = format!("t{}", uuid::Uuid::new_v4().simple());
        let admin = postgres.client("postgres").await;
        admin.batch_execute(&format!("CREATE ROLE {name} LOGIN")).await.unwrap();
        admin.batch_execute(&format!("CREATE DATABASE {name} OWNER {name}")).await.unwrap();
        let url = postgres.url(&name).replace("ordain@", &format!("{name}@"));
        let folder = tempfile::tempdir().unwrap();
        let server = Server::on_database(folder.path(), &url);
        let zone = create_zone(&server, "example.org.");
        let site = Self { server, folder, url, zone };
        site.add("www");
        site
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(&self.folder).env("ORDAIN_CONFIG", "ordain.toml");
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    pub(super) fn run(&self, arguments: &str) -> Result<String, String> {
        let output = self.command(arguments).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn try_to_add(&self, label: &str) -> bool {
        let set = json!({"name": format!("{label}.example.org."), "type": "A", "records": ["192.0.2.1"]});
        self.server.post(&format!("{}/recordsets", self.zone), set).status == 202
    }

    /// Adds an address, and waits until it is served.
    pub(super) fn add(&self, label: &str) {
        until("the API to take a change", || {
            self.try_to_add(label) || self.names().contains(&label.to_owned())
        });
        self.server.until_status(&self.zone, "ACTIVE");
    }

    /// The first labels of the names with an address, as the API has them.
    pub(super) fn names(&self) -> Vec<String> {
        let path = format!("{}/recordsets?type=A&limit=1000", self.zone);
        let list = self.server.until(&path, |status, _| status == 200);
        let label = |set: &Value| set["name"].as_str().unwrap().split('.').next().unwrap().to_owned();
        list["recordsets"].as_array().unwrap().iter().map(label).collect()
    }

    pub(super) async fn is_served(&self, label: &str) -> bool {
        answer(&self.server.dns(), &format!("{label}.example.org."), RecordType::A, false).await.is_ok()
    }

    async fn database(&self) -> tokio_postgres::Client {
        Postgres::shared().client(name_of(&self.url)).await
    }

    pub(super) async fn schema(&self) -> String {
        self.database().await.query_one(SCHEMA, &[]).await.unwrap().get(0)
    }

    /// Runs a command while a client adds names. Returns its output, and the names that the API has accepted.
    fn run_under_writes(&self, arguments: &str, prefix: &str) -> (String, Vec<String>) {
        let has_ended = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let command = scope.spawn(|| {
                let outcome = self.run(arguments);
                has_ended.store(true, Ordering::SeqCst);
                outcome
            });
            let begun = Instant::now();
            let labels = (0..200).map(|number| format!("{prefix}{number}"));
            let labels = labels.take_while(|_| !has_ended.load(Ordering::SeqCst) && begun.elapsed() < LIMIT);
            let accepted = labels.filter(|label| self.try_to_add(label)).collect();
            (command.join().unwrap().unwrap(), accepted)
        })
    }
}

/// The file that a restore has named as the old database.
pub(super) fn old_database(printed: &str) -> &str {
    printed.lines().find_map(|line| line.strip_prefix("the old database is saved as ")).unwrap()
}

#[tokio::test]
async fn backup_under_writes_restores_to_the_same_answers_and_can_be_undone() {
    let site = Site::start().await;
    site.server.put(&format!("{}/dnssec", site.zone), json!({"enabled": true})).is(200);
    site.database().await.batch_execute("GRANT SELECT ON zones TO pg_monitor").await.unwrap();
    let schema = site.schema().await;
    let copy_of_an_instance = "INSERT INTO service_statuses SELECT (jsonb_populate_record(s, jsonb_build_object(\
        'id', gen_random_uuid(), 'hostname', 'removed'))).* FROM service_statuses s LIMIT 1";
    assert_eq!(site.database().await.execute(copy_of_an_instance, &[]).await.unwrap(), 1);
    let (_, early) = site.run_under_writes("db backup backup.db", "early");
    let remove = "DELETE FROM service_statuses WHERE hostname = 'removed'";
    assert_eq!(site.database().await.execute(remove, &[]).await.unwrap(), 1);
    site.add("late");
    assert!(site.run("status").unwrap_or_else(|text| text).contains("backup.db on "));

    let drill = site.run("db drill backup.db").unwrap();
    assert!(drill.contains("1 zone with") && drill.contains("the backup is usable"), "{drill}");
    let dry_run = site.run("db restore backup.db --dry-run").unwrap();
    assert!(dry_run.contains("will lose the changes since the backup (1): example.org."), "{dry_run}");
    assert!(site.names().contains(&String::from("late")));
    assert_eq!(site.schema().await, schema);

    // A transaction that stays open must not keep the restore from its locks.
    let (idle, connection) = tokio_postgres::connect(&site.url, tokio_postgres::NoTls).await.unwrap();
    tokio::spawn(connection);
    idle.batch_execute("BEGIN; DELETE FROM tlds").await.unwrap();
    let (printed, during) = site.run_under_writes("db restore backup.db", "during");
    assert!(printed.contains("the hosts go back to it"), "{printed}");
    assert_eq!(site.database().await.execute(remove, &[]).await.unwrap(), 0, "the removed host is back");
    until_async("the backup's answers", async || {
        assert!(site.is_served("www").await, "DNS has stopped");
        !site.is_served("late").await
    })
    .await;
    site.add("after");
    let restored = site.names();
    // The client wrote in order, so one snapshot has the first names and none after them.
    let kept = early.iter().take_while(|label| restored.contains(label)).count();
    assert!(early[kept..].iter().all(|label| !restored.contains(label)), "{restored:?}");
    for label in early.iter().map(String::as_str).chain(["www", "late", "after"]) {
        assert_eq!(site.is_served(label).await, restored.iter().any(|name| name == label), "{label}");
    }
    assert_eq!(site.schema().await, schema);
    let granted = "SELECT has_table_privilege('pg_monitor', 'zones', 'SELECT')";
    assert!(site.database().await.query_one(granted, &[]).await.unwrap().get::<_, bool>(0));

    site.run(&format!("db restore {}", old_database(&printed))).unwrap();
    until_async("the answers from before the restore", async || site.is_served("late").await).await;
    let undone = site.names();
    for label in early.iter().chain(&during) {
        assert!(undone.contains(label) || restored.contains(label), "{label} was accepted, and is lost");
    }
    assert!(site.run("db recover").unwrap().contains("nothing is left to decide"));
}

#[tokio::test]
async fn restore_that_fails_changes_nothing() {
    let site = Site::start().await;
    site.run("db backup backup.db").unwrap();
    site.add("late");
    let schema = site.schema().await;
    for (file, damage) in [
        ("flipped.db", "UPDATE postgres_chunks SET data = substr(data, 1, length(data) - 4) || x'00000000'"),
        ("partial.db", "DELETE FROM postgres_chunks WHERE number = 9"),
        ("newer.db", "UPDATE postgres_dump SET schema_version = 9999"),
        ("foreign.db", "UPDATE postgres_dump SET database_id = 'staging'"),
    ] {
        std::fs::copy(site.path("backup.db"), site.path(file)).unwrap();
        rusqlite::Connection::open(site.path(file)).unwrap().execute_batch(damage).unwrap();
    }
    let whole = std::fs::read(site.path("backup.db")).unwrap();
    std::fs::write(site.path("short.db"), &whole[..whole.len() - 100]).unwrap();
    output(
        "pg_dump",
        &format!("--format=custom --dbname={} --file={}", site.url, site.path("own.dump").display()),
    );

    for (source, cause, is_unusable) in [
        ("flipped.db", "it is damaged in the table", true),
        ("partial.db", "it is damaged in the table", true),
        ("short.db", "cannot use the backup", true),
        ("newer.db", "newer than the supported version", true),
        ("own.dump", "with `pg_restore`", true),
        ("foreign.db", "another deployment", false),
        (&site.url, "the database itself", false),
    ] {
        let text = site.run(&format!("db restore {source}")).unwrap_err();
        assert!(text.contains(cause), "{source}: {text}");
        assert!(
            !is_unusable || site.run(&format!("db drill {source}")).unwrap_err().contains(cause),
            "{source}"
        );
    }
    assert_eq!(site.schema().await, schema);

    // This fails in the last step.
    site.database().await.batch_execute("CREATE VIEW own_report AS SELECT name FROM zones").await.unwrap();
    let schema = site.schema().await;
    let text = site.run("db restore backup.db").unwrap_err();
    assert!(text.contains("depend") && text.contains("nothing was changed"), "{text}");
    assert_eq!(site.schema().await, schema);
    site.add("after");
    assert!(site.names().contains(&String::from("late")) && site.is_served("late").await);
}

#[tokio::test]
async fn incomplete_or_foreign_database_is_neither_backed_up_nor_replaced() {
    let mut site = Site::start().await;
    site.run("db backup backup.db").unwrap();
    site.server.terminate();
    let database = site.database().await;
    database.batch_execute("ALTER TABLE tlds OWNER TO ordain").await.unwrap();
    assert!(site.run("db backup other.db").unwrap_err().contains("its table tlds is missing, or"));
    for (change, cause) in [
        ("UPDATE deployment SET database_id = 'production'", "the zones of another deployment"),
        ("DROP TABLE zones CASCADE", "not all of Ordain's"),
    ] {
        database.batch_execute(change).await.unwrap();
        let text = site.run("db restore backup.db").unwrap_err();
        assert!(text.contains(cause), "{text}");
    }
}

#[tokio::test]
async fn backups_of_postgresql_rotate_and_an_empty_database_displaces_none() {
    let site = Site::start().await;
    let status = || site.run("status").unwrap_or_else(|text| text);
    assert!(status().contains("none recorded; `ordain db backup FOLDER` makes one"), "{}", status());
    let files = || {
        let names = site.path("backups").read_dir().unwrap().map(|entry| entry.unwrap().file_name());
        std::collections::BTreeSet::from_iter(names)
    };
    site.run("db backup backups --keep 2 --archive").unwrap();
    let abandoned = std::fs::File::create(site.path("backups/.ordain-backup-killed")).unwrap();
    abandoned.set_modified(std::time::SystemTime::UNIX_EPOCH).unwrap();
    site.run("db backup backups --keep 2").unwrap();
    assert!(site.run("db backup backups --keep 2").unwrap().contains("deleted "));
    let kept = files();
    assert_eq!(kept.len(), 2, "{kept:?}");

    let empty = "DROP SCHEMA public CASCADE; CREATE SCHEMA public AUTHORIZATION pg_database_owner";
    until_some("the drop", || {
        Command::new("psql").args([&site.url, "-qc", empty]).output().ok().filter(|ran| ran.status.success())
    });
    assert!(site.run("db backup backups --keep 1").unwrap_err().contains("the database is empty"));
    assert_eq!(files(), kept);
}

#[tokio::test]
async fn backup_of_an_earlier_release_is_migrated() {
    let postgres = Postgres::shared();
    let [old, new] = [postgres.database().await, postgres.database().await];
    let fixture = format!("{}/tests/fixtures/0.1.0/postgres.sql", env!("CARGO_MANIFEST_DIR"));
    output("psql", &format!("--quiet --set=ON_ERROR_STOP=1 --dbname={old} --file={fixture}"));
    let folder = tempfile::tempdir().unwrap();
    let run = |url: &str, arguments: &str| {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).current_dir(&folder).env("ORDAIN__DATABASE__URL", url);
        let ran = command.output().unwrap();
        assert!(ran.status.success(), "{arguments}: {}", String::from_utf8_lossy(&ran.stderr));
    };
    run(&old, "db backup backup.db");
    run(&new, "db restore backup.db --ignore-secrets");
    ordain_store::Store::open(&old).await.unwrap().migrate().await.unwrap();
    let recordsets = "SELECT string_agg(concat(name, kind, records), ' ' ORDER BY id) FROM recordsets";
    for sql in [SCHEMA, recordsets] {
        let read = async |url: &str| -> String {
            postgres.client(name_of(url)).await.query_one(sql, &[]).await.unwrap().get(0)
        };
        assert_eq!(read(&new).await, read(&old).await);
    }
}
