//! How `ordain record replace` grows with the number of zones, and a page of `/v2/changes` with the journal.

use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use crate::api::settled;
use crate::http::Client;
use crate::support::changes::upsert;
use crate::support::server::{Server, run};
use crate::table::{Table, millis};

const SETTINGS: &str = "central.quotas.zones = -1\n";
const RECORDSETS: usize = 20;
const REPLACEMENTS: usize = 5;
const PAGES: usize = 201;

pub(crate) async fn measure(table: &mut Table) {
    let (few, many) = (replace(100).await, replace(1000).await);
    table.row("`record replace` over 100 / 1000 zones (target: at most 12 times)", compared(few, many));
    let (short, long) = (pages(500).await, pages(5000).await);
    for (at, whose) in
        ["a project that fills the journal", "a project with only the oldest changes"].iter().enumerate()
    {
        table.row(
            format!("a page of changes among 10 000 / 100 000 entries, for {whose}"),
            compared(short[at], long[at]),
        );
    }
}

fn compared(small: Duration, large: Duration) -> String {
    format!("{} / {}, {:.2} times", millis(small), millis(large), large.div_duration_f64(small))
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort();
    times[times.len() / 2]
}

/// Creates a zone, and writes its [`RECORDSETS`] addresses `changes` times. The first one starts as 10.0.0.0.
async fn changed_zone(client: &mut Client, name: &str, changes: usize) {
    let path = format!("{}/changesets", client.create_zone(name).await);
    for change in 0..changes {
        let item = |host| upsert(&format!("h{host}.{name}"), "A", &[&format!("10.0.{}.{host}", change % 2)]);
        let body = json!({"changes": Vec::from_iter((0..RECORDSETS).map(item))});
        client.expect(202, "POST", &path, &body.to_string()).await;
    }
}

/// The time of the whole command, which changes one recordset in each zone.
async fn replace(zones: usize) -> Duration {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), SETTINGS);
    let (mut client, url) = (Client::connect(server.api()).await, format!("http://{}", server.api()));
    for number in 0..zones {
        changed_zone(&mut client, &format!("z{number}.example."), 1).await;
    }
    let mut times = Vec::new();
    for round in 0..REPLACEMENTS {
        settled(&mut Client::connect(server.api()).await).await;
        let (old, new, begun) = (format!("10.{round}.0.0"), format!("10.{}.0.0", round + 1), Instant::now());
        let output = run(&["record", "replace", &old, &new, "--yes", "--url", &url]).unwrap();
        times.push(begun.elapsed());
        assert_eq!(output.matches("APPLIED").count(), zones);
    }
    median(times)
}

/// The times of a first page for a project that has made this many changes, and for one that made 30 before those.
async fn pages(changes: usize) -> Vec<Duration> {
    const BUSY: &str = "X-Auth-Project-ID: busy\r\n";
    const QUIET: &str = "X-Auth-Project-ID: quiet\r\n";
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), SETTINGS);
    changed_zone(&mut Client::with_headers(server.api(), QUIET).await, "quiet.example.", 30).await;
    let mut busy = Client::with_headers(server.api(), BUSY).await;
    for number in 0..10 {
        changed_zone(&mut busy, &format!("z{number}.example."), changes / 10).await;
    }
    settled(&mut busy).await;
    let mut medians = Vec::new();
    for (project, zone) in [(BUSY, "z9.example."), (QUIET, "quiet.example.")] {
        let (mut client, mut times) = (Client::with_headers(server.api(), project).await, Vec::new());
        for _ in 0..PAGES {
            let begun = Instant::now();
            let page = client.expect(200, "GET", "/v2/changes?limit=20", "").await;
            times.push(begun.elapsed());
            let page: serde_json::Value = serde_json::from_slice(&page).unwrap();
            assert_eq!(page["changes"][19]["zone_name"], zone);
        }
        medians.push(median(times));
    }
    medians
}
