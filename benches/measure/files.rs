//! Helpers to generate, import and export zone files.

use serde_json::Value;
use tokio::time::{Duration, Instant, sleep};

use crate::http::Client;
use crate::support::wait::LIMIT;

/// The first lines of a zone file.
pub(crate) fn head(name: &str) -> String {
    format!(
        "$ORIGIN {name}\n$TTL 3600\n@ SOA ns1.example.org. admin.example.org. 1 3600 600 86400 3600\n@ NS ns1.example.org.\n"
    )
}

/// A zone file with `addresses` A records.
pub(crate) fn file(name: &str, addresses: usize) -> String {
    let address = |n: usize| format!("host-{n} IN A 10.{}.{}.{}\n", n >> 16 & 255, n >> 8 & 255, n & 255);
    std::iter::once(head(name)).chain((0..addresses).map(address)).collect()
}

/// Imports a zone file and returns the zone id.
pub(crate) async fn import(client: &mut Client, file: &str) -> String {
    let (status, task) = client.send_as("text/dns", "POST", "/v2/zones/tasks/imports", file).await;
    assert_eq!(status, 202, "{}", String::from_utf8_lossy(&task));
    let (_, done) = complete(client, "imports", &task).await;
    done["zone_id"].as_str().unwrap().to_owned()
}

/// Waits for an accepted import or export to complete. Returns the task's path and final state.
pub(crate) async fn complete(client: &mut Client, kind: &str, accepted: &[u8]) -> (String, Value) {
    let begun = Instant::now();
    let mut task: Value = serde_json::from_slice(accepted).unwrap();
    let path = format!("/v2/zones/tasks/{kind}/{}", task["id"].as_str().unwrap());
    while task["status"] == "PENDING" {
        assert!(begun.elapsed() < 5 * LIMIT, "task timed out: {task}");
        sleep(Duration::from_millis(5)).await;
        task = serde_json::from_slice(&client.expect(200, "GET", &path, "").await).unwrap();
    }
    assert_eq!(task["status"], "COMPLETE", "{task}");
    (path, task)
}
