//! Signing on PostgreSQL, also while the zone changes.

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, change_and_verify, transfer, verify};
use crate::support::postgres::Postgres;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;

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
