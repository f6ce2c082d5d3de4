//! Helpers to send requests to a running server and to poll for a condition.

use std::thread;
use std::time::{Duration, SystemTime};

use serde_json::Value;

use super::keystone::{Answer, send};
use super::server::Server;

/// Sends a request with the given project and roles.
pub(crate) fn ask(
    server: &Server,
    method: &str,
    path: &str,
    (project, roles): (&str, &str),
    body: Option<&Value>,
) -> Answer {
    let headers = [("X-Auth-Project-ID", project), ("X-Roles", roles), ("Content-Type", "application/json")];
    send(server.api(), method, path, &headers, body)
}

/// Polls until the condition holds.
pub(crate) fn until(what: &str, mut is: impl FnMut() -> bool) {
    #[expect(clippy::disallowed_methods, reason = "a real server runs in real time")]
    let begin = SystemTime::now();
    while !is() {
        assert!(begin.elapsed().unwrap() < Duration::from_secs(180), "timed out waiting until {what}");
        thread::sleep(Duration::from_millis(50));
    }
}
