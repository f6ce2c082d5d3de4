//! `ordain serve` on a real PostgreSQL: the write path in real time, including database outages.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::journal;
use crate::support::postgres::Postgres;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;

#[tokio::test]
async fn change_propagates_and_survives_restarts() {
    let postgres = Postgres::start(&["fsync=on"]);
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::on_database(folder.path(), &postgres.database().await);
    let zone = create_zone(&server, "Example.ORG.");
    server.until_status(&zone, "ACTIVE");
    let set = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &set).is(202);
    server.until_status(&zone, "ACTIVE");
    let expected = Ok(vec![String::from("192.0.2.1")]);
    assert_eq!(answer(&server.dns(), "www.example.org.", RecordType::A, false).await, expected);
    let again = json!({"name": "example.org.", "email": "admin@example.org"});
    server.post("/v2/zones", &again).is(409);
    assert_eq!(server.read("/v2/status/propagation")["error_count"], 0);
    let activity = server.read("/v2/status/activity");
    assert!(activity["steps"].as_array().unwrap().iter().any(|step| step["latency_max_ms"].is_u64()));

    // Without its database the API returns 503 immediately, and it recovers when the database is back.
    postgres.stop();
    server.get(&zone).is(503);
    assert_eq!(answer(&server.dns(), "www.example.org.", RecordType::A, false).await, expected);
    postgres.start_again();
    server.until(&zone, |status, _| status == 200);
    let other = create_zone(&server, "example.net.");
    server.until_status(&other, "ACTIVE");

    server.kill();
    postgres.kill();
    postgres.start_again();
    server.start_again();
    server.until_status(&zone, "ACTIVE");
    assert_eq!(answer(&server.dns(), "www.example.org.", RecordType::A, false).await, expected);
    server.delete(&zone).is(202);
    server.until(&zone, |status, _| status == 404);
    let gone = answer(&server.dns(), "www.example.org.", RecordType::A, false).await;
    assert_eq!(gone, Err(ResponseCode::Refused));
}

#[tokio::test]
async fn password_is_never_printed() {
    let postgres = Postgres::shared();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ordain.toml");
    let url = |password: &str| {
        format!("postgresql://locked:{password}@127.0.0.1:{}/postgres?sslmode=disable", postgres.port())
    };
    let with = |password: &str, arguments: &[&str]| {
        std::fs::write(&file, format!("database.url = \"{}\"\n", url(password))).unwrap();
        run(&[arguments, &["--config", &file.to_string_lossy()]].concat())
    };
    let shown = with("se%3Acret", &["config", "show"]).unwrap();
    assert!(
        shown.contains("postgresql://locked:***@127.0.0.1")
            && !shown.contains("se:cret")
            && !shown.contains("se%3Acret"),
        "{shown}"
    );
    let status = with("se%3Acret", &["db", "status"]).unwrap();
    assert!(!status.contains("se:cret") && !status.contains("se%3Acret"), "{status}");
    let refused = with("wr0ng", &["db", "status"]).unwrap_err();
    assert!(refused.contains("28P01") && !refused.contains("wr0ng"), "{refused}");
}

#[tokio::test]
async fn database_of_designate_is_left_unchanged() {
    let store = ordain_store::Store::open(&Postgres::shared().database().await).await.unwrap();
    let run = async |sql: &'static str| {
        let done = store.transact(|tx| Box::pin(tx.execute(sql.into(), Vec::new()))).await;
        done.map_err(|error: ordain_store::StoreError| error).unwrap()
    };
    run("CREATE TABLE alembic_version (version TEXT)").await;
    run("CREATE TABLE recordsets (id TEXT)").await;
    let refusal = store.migrate().await.unwrap_err().to_string();
    assert!(refusal.contains("OpenStack Designate") && refusal.lines().count() == 1, "{refusal}");
    assert_eq!(run("SELECT 1 FROM pg_tables WHERE schemaname = current_schema()").await, 2);
}

#[tokio::test]
async fn concurrent_dynamic_updates_are_atomic() {
    let (postgres, folder) = (Postgres::shared(), tempfile::tempdir().unwrap());
    crate::support::update::race(&Server::on_database(folder.path(), &postgres.database().await)).await;
}

#[tokio::test]
async fn busy_project_loses_only_its_own_history() {
    let (folder, url) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
    let server = Server::on_database_with(folder.path(), &url, journal::SETTINGS);
    journal::busy_project_loses_only_its_own_history(&server);
}

#[tokio::test]
async fn pages_of_changes_are_complete_in_a_full_journal() {
    let (folder, url) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
    crate::support::activity::pages_are_complete_in_a_full_journal(
        &Server::on_database(folder.path(), &url),
        &url,
    )
    .await;
}
