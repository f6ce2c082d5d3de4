//! Sends requests to a running server in the name of a project.

use serde_json::Value;

use super::http::{Answer, send};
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
