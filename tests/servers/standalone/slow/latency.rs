//! Large snippets, plans and changes, 32 at a time, against a server with 2 GiB of memory.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};
use crate::support::server::Server;

const SETTINGS: &str = "central.quotas = {zone_recordsets = -1, zone_records = -1}\n";
const CLIENTS: usize = 32;
const SECOND: Duration = Duration::from_secs(1);
const MAX_RESPONSE_BYTES: usize = 5 << 20;

/// Sends a request as a reader, and takes the response at 500 kB/s at most.
fn read_slowly(api: SocketAddr, request: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(api).unwrap();
    stream.set_read_timeout(Some(SECOND * 120)).unwrap();
    let text = format!(
        "{request} HTTP/1.1\r\nHost: {api}\r\nConnection: close\r\nX-Auth-Project-ID: p1\r\nX-Roles: reader\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(text.as_bytes()).unwrap();
    let mut response = Vec::new();
    while (&stream).take(50_000).read_to_end(&mut response).unwrap() > 0 {
        assert!(response.len() < MAX_RESPONSE_BYTES, "{request}: the response is too long");
        thread::sleep(SECOND / 10);
    }
    String::from_utf8(response).unwrap()
}

/// Each response must contain `expected` or, for all but one, say that the server is busy.
fn assert_neighbour_is_answered(server: &Server, request: &str, body: &str, expected: &str) {
    let api = server.api();
    let responses = thread::scope(|scope| {
        let clients =
            Vec::from_iter((0..CLIENTS).map(|_| scope.spawn(move || read_slowly(api, request, body))));
        loop {
            let start = Instant::now();
            api.acting_as("p2", "member,reader").get("/v2/zones").is(200);
            assert!(start.elapsed() < SECOND, "{request}: the neighbour waited {:?}", start.elapsed());
            if clients.iter().all(thread::ScopedJoinHandle::is_finished) {
                break Vec::from_iter(clients.into_iter().map(|client| client.join().unwrap()));
            }
            thread::sleep(SECOND / 20);
        }
    });
    let answered = Vec::from_iter(responses.iter().filter(|text| !text.starts_with("HTTP/1.1 503")));
    assert!(!answered.is_empty(), "{request}: all were refused");
    for text in answered {
        assert!(text.contains(expected), "{request}: {text:.1000}");
    }
}

#[test]
fn large_edits_leave_the_server_up_and_a_neighbour_answered() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), SETTINGS);
    let pid = server.pid().unwrap().to_string();
    assert!(Command::new("prlimit").args(["--data=2147483648", "--pid", &pid]).status().unwrap().success());
    let owner = server.api().acting_as("p1", "member,reader");
    let id = owner.post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"})).id();
    let zone = owner.in_zone(&id);
    zone.post("/shares", json!({"target_project_id": "p2"})).succeeds();
    let plan = |edit: Value, expected: &str| {
        assert_neighbour_is_answered(
            &server,
            &format!("POST /v2/zones/{id}/plans"),
            &edit.to_string(),
            expected,
        );
    };

    let strings = format!(" \"{}\"", " a".repeat(127)).repeat(240);
    let snippet = format!("$GENERATE 1-1000 @ TXT \"v=spf1\"{strings}");
    plan(json!({"merge": {"snippet": snippet}}), r#""changeset":null"#);

    let names = Vec::from_iter((0..600).map(|n| format!("t{n}.example.org.")));
    for some in names.chunks(15) {
        let changes = Vec::from_iter(some.iter().map(|name| upsert(name, "TXT", &[strings.trim_start()])));
        zone.post("/changesets", json!({"changes": changes})).is(202);
    }
    plan(json!({"copy": {"name": "example.net."}}), "differences are listed");

    let changes = Vec::from_iter(names.iter().map(|name| delete(name, "TXT")));
    let done = zone.post("/changesets", json!({"changes": changes})).is(202).has("shortened", true);
    assert!(done.text.len() < 10 << 20);
    plan(json!({"undo": {}}), "change_too_large");
    for path in ["/v2/changes".to_owned(), format!("/v2/zones/{id}/changes?sort_dir=desc")] {
        assert_neighbour_is_answered(&server, &format!("GET {path}"), "", r#""shortened":true"#);
        let of_guest = server.api().acting_as("p2", "member,reader").read(&path);
        assert_eq!(of_guest["changes"][0]["recordsets"].as_array().unwrap().len(), 100);
    }
}
