//! A large write that waits for its turn is dropped once its client has gone.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use serde_json::json;
use socket2::SockRef;

use crate::support::changes::upsert;
use crate::support::client::Client as _;
use crate::support::metrics::Scrape;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::LIMIT;

/// Sends a large change set, and returns its connection once central has begun to handle it.
fn begin_large_write(server: &Server, zone: &str, label: &str) -> TcpStream {
    let running = |scrape: &Scrape| scrape.sum("ordain_messages_running", &["service=central"]);
    let before = running(&Scrape::of(server.api()));
    let item = |number: u32| upsert(&format!("{label}-{number}.example.org."), "A", &["192.0.2.1"]);
    let body = json!({"changes": Vec::from_iter((0..60).map(item))}).to_string();
    let request = format!(
        "POST {zone}/changesets HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut connection = TcpStream::connect(server.api()).unwrap();
    connection.set_read_timeout(Some(LIMIT)).unwrap();
    connection.write_all(request.as_bytes()).unwrap();
    Scrape::until(server.api(), |scrape| running(scrape) > before);
    connection
}

#[test]
fn queued_large_write_is_dropped_when_its_connection_is_reset() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::dev(folder.path());
    let zone = create_zone(&server, "example.org.");
    server.until_status(&zone, "ACTIVE");
    let database = rusqlite::Connection::open(folder.path().join("data/ordain.db")).unwrap();
    database.execute_batch("BEGIN IMMEDIATE").unwrap();

    // Two writes take the project's permits and wait for the database. The others wait for a permit.
    let kept = ["a", "b", "c"].map(|label| begin_large_write(&server, &zone, label));
    let abandoned = begin_large_write(&server, &zone, "gone");
    SockRef::from(&abandoned).set_linger(Some(Duration::ZERO)).unwrap();
    drop(abandoned);
    let handled = |scrape: &Scrape, method: &str| scrape.sum("ordain_messages_total", &[method]);
    Scrape::until(server.api(), |scrape| handled(scrape, "method=cancel_search") >= 1.0);

    database.execute_batch("ROLLBACK").unwrap();
    for mut connection in kept {
        let mut start = [0; 12];
        connection.read_exact(&mut start).unwrap();
        assert_eq!(&start, b"HTTP/1.1 202");
    }
    Scrape::until(server.api(), |scrape| handled(scrape, "method=apply_changeset") >= 4.0);
    let written = server.get(&format!("{zone}/recordsets?name=*-0.example.org.&sort_key=name"));
    let expected = ["a-0.example.org.", "b-0.example.org.", "c-0.example.org."];
    assert_eq!(written.column("recordsets", "name"), expected);
}
