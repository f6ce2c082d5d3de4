//! `ordain db backup` and `ordain db copy`, and the restores that the manual describes.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::server::{Server, run};

pub(crate) const SETTINGS: &str = "secrets.keys = [\"one:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=\"]\n\
                        central.quotas = {zone_recordsets = -1, zone_records = -1}\n";

fn text(path: &Path) -> String {
    path.display().to_string()
}

/// Creates a zone and an encrypted key, and returns the zone's path.
pub(crate) fn fill(server: &Server) -> String {
    let zone =
        server.post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"})).is(202).body;
    let key = json!({"name": "key", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "ZONE", "resource_id": zone["id"]});
    server.post("/v2/tsigkeys", &key).is(201);
    let zone = format!("/v2/zones/{}", zone["id"].as_str().unwrap());
    add(server, &zone, "www");
    server.until_status(&zone, "ACTIVE");
    zone
}

pub(crate) fn add(server: &Server, zone: &str, label: &str) {
    let set = json!({"name": format!("{label}.example.org."), "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &set).is(202);
}

/// The lists of the API, without the links, which name the server's port.
fn lists(server: &Server, zone: &str) -> Vec<String> {
    let paths =
        ["/v2/zones", "/v2/tsigkeys", &format!("{zone}/recordsets?limit=1000"), &format!("{zone}/changes")];
    let list = |path: &&str| server.read(path).to_string().replace(&server.api().to_string(), "");
    paths.iter().map(list).collect()
}

pub(crate) async fn assert_works(server: &Server, zone: &str) {
    add(server, zone, "later");
    server.until_status(zone, "ACTIVE");
    for name in ["www.example.org.", "later.example.org."] {
        assert_eq!(answer(&server.dns(), name, RecordType::A, false).await.unwrap(), ["192.0.2.1"]);
    }
}

#[tokio::test]
async fn backup_under_load_is_consistent_and_restores() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), SETTINGS);
    let zone = fill(&server);
    let (config, file) = (text(&folder.path().join("ordain.toml")), folder.path().join("backup.db"));
    let (stop, written) = (AtomicBool::new(false), AtomicUsize::new(0));
    let (acknowledged, outcome) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            while !stop.load(Ordering::SeqCst) {
                add(&server, &zone, &format!("host-{}", written.load(Ordering::SeqCst)));
                written.fetch_add(1, Ordering::SeqCst);
            }
        });
        while written.load(Ordering::SeqCst) < 10 && !writer.is_finished() {
            std::thread::yield_now();
        }
        let done =
            (written.load(Ordering::SeqCst), run(&["db", "backup", &text(&file), "--config", &config]));
        stop.store(true, Ordering::SeqCst);
        done
    });
    outcome.unwrap();
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert!(
        run(&["db", "backup", &text(&file), "--config", &config]).unwrap_err().contains("the file exists")
    );
    let counts = "SELECT recordset_count, (SELECT count(*) FROM recordsets) FROM zones";
    let backup = rusqlite::Connection::open(&file).unwrap();
    let (counted, stored): (i64, i64) = backup.query_row(counts, [], |row| row.try_into()).unwrap();
    assert!(counted == stored && stored >= 3 + i64::try_from(acknowledged).unwrap(), "{counted} {stored}");

    add(&server, &zone, "later");
    server.kill();
    for name in ["ordain.db", "ordain.db-wal", "ordain.db-shm"] {
        std::fs::remove_file(folder.path().join(name)).unwrap();
    }
    let missing = run(&["db", "backup", &text(&folder.path().join("other.db")), "--config", &config]);
    assert!(missing.unwrap_err().contains("unable to open") && !folder.path().join("other.db").exists());
    std::fs::copy(&file, folder.path().join("ordain.db")).unwrap();
    server.start_again();
    let restored: Value = server.read(&format!("{zone}/recordsets"));
    assert_eq!(restored["metadata"]["total_count"], stored);
    assert_eq!(server.read("/v2/tsigkeys")["tsigkeys"][0]["secret"], "c2VjcmV0");
    assert_works(&server, &zone).await;
}

mod postgres {
    use std::process::Command;

    use super::*;
    use crate::support::postgres::Postgres;

    /// A stopped SQLite deployment has more rows than a page, BLOBs and generated ids.
    const MORE_ROWS: &str = "UPDATE service_statuses SET status = 'STOPPED';
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
            INSERT INTO quotas SELECT 'p' || (i / 3), 'r' || (i % 3), i FROM n;
        INSERT INTO import_parts SELECT zeroblob(16), hard_limit, 1, x'00ff' FROM quotas LIMIT 40;
        INSERT INTO outbox (id, priority, body, created_at) VALUES (41, 'info', '{}', 1)";

    #[tokio::test]
    async fn drill_reads_a_database_by_its_url() {
        let (folder, postgres) = (tempfile::tempdir().unwrap(), Postgres::shared());
        let (url, config) = (postgres.database().await, text(&folder.path().join("ordain.toml")));
        let mut server = Server::on_database_with(folder.path(), &url, SETTINGS);
        fill(&server);
        server.kill();
        let drill = |url: &str| run(&["db", "drill", url, "--config", &config]);
        let report = drill(&url).unwrap();
        assert!(report.contains("1 zone with 3 records loaded\n1 secrets found"), "{report}");
        assert!(drill(&postgres.database().await).unwrap_err().contains("load the dump"));
    }

    #[tokio::test]
    async fn copy_moves_every_table() {
        let (folder, postgres) = (tempfile::tempdir().unwrap(), Postgres::shared());
        let mut old = Server::serve_natively(folder.path(), SETTINGS);
        let zone = fill(&old);
        let before = lists(&old, &zone);
        let (config, url) = (text(&folder.path().join("ordain.toml")), postgres.database().await);
        let copy = |url: &str| run(&["db", "copy", "--to", url, "--config", &config]);
        old.until("/v2/service_statuses", |_, list| list["service_statuses"][0]["status"] == "UP");
        assert!(copy(&url).unwrap_err().contains("stop them first"));
        old.kill();
        let sqlite = rusqlite::Connection::open(folder.path().join("ordain.db")).unwrap();
        sqlite.execute_batch(MORE_ROWS).unwrap();
        assert!(copy("sqlite:other.db").unwrap_err().contains("expected postgresql://"));
        assert!(copy(&url).unwrap().contains(" 5000 quotas\n"));
        assert!(copy(&url).unwrap_err().contains("it is not empty"));
        let mark =
            sqlite.query_row("SELECT identity FROM database_identity", [], |row| row.get::<_, String>(0));
        assert_eq!(mark.unwrap(), "backup", "going back to the file must count as a restore");

        let (client, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        let tables = "SELECT tablename::text FROM pg_tables WHERE schemaname = current_schema()";
        for table in client.query(tables, &[]).await.unwrap() {
            let count = format!("SELECT count(*) FROM {}", table.get::<_, &str>(0));
            let copied: i64 = client.query_one(&count, &[]).await.unwrap().get(0);
            assert_eq!(copied, sqlite.query_row(&count, [], |row| row.get::<_, i64>(0)).unwrap(), "{count}");
        }
        let next = "INSERT INTO outbox (priority, body, created_at) VALUES ('info', '{}', 1) RETURNING id";
        assert_eq!(client.query_one(next, &[]).await.unwrap().get::<_, i64>(0), 42);
        client.batch_execute("DELETE FROM outbox").await.unwrap();

        // The same ports, because the pool's name server is this process.
        let settings = std::fs::read_to_string(&config).unwrap();
        std::fs::write(&config, settings.replace(&format!("sqlite:{}/ordain.db", text(folder.path())), &url))
            .unwrap();
        std::fs::remove_file(folder.path().join("ordain.db")).unwrap();
        old.start_again();
        assert_eq!(lists(&old, &zone), before);
        assert_works(&old, &zone).await;
        let backup = text(&folder.path().join("backup.db"));
        run(&["db", "backup", &backup, "--config", &config]).unwrap();
        assert!(
            run(&["db", "drill", &backup, "--config", &config]).unwrap().contains("the backup is usable")
        );
    }

    #[tokio::test]
    async fn dump_of_a_running_deployment_restores() {
        let (folder, postgres) = (tempfile::tempdir().unwrap(), Postgres::shared());
        let (url, restored) = (postgres.database().await, postgres.database().await);
        let mut server = Server::on_database_with(folder.path(), &url, SETTINGS);
        let zone = fill(&server);
        let (before, dump) = (lists(&server, &zone), text(&folder.path().join("ordain.dump")));
        let tool = |name, arguments: &[&str]| {
            assert!(Command::new(name).args(arguments).status().unwrap().success());
        };
        tool("pg_dump", &["--format=custom", "--file", &dump, &url]);
        add(&server, &zone, "later");
        server.kill();
        tool("pg_restore", &["--dbname", &restored, "--no-owner", "--role=ordain", &dump]);
        server.set("ORDAIN__DATABASE__URL", restored);
        server.start_again();
        assert_eq!(lists(&server, &zone), before);
        assert_works(&server, &zone).await;
    }
}
