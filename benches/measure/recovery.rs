//! How long one host on PostgreSQL pauses changes after its database has been replaced by a dump. The target is 60 s.
//!
//! | Variable | Default | Meaning |
//! |---|---|---|
//! | `ORDAIN_MEASURE_ZONES` | 100000 | The number of zones, each with 5 recordsets |
//! | `ORDAIN_MEASURE_CHANGED` | 1000 | How many of them get a new recordset after the dump |
//!
//! As in the guide, the dump is loaded into an empty database while the host runs, and nothing analyses its tables
//! afterwards. The time counts from the end of `pg_restore`.

use std::path::Path;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::changes::until_answered;
use crate::cluster::setting;
use crate::http::Client;
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::dnssec::output;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::table::Table;

pub(crate) const SETTINGS: [&str; 2] = ["shared_buffers=1GB", "max_wal_size=2GB"];
/// A host that has run for some time has finished the serial check after its start, and has no old history to trim. The
/// check after a restore still runs.
pub(crate) const SETTLED: &str =
    "producer.audit.interval = '0s'\nproducer.journal_trim.time_threshold = '1000d'\n";
pub(crate) const DATABASE: &str = "ordain";
/// The zone that `copy_zone.sql` copies.
const TEMPLATE: &str = "zone0000000.example.";
const ALL_PROJECTS: &str = "X-Auth-All-Projects: true\r\n";
/// Far above the target, so that a miss gets a figure too.
const STEP_LIMIT: Duration = Duration::from_secs(1800);
const PAUSE: Duration = Duration::from_millis(100);

pub(crate) async fn measure(table: &mut Table) {
    let (zones, changed) =
        (setting("ORDAIN_MEASURE_ZONES", 100_000), setting("ORDAIN_MEASURE_CHANGED", 1000));
    assert!(changed < zones, "ORDAIN_MEASURE_CHANGED must be less than ORDAIN_MEASURE_ZONES");
    let (postgres, folder) = (Postgres::start(&SETTINGS), tempfile::tempdir().unwrap());
    let (admin, url) = (postgres.client("postgres").await, postgres.url(DATABASE));
    let create = format!("CREATE DATABASE {DATABASE}");
    admin.batch_execute(&create).await.unwrap();
    let mut server = Server::on_database_with(folder.path(), &url, SETTLED);
    seed(&mut server, &postgres, zones).await;
    until_copied(folder.path(), zones).await;
    let dump = folder.path().join("dump").display().to_string();
    output("pg_dump", &format!("--format=custom --compress=0 --dbname={url} --file={dump}"));

    // The hash spreads these zones over the projects and over the order of a recovery's pages.
    let sql = "SELECT '/v2/zones/' || id, name FROM zones ORDER BY md5(id::TEXT) LIMIT $1";
    let rows = postgres.client(DATABASE).await.query(sql, &[&(changed as i64 + 1)]).await.unwrap();
    let mut changes = Vec::<(String, String)>::from_iter(rows.iter().map(|row| (row.get(0), row.get(1))));
    let (other_path, other_zone) = changes.pop().unwrap();
    changes.iter_mut().for_each(|(_, name)| name.insert_str(0, "newer."));
    let mut client = Client::with_headers(server.api(), ALL_PROJECTS).await;
    for (path, name) in &changes {
        client.create_address(path, name).await;
    }
    for (_, name) in &changes {
        until_answered(&server.dns(), name, RecordType::A, Instant::now()).await;
    }

    admin.batch_execute(&format!("DROP DATABASE {DATABASE} WITH (FORCE)")).await.unwrap();
    admin.batch_execute(&create).await.unwrap();
    let begun = Instant::now();
    output("pg_restore", &format!("--exit-on-error --dbname={url} {dump}"));
    let returned = Instant::now();
    let mut client = until_written(&server, &other_path, &other_zone).await;
    let pause = returned.elapsed();

    for (path, name) in &changes {
        let list = client.expect(200, "GET", &format!("{path}/recordsets?name={name}"), "").await;
        let list: Value = serde_json::from_slice(&list).unwrap();
        assert_eq!(list["recordsets"][0]["records"], json!(["192.0.2.1"]), "the API lacks {name}");
        assert_eq!(answer(&server.dns(), name, RecordType::A, false).await.unwrap(), ["192.0.2.1"]);
    }
    table.row(format!("`pg_restore` of {zones} zones"), format!("{:.1} s", (returned - begun).as_secs_f64()));
    table.row(
        format!("From then until a change succeeds, with {changed} zones recovered"),
        format!("{:.1} s", pause.as_secs_f64()),
    );
}

/// Gives the server this many zones, and restarts it.
pub(crate) async fn seed(server: &mut Server, postgres: &Postgres, zones: usize) {
    let begun = Instant::now();
    let path = create_zone(server, TEMPLATE);
    for number in 0..3 {
        let (name, address) = (format!("host-{number}.{TEMPLATE}"), format!("10.0.0.{number}"));
        server
            .post(&format!("{path}/recordsets"), json!({"name": name, "type": "A", "records": [address]}))
            .is(202);
        server.until_status(&path, "ACTIVE");
    }
    server.terminate();
    let database = postgres.client(DATABASE).await;
    let copy = format!("CALL pg_temp.copy_zone({zones})");
    for sql in [include_str!("hosts/copy_zone.sql"), &copy, "VACUUM ANALYZE"] {
        database.batch_execute(sql).await.unwrap();
    }
    server.start_again();
    eprintln!("{zones} zones seeded in {:.0?}", begun.elapsed());
}

/// Waits until the local copy has all zones, like that of a host that has run for some time.
pub(crate) async fn until_copied(folder: &Path, zones: usize) {
    let (file, begun) = (folder.join("coordinator/zones.db"), Instant::now());
    let count = || {
        let copy = rusqlite::Connection::open_with_flags(&file, rusqlite::OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        copy.query_row("SELECT COUNT(*) FROM zones", [], |row| row.get(0))
    };
    while count() != Ok(zones as i64) {
        assert!(begun.elapsed() < STEP_LIMIT, "the local copy has {:?} zones", count());
        sleep(10 * PAUSE).await;
    }
    eprintln!("the local copy was filled in {:.0?}", begun.elapsed());
}

/// Tries to add a recordset to a zone until that succeeds. Returns the connection.
async fn until_written(server: &Server, path: &str, zone: &str) -> Client {
    let (mut client, begun) = (Client::with_headers(server.api(), ALL_PROJECTS).await, Instant::now());
    loop {
        // A request that has timed out may still be carried out, so each has another name.
        let name = format!("n{}.{zone}", begun.elapsed().as_millis());
        let body = json!({"name": name, "type": "A", "records": ["192.0.2.1"]}).to_string();
        let (status, text) = client.send("POST", &format!("{path}/recordsets"), &body).await;
        if status == 202 {
            return client;
        }
        assert!(
            status >= 500 && begun.elapsed() < STEP_LIMIT,
            "{status}: {}",
            String::from_utf8_lossy(&text)
        );
        sleep(PAUSE).await;
    }
}
