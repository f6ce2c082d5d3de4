//! One token's flood of uploads or of large changes takes no more than its share.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;

use ordain::actors::central::api::recordsets::CreateRecordset;
use ordain::internal::transport::OnceKey;
use ordain::transport::{InProcess, run_paused};
use ordain_config::Settings;
use ordain_domain::dns::record_type::RecordType;
use ordain_store::Store;
use serde_json::json;

use crate::support::central::{member, new_set, new_zone, rig};
use crate::support::changes::upsert;
use crate::support::client::{Client as _, Scope as _};
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};
use crate::support::wait::{LIMIT, eventually};

/// A TXT record of 60 kB.
fn long_text(number: usize) -> String {
    vec![format!("\"{number:0250}\""); 240].join(" ")
}

#[test]
fn unfinished_uploads_of_one_token_delay_no_write_of_its_project() {
    let folder = tempfile::tempdir().unwrap();
    // The test must not pass because the uploads time out.
    let settings = format!("{BY_TOKEN}api.client_request_timeout = '1h'\ntransport.call_timeout = '5m'\n");
    let server = Server::serve_natively(folder.path(), &settings);
    let owner = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "member");
    let zone = owner.zone("example.org.");
    let reader = owner.token(&json!({"name": "reader", "roles": ["reader"]}));
    let begin = |path: &str| {
        let mut connection = TcpStream::connect(server.api()).unwrap();
        connection.set_read_timeout(Some(LIMIT)).unwrap();
        let head = format!(
            "POST /v2/zones/{path} HTTP/1.1\r\nHost: a\r\nX-Auth-Token: {}\r\nExpect: 100-continue\r\n\
             Content-Type: application/json\r\nContent-Length: 100\r\n\r\n",
            reader.secret
        );
        connection.write_all(head.as_bytes()).unwrap();
        connection.read_exact(&mut [0; "HTTP/1.1 100".len()]).unwrap();
        connection
    };
    let mut paths = ["recordsets", "changesets", "plans"].map(|last| format!("{zone}/{last}")).to_vec();
    paths.push("tasks/imports".to_owned());
    let _unfinished = Vec::from_iter(paths.iter().flat_map(|path| (0..60).map(|_| begin(path))));

    owner.recordset(&zone, "www.example.org.", "A", "192.0.2.1");
    let changes = [upsert("www.example.org.", "A", &["192.0.2.2"])];
    owner.in_zone(&zone).post("/changesets", json!({"changes": changes})).is(202);
}

/// The flood writes 100 MB to the journal and 65 MB of replies, and no periodic trim runs meanwhile.
async fn large_changes_level_off(folder: &Path, url: &str) {
    // This allows a project 32 MiB of large entries.
    let server = Server::on_database_with(folder, url, "central.journal_max_lines = 100_000\n");
    let zone_of = |project, name: &str| {
        let owner = server.api().acting_as(project, "member,reader");
        let zone =
            owner.in_zone(&owner.post("/v2/zones", json!({"name": name, "email": "a@example.org"})).id());
        zone.post("/changesets", json!({"changes": [upsert(name, "TXT", &[&long_text(0)])]})).is(202);
        zone
    };
    let quiet = [zone_of("p1", "quiet.example."), zone_of("p2", "calm.example.")];
    let busy = zone_of("p2", "busy.example.");
    for round in 0..60 {
        let text = long_text(round);
        let changes = (0..14).map(|n| upsert(&format!("t{n}.busy.example."), "TXT", &[&text]));
        busy.post("/changesets", json!({"changes": Vec::from_iter(changes)})).is(202);
    }

    let store = Store::open(url).await.unwrap();
    let mebibytes = async |column: &str, table: &str| {
        let sql = format!("SELECT CAST(SUM(octet_length({column})) AS BIGINT) AS n FROM {table}");
        store.read(|tx| tx.query(sql.into(), Vec::new())).await.unwrap()[0].int("n").unwrap() >> 20
    };
    assert!(mebibytes("reply", "inbox").await <= 16);
    eventually(async || {
        let journal = 2 * mebibytes("after_records", "zone_journal").await;
        // The limit, and what may be written before the next early trim.
        if (28..=32 + 14).contains(&journal) { Ok(()) } else { Err(format!("the journal has {journal} MiB")) }
    })
    .await;
    for zone in quiet {
        assert_eq!(zone.read("/changes?type=TXT")["changes"].as_array().unwrap().len(), 1);
    }
}

#[tokio::test]
async fn flood_of_large_changes_levels_off_and_spares_other_zones() {
    let folder = tempfile::tempdir().unwrap();
    large_changes_level_off(folder.path(), &format!("sqlite:{}/ordain.db", folder.path().display())).await;
}

#[test]
fn retry_whose_reply_was_displaced_is_not_executed_again() {
    run_paused(async {
        let store = Store::open("sqlite::memory:").await.unwrap();
        let mut config = Settings::default().central;
        config.quotas.zone_records = -1;
        let rig = rig(store, Arc::new(InProcess::through_codec()), config).await;
        let zone = rig.central.call(&member("p1"), new_zone("example.org.")).await.unwrap();
        let create = async |number: usize, key: OnceKey| {
            let (kind, records) = (RecordType::Txt, vec![long_text(number)]);
            let set = CreateRecordset { kind, records, ..new_set(&zone, &format!("t{number}"), 0) };
            rig.central.call(&member("p1").with_once(key), set).await
        };
        let keys = [(); 300].map(|()| OnceKey::random());
        for (number, key) in keys.iter().enumerate() {
            create(number, *key).await.unwrap();
        }
        create(299, keys[299]).await.unwrap();
        let late = create(0, keys[0]).await.unwrap_err();
        assert!(late.maybe_done && late.message.unwrap().contains("no longer stored"));
    });
}

mod postgres {
    use crate::support::postgres::Postgres;

    #[tokio::test]
    async fn flood_of_large_changes_levels_off_and_spares_other_zones() {
        let folder = tempfile::tempdir().unwrap();
        super::large_changes_level_off(folder.path(), &Postgres::shared().database().await).await;
    }
}
