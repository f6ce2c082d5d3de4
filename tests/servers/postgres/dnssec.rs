//! Signing on PostgreSQL, also while the zone changes.

use std::collections::HashSet;

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, change_and_verify, transfer, verify};
use crate::support::postgres::Postgres;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use crate::support::wait::{until, until_async};

#[tokio::test]
async fn every_version_verifies() {
    let (postgres, folder) = (Postgres::shared(), tempfile::tempdir().unwrap());
    let server = Server::on_database(folder.path(), &postgres.database().await);
    let zone = create_zone(&server, ORIGIN);
    change_and_verify(&server, &zone, "nsec3", 10, |_| {});

    let child = create_zone(&server, "child.example.org.");
    std::thread::scope(|scope| {
        let (server, zone) = (&server, &zone);
        let write = |writer| {
            scope.spawn(move || {
                for number in 0..25 {
                    let set = json!({"name": format!("n{number}.w{writer}.{ORIGIN}"), "type": "TXT", "records": ["x"]});
                    server.post(&format!("{zone}/recordsets"), &set).is(202);
                }
            })
        };
        let writers = [0, 1, 2, 3].map(write);
        while !writers.iter().all(std::thread::ScopedJoinHandle::is_finished) {
            verify(folder.path(), ORIGIN, &transfer(server.dns().port, ORIGIN));
        }
    });
    server.until_status(&child, "ACTIVE");
    server.until_status(&zone, "ACTIVE");
    let records = transfer(server.dns().port, ORIGIN);
    verify(folder.path(), ORIGIN, &records);
    assert_eq!(records.iter().filter(|line| line.ends_with("IN TXT \"x\"")).count(), 100);
    assert!(records.iter().any(|line| line.starts_with("child.") && line.contains(" IN NS ")));
    // Warnings, export and rollback tell managed recordsets from the owner's.
    let serial = server.read(&zone)["serial"].take();
    let ds = json!({"name": "child.example.org.", "type": "DS", "records": [format!("1 13 2 {}", "ab".repeat(32))]});
    server.post(&format!("{zone}/recordsets"), &ds).is(202);
    let warnings = server.read(&format!("{child}/dnssec"))["warnings"].take();
    assert!(warnings.to_string().contains("match none of its keys"), "{warnings}");
    let url = format!("http://{}", server.api());
    let file = run(&["zone", "export", ORIGIN, "--url", &url]).unwrap();
    assert!(file.contains("\nchild.example.org.  IN DS "), "{file}");
    let undone = server.post(&format!("{zone}/tasks/rollback"), json!({"serial": serial})).is(202).body;
    assert_eq!(undone["changes"][0]["result"], "deleted");
    // The producer's queries run too.
    server.until(&format!("{zone}/dnssec"), |_, status| status["next_step"]["waits_for"] == "time");
}

#[tokio::test]
async fn children_of_a_locked_parent_wait_and_hold_up_no_other_zone() {
    let (postgres, folder) = (Postgres::shared(), tempfile::tempdir().unwrap());
    let url = postgres.database().await;
    // The test must not pass because the waits time out.
    let settings = "database.lock_timeout = '1h'\ndatabase.statement_timeout = '1h'";
    let server = Server::on_database_with(folder.path(), &url, settings);
    let parent = create_zone(&server, ORIGIN);
    server.put(&format!("{parent}/dnssec"), json!({"enabled": true})).is(200);
    // More than a worker has permits to publish.
    let children: Vec<_> = (0..6).map(|n| create_zone(&server, &format!("child{n}.example.org."))).collect();
    let is_delegated = |n: usize| {
        transfer(server.dns().port, ORIGIN).iter().any(|line| line.starts_with(&format!("child{n}.")))
    };
    until("the delegations", || (0..children.len()).all(is_delegated));
    server.until_status(&parent, "ACTIVE");

    let database = url.split(['/', '?']).nth(3).unwrap();
    let (holder, observer) = (postgres.client(database).await, postgres.client(database).await);
    let hold = format!("BEGIN; SELECT 1 FROM zones WHERE name = '{ORIGIN}' FOR NO KEY UPDATE");
    holder.batch_execute(&hold).await.unwrap();
    let waiting = "SELECT xact_start::text FROM pg_stat_activity \
                   WHERE datname = current_database() AND wait_event_type = 'Lock'";
    let mut seen = HashSet::<String>::new();
    for child in &children {
        let before = seen.len();
        server.delete(child).is(202);
        until_async("two more transactions to wait for the parent", async || {
            seen.extend(
                observer.query(waiting, &[]).await.unwrap().iter().map(|row| row.get::<_, String>(0)),
            );
            seen.len() > before + 1
        })
        .await;
    }
    server.until_status(&create_zone(&server, "other.example."), "ACTIVE");
    assert!(children.iter().all(|child| server.read(child)["status"] == "PENDING"));

    holder.batch_execute("ROLLBACK").await.unwrap();
    until("the delegations to go", || !(0..children.len()).any(is_delegated));
    for child in &children {
        server.until(child, |status, _| status == 404);
    }
}
