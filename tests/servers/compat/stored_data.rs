//! Databases written by a release give the answers that it gave, and work continues on them.
//!
//! Each is first served without worker and producer, as when it was recorded, so that its pending changes stay
//! pending. Then all services start and must finish what the release left.

use serde_json::json;

use crate::compat::fixture::Release;
use crate::compat::raft_folder;
use crate::compat::upgraded::Upgraded;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::releases::for_each_release;

const GREATEST_FENCE: &str = "SELECT MAX(token) FROM fences";
const FORMER_SOURCE: &str = "SELECT COUNT(*) FROM former_sources WHERE source = $1";
/// Queries for what releases store since 0.5.0 and no route shows, each with the only name that it must return.
const HIDDEN_ROWS: [(&str, &str); 2] =
    [(ABANDONED_ZONES, "abandoned.example.net."), (ZONES_WITH_SELECTED_KEY, "keyed.example.net.")];
const ABANDONED_ZONES: &str =
    "SELECT name FROM zones WHERE deleted <> '0' AND propagated_generation < generation";
const ZONES_WITH_SELECTED_KEY: &str = "SELECT z.name FROM zone_master_keys m JOIN zones z ON z.id = m.zone_id \
                                       JOIN tsig_keys k ON k.id = m.tsigkey_id WHERE k.name = 'master-key'";
/// No route shows that a zone was once delegated here, which keeps its problem through the next check.
const LOST_ZONES: &str = "SELECT COUNT(*) FROM parent_verdicts WHERE was_here AND state = 'elsewhere'";

const EXTENT: &str = "SELECT MAX(version), (SELECT COUNT(*) FROM recordsets) FROM refinery_schema_history";

fn extent(row: &rusqlite::Row<'_>) -> rusqlite::Result<(i32, i64)> {
    Ok((row.get(0)?, row.get(1)?))
}

for_each_release!(sqlite_folder_opens_with_all_its_content);

async fn sqlite_folder_opens_with_all_its_content(version: &'static str) {
    let release = Release(version);
    let folder = release.unpack("sqlite.tar.gz");
    let file = folder.path().join("ordain.db");
    let upgraded =
        Upgraded::new(release, folder.path(), "sqlite.jsonl", &format!("sqlite:{}", file.display()));
    let before = rusqlite::Connection::open(&file).unwrap().query_row(EXTENT, [], extent).unwrap();
    let reserved = coordinator::last_token(&folder.path().join("coordinator/tokens")).unwrap().unwrap();
    assert!(reserved.as_i64() >= upgraded.greatest_released_fence());

    upgraded.assert_recorded_answers().await;
    upgraded.assert_work_continues("").await;

    let database = rusqlite::Connection::open(&file).unwrap();
    let fence: i64 = database.query_row(GREATEST_FENCE, [], |row| row.get(0)).unwrap();
    assert!(fence > reserved.as_i64());
    for source in upgraded.former_sources() {
        assert_eq!(database.query_row(FORMER_SOURCE, [source], |row| row.get(0)), Ok(1), "{source}");
    }
    if release.is_since_0_5() {
        for (sql, name) in HIDDEN_ROWS {
            let mut statement = database.prepare(sql).unwrap();
            let rows = statement.query_map([], |row| row.get::<_, String>(0)).unwrap();
            let names: Vec<String> = rows.map(Result::unwrap).collect();
            assert_eq!(names, [name]);
        }
    }
    if release.is_since_0_6() {
        assert_eq!(database.query_row(LOST_ZONES, [], |row| row.get(0)), Ok(1));
    }

    drop(database);
    let saved = folder.path().join(format!("ordain-before-upgrade-v{}.db", before.0));
    unpack(folder.path(), &format!("sqlite:{}", file.display()), &[saved.to_str().unwrap(), "--force"])
        .unwrap();
    assert_eq!(rusqlite::Connection::open(&file).unwrap().query_row(EXTENT, [], extent), Ok(before));
}

/// Runs `db unpack` with a configuration that names the database `upgraded`.
fn unpack(folder: &std::path::Path, upgraded: &str, arguments: &[&str]) -> Result<String, String> {
    let config = folder.join("unpack.toml");
    std::fs::write(&config, format!("database.url = {upgraded:?}")).unwrap();
    crate::support::server::run(
        &[&["db", "unpack", "--config", config.to_str().unwrap()], arguments].concat(),
    )
}

async fn assert_saved_database_unpacks(folder: &std::path::Path, upgraded: &str, before: (i32, i64)) {
    let file = folder.join(format!("coordinator/ordain-before-upgrade-v{}.db", before.0));
    let url = Postgres::shared().database().await;
    let unpack = || unpack(folder, upgraded, &[file.to_str().unwrap(), "--to", &url]);
    unpack().unwrap();
    assert!(unpack().unwrap_err().contains("the target has tables"));
    let (database, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
    tokio::spawn(connection);
    let unpacked = database.query_one(EXTENT, &[]).await.unwrap();
    assert_eq!((unpacked.get(0), unpacked.get(1)), before);
}

for_each_release!(postgres_dump_and_raft_folder_open_with_all_their_content);

async fn postgres_dump_and_raft_folder_open_with_all_their_content(version: &'static str) {
    let release = Release(version);
    let url = Postgres::shared().database().await;
    let (database, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
    tokio::spawn(connection);
    database.batch_execute(&release.text("postgres.sql")).await.unwrap();
    // The dump clears it.
    database.batch_execute("RESET search_path").await.unwrap();
    if release.is_since_0_3() {
        // The dump stands for a database that is upgraded in place. A restore would make the catalog zone PENDING.
        let keep_identity = "UPDATE database_identity SET identity = current_database_identity()";
        assert_eq!(database.execute(keep_identity, &[]).await.unwrap(), 1);
    }
    let folder = release.unpack("raft.tar.gz");
    let upgraded = Upgraded::new(release, folder.path(), "postgres.jsonl", &url);
    let before = database.query_one(EXTENT, &[]).await.unwrap();

    upgraded.assert_recorded_answers().await;
    assert_saved_database_unpacks(folder.path(), &url, (before.get(0), before.get(1))).await;
    // The killed producer's lease outlasts this test: its shards are free only if the file `seats` is read.
    let listen = free_port();
    let raft = format!(
        "coordinator.kind = \"raft\"\ncoordinator.raft.name = \"kept\"\ncoordinator.raft.listen = \"{listen}\"\n\
         coordinator.raft.peers = [\"{listen}\"]\ncoordinator.raft.secret = \"the secret of the fixture\"\n"
    );
    upgraded.assert_work_continues(&raft).await;

    let fence: i64 = database.query_one(GREATEST_FENCE, &[]).await.unwrap().get(0);
    assert!(fence > upgraded.greatest_released_fence());
    for source in upgraded.former_sources() {
        let count: i64 = database.query_one(FORMER_SOURCE, &[&source]).await.unwrap().get(0);
        assert_eq!(count, 1, "{source}");
    }
    if release.is_since_0_5() {
        for (sql, name) in HIDDEN_ROWS {
            let rows = database.query(sql, &[]).await.unwrap();
            let names: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
            assert_eq!(names, [name]);
        }
    }
    if release.is_since_0_6() {
        let count: i64 = database.query_one(LOST_ZONES, &[]).await.unwrap().get(0);
        assert_eq!(count, 1);
    }
    // A cluster that had lost its log would also get above the database's tokens, but by a new incarnation.
    let (node, status) = raft_folder::open(release, folder.path()).await;
    let recorded = raft_folder::recorded(release);
    assert_eq!(
        json!([status.cluster, status.incarnation]),
        json!([recorded["cluster"], recorded["incarnation"]])
    );
    node.stop().await;
}
