//! `ordain dev` as a process: its latency, a failing disk and its data directory. `tests/smoke` has the ordinary case.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use hickory_proto::rr::RecordType;
use serde_json::json;
use tokio::time::Instant;

const ZONES: usize = 50;

fn new_zone(name: &str) -> serde_json::Value {
    json!({"name": name, "email": "admin@example.org"})
}

/// Measures real time, so nextest runs no other test beside it.
mod latency {
    use super::*;

    #[tokio::test]
    async fn new_zone_resolves_within_100_ms() {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::dev(folder.path());
        let mut times = Vec::new();
        for number in 0..ZONES {
            let name = format!("zone{number}.example.");
            let posted = Instant::now();
            create_zone(&server, &name);
            while answer(&server.dns(), &name, RecordType::SOA, false).await.is_err() {
                assert!(
                    posted.elapsed() < crate::support::wait::LIMIT,
                    "{name} is never answered\n{}",
                    server.log()
                );
            }
            times.push(posted.elapsed());
        }
        times.sort();
        let median = times[times.len() / 2];
        println!("POST to answer: median {median:?}, worst {:?}", times[times.len() - 1]);
        assert!(median < Duration::from_millis(100), "median {median:?}");
    }
}

/// Starts a server with disk fault injection. Creating the returned path plus `-reader` or `-writer` triggers a fault.
fn on_failing_disk(folder: &Path) -> (Server, PathBuf) {
    let (library, disk) = (folder.join("failing_disk.so"), folder.join("fails"));
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/programs/failing_disk.c");
    let made = Command::new("cc").args(["-shared", "-fPIC", "-o"]).arg(&library).arg(source).status();
    assert!(made.unwrap().success());
    let mut server = Server::dev(folder);
    server.kill();
    server.set("LD_PRELOAD", library.to_string_lossy().into_owned());
    server.set("FAILING_DISK", disk.to_string_lossy().into_owned());
    server.start_again();
    (server, disk)
}

/// Asserts that writes and the health check fail with 503 until the server is restarted.
fn expect_refusals(server: &mut Server, kept: &str) {
    for number in 0..3 {
        server.post("/v2/zones", new_zone(&format!("lost{number}.example."))).is(503);
        server.patch(kept, json!({"ttl": 600 + number})).is(503);
    }
    server.delete(kept).is(503);
    let asked = Instant::now();
    while server.get("/healthcheck").status != 503 {
        assert!(
            asked.elapsed() < crate::support::wait::LIMIT,
            "the health check still passes\n{}",
            server.log()
        );
    }
    server.kill();
    server.start_again();
    create_zone(server, "later.example.");
}

#[test]
fn writes_are_refused_after_disk_failure() {
    let folder = tempfile::tempdir().unwrap();
    let (mut server, disk) = on_failing_disk(folder.path());
    let kept = create_zone(&server, "kept.example.");
    server.until_status(&kept, "ACTIVE");
    let order = disk.with_file_name("fails-reader");
    std::fs::write(&order, "").unwrap();
    server.post("/v2/zones", new_zone("lost.example.")).is(503);
    assert!(!order.exists());
    expect_refusals(&mut server, &kept);
}

#[test]
fn writes_are_refused_after_checkpoint_sync_failure() {
    let folder = tempfile::tempdir().unwrap();
    let (mut server, disk) = on_failing_disk(folder.path());
    let kept = create_zone(&server, "kept.example.");
    let order = disk.with_file_name("fails-writer");
    std::fs::write(&order, "").unwrap();
    // SQLite syncs the WAL before a checkpoint. Zone updates fill the WAL without reaching a quota.
    for number in 0.. {
        assert!(number < 2000, "no WAL checkpoint happened");
        let reply = server.patch(&kept, json!({"ttl": 1000 + number}));
        if !order.exists() {
            break;
        }
        reply.is(202);
    }
    expect_refusals(&mut server, &kept);
}

#[test]
fn other_commands_share_the_data_directory_but_a_second_server_does_not() {
    let folder = tempfile::tempdir().unwrap();
    let _server = Server::dev(folder.path());
    let data = folder.path().join("data");
    let on_data = |command: &[&str]| run(&[command, &["--data-dir", data.to_str().unwrap()]].concat());
    let refused = on_data(&["dev", "--api", "localhost:0", "--dns", "localhost:0"]).unwrap_err();
    assert!(refused.contains("is in use by another ordain dev"), "{refused}");
    assert!(on_data(&["pool", "show"]).unwrap().contains("ns1.ordain.test."));
    on_data(&["token", "create", "laptop", "--project", "p1"]).unwrap();
    assert!(on_data(&["token", "list"]).unwrap().starts_with("laptop\t"));
    on_data(&["service", "list"]).unwrap();
    assert!(run(&["pool", "show", "--data-dir", "/nonexistent"]).unwrap_err().contains("no such directory"));
}

#[test]
fn signal_stops_a_start_that_is_waiting() {
    // `serve` holds the coordinator's state, for which `dev` waits.
    let folder = tempfile::tempdir().unwrap();
    let _server = Server::serve_natively(folder.path(), "");
    let mut waiting = Command::new(env!("CARGO_BIN_EXE_ordain"))
        .args(["dev", "--api", "127.0.0.1:0", "--dns", "127.0.0.1:0", "--data-dir"])
        .arg(folder.path())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut log = BufReader::new(waiting.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(log.any(|line| line.contains("in use")));
    assert!(Command::new("kill").arg(waiting.id().to_string()).status().unwrap().success());
    assert!(log.any(|line| line.contains("stopped during start-up")));
    assert!(waiting.wait().unwrap().success());
}
