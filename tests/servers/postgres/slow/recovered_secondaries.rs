//! A host recovers secondary zones, and one that was made primary, while their master is down.

use std::process::Command;

use hickory_proto::rr::RecordType;
use serde_json::json;

use crate::postgres::hosts::accidents::replace;
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::{until, until_async};

fn add_address(server: &Server, zone: &str, name: &str) {
    server
        .post(&format!("{zone}/recordsets"), json!({"name": name, "type": "A", "records": ["192.0.2.1"]}))
        .is(202);
}

async fn has_address(server: &Server, name: &str) -> bool {
    answer(&server.dns(), name, RecordType::A, false).await.is_ok_and(|found| found == ["192.0.2.1"])
}

#[tokio::test]
async fn zones_keep_their_answers_without_their_master() {
    let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (url, mut master) = (Postgres::shared().database().await, Server::dev(other.path()));
    let mut server =
        Server::on_database_with(folder.path(), &url, "worker.xfr.allow_masters = ['127.0.0.1']\n");
    let follow = |name: &str| {
        let original = create_zone(&master, name);
        add_address(&master, &original, &format!("www.{name}"));
        master.until_status(&original, "ACTIVE");
        let request = json!({"name": name, "type": "SECONDARY", "masters": [master.dns().to_string()]});
        let own = format!("/v2/zones/{}", server.post("/v2/zones", request).is(202).id());
        server.until_status(&own, "ACTIVE");
        (original, own)
    };
    let (original, changed) = follow("changed.example.");
    let (_, moved) = follow("moved.example.");
    let dump = folder.path().join("dump");
    assert!(Command::new("pg_dump").args(["-Fc", "-d", &url, "-f"]).arg(&dump).status().unwrap().success());

    let (_, new) = follow("new.example.");
    add_address(&master, &original, "late.changed.example.");
    master.until_status(&original, "ACTIVE");
    server.post_empty(&format!("{changed}/tasks/xfr")).is(202);
    server.post(&format!("{moved}/tasks/make_primary"), json!({})).is(202);
    add_address(&server, &moved, "late.moved.example.");
    let names = ["late.changed.example.", "www.moved.example.", "late.moved.example.", "www.new.example."];
    for name in names {
        until_async(name, async || has_address(&server, name).await).await;
    }
    // The masters reach the copy with the pass that writes their zone.
    let copy = rusqlite::Connection::open(folder.path().join("coordinator/zones.db")).unwrap();
    let sql = "SELECT COUNT(*) FROM comments WHERE instr(value, CAST('master' AS BLOB))";
    until("the masters in the copy", || copy.query_row(sql, [], |row| row.get(0)) == Ok(2));
    master.terminate();
    server.terminate();

    let restored = Postgres::shared().database().await;
    assert!(Command::new("pg_restore").args(["-d", &restored]).arg(&dump).status().unwrap().success());
    replace(&url, &restored).await;
    server.start_again();
    add_address(&server, &moved, "later.moved.example.");
    until_async("a change", async || has_address(&server, "later.moved.example.").await).await;
    for name in names {
        assert!(has_address(&server, name).await, "{name}");
    }
    assert_eq!(server.read(&format!("{changed}/recordsets?name=late.*"))["recordsets"][0]["type"], "A");
    assert_eq!(server.read(&new)["masters"], json!([master.dns().to_string()]));
    assert_eq!(server.read(&moved)["type"], "PRIMARY");
}
