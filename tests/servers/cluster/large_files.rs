//! Imports and exports of large zone files, with processes killed partway through.

use std::time::Duration;

use ordain_store::{Mode, Store};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::time::{Instant, sleep, timeout};

use crate::support::client::{Client as _, Scope as _};
use crate::support::http::plain;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::server::Server;
use crate::support::wait::LIMIT;
use crate::support::zones::IMPORTS;

const QUOTAS: &str = "[central.quotas]\nzone_recordsets = -1\nzone_records = -1\napi_export_size = -1\n";
/// Number of recordsets in the imported file, enough for several batches.
const SETS: usize = 30_000;
const PAUSE: Duration = Duration::from_millis(1);

fn head() -> String {
    String::from("$ORIGIN large.example.\n$TTL 300\n@ SOA ns.a. host.a. 1 2 3 4 5\n")
}

/// Runs a query on the database of a running server and returns column `n`.
async fn numbers(store: &Store, sql: &'static str) -> Vec<u64> {
    let mut tx = store.begin(Mode::Read).await.unwrap();
    let rows = tx.query(sql.into(), Vec::new()).await.unwrap();
    tx.rollback().await;
    rows.into_iter().map(|mut row| row.number("n").unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_import_resumes_without_duplicates() {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!("producer.zone_tasks.interval = \"1s\"\n{QUOTAS}");
    let mut server = Server::serve_natively(folder.path(), &settings);
    let file =
        head() + &(0..SETS).map(|n| format!("host{n} A 10.0.{}.{}\n", n >> 8, n & 255)).collect::<String>();
    let import = format!("{IMPORTS}/{}", server.post(IMPORTS, json!({"zonefile": file})).is(202).id());
    let store = Store::open(&format!("sqlite:{}/ordain.db", folder.path().display())).await.unwrap();
    let begun = Instant::now();
    while numbers(&store, "SELECT progress AS n FROM tasks").await == [0] {
        assert!(begun.elapsed() < LIMIT, "the import did not start\n{}", server.log());
        sleep(PAUSE).await;
    }
    server.kill();
    let written = numbers(&store, "SELECT progress AS n FROM tasks").await[0] as usize;
    assert!(written > 0 && written < SETS, "{written} were written when it was killed");
    assert_eq!(numbers(&store, "SELECT count(*) AS n FROM recordsets").await, [written as u64]);

    server.start_again();
    assert_eq!(server.read("/v2/zones")["zones"], json!([]), "a partial import must not be visible");
    let import = server.until(&import, |_, shown| shown["status"] != "PENDING");
    assert_eq!(import["status"], "COMPLETE", "{import}");
    let zone = format!("/v2/zones/{}", import["zone_id"].as_str().unwrap());
    server.until_status(&zone, "ACTIVE");
    let listed = server.read(&format!("{zone}/recordsets?limit=1"));
    assert_eq!(listed["metadata"]["total_count"], SETS + 2, "with SOA and NS");
    assert_eq!(numbers(&store, "SELECT count(*) AS n FROM recordsets").await, [SETS as u64 + 2]);
    assert_eq!(numbers(&store, "SELECT count(*) AS n FROM zones").await, [1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_download_survives_central_restart() {
    let (postgres, broker, prefix) = (Postgres::shared(), Rabbit::shared(), unique_prefix());
    let folder = tempfile::tempdir().unwrap();
    let (folder, api) = (folder.path(), free_port());
    let common = format!(
        "database.url = \"{}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\n\
         transport.amqp.exchange_prefix = \"{prefix}\"\n",
        postgres.database().await,
        broker.url()
    );
    let pools = folder.join("pools.yaml");
    std::fs::write(
        &pools,
        "- name: default\n  ns_records: [{hostname: ns1.example.net., priority: 1}]\n  \
         nameservers: [{host: 127.0.0.1, port: 1}]\n  targets: [{type: native}]\n",
    )
    .unwrap();
    let settings = format!("{common}pools.file = \"{}\"\n{QUOTAS}", pools.display());
    let mut central = Part::start(folder, "central", "central", &settings);
    let mut front = Part::start(folder, "api", "api", &format!("{common}api.listen = [\"{api}\"]\n"));
    central.until_ready();
    front.until_ready();

    let long = "x".repeat(250);
    let file = head() + &(0..12_000).map(|n| format!("host{n} TXT {long}\n")).collect::<String>();
    let post = |path: &str, body: String| {
        let made = api.request_raw("POST", path, &[], body);
        assert_eq!(made.status, 202, "{made:?}\n{}", central.log());
        made.body["id"].as_str().unwrap().to_owned()
    };
    let done = async |path: String| {
        let begun = Instant::now();
        loop {
            let shown = api.get(&path).body;
            match shown["status"].as_str() {
                Some("COMPLETE") => return shown["zone_id"].as_str().unwrap().to_owned(),
                status => assert!(status != Some("ERROR") && begun.elapsed() < LIMIT, "{shown}"),
            }
            sleep(PAUSE).await;
        }
    };
    let zone = done(format!("{IMPORTS}/{}", post(IMPORTS, json!({"zonefile": file}).to_string()))).await;
    let export =
        format!("/v2/zones/tasks/exports/{}", post(&format!("/v2/zones/{zone}/tasks/export"), String::new()));
    done(export.clone()).await;
    let path = format!("{export}/export");
    let whole = api.with_headers(&[("Accept", "text/dns")]).get(&path).text;
    assert_eq!(whole.matches(" TXT ").count(), 12_000);

    // A small receive buffer ensures that most of the file is still unsent when central is killed.
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(8192).unwrap();
    let mut client = socket.connect(api).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: {api}\r\nConnection: close\r\n\r\n");
    client.write_all(request.as_bytes()).await.unwrap();
    let mut got = vec![0; 10_000];
    client.read_exact(&mut got).await.unwrap();
    central.kill();
    while let Ok(read) = timeout(Duration::from_secs(1), client.read_buf(&mut got)).await {
        assert!(read.unwrap() > 0, "the file ended without central");
    }
    central.start_again();
    timeout(LIMIT, client.read_to_end(&mut got)).await.unwrap().unwrap();
    let got = String::from_utf8(got).unwrap();
    let (head, body) = got.split_once("\r\n\r\n").unwrap();
    assert!(plain(head, body).is_some_and(|file| file == whole), "{}", front.log());
}
