//! The description of a fault, as the controls take it.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

/// Chooses requests to the API, and says what happens to them. It needs a status, a delay or a lost response.
#[derive(Debug, Clone, Default, Serialize)]
#[must_use = "pass it to Server::add_fault"]
pub struct Fault {
    method: Option<String>,
    path: String,
    project: Option<String>,
    query: BTreeMap<String, String>,
    body_contains: Option<String>,
    skip: usize,
    times: Option<usize>,
    status: Option<u16>,
    headers: Option<BTreeMap<String, String>>,
    body: Option<String>,
    carry_out: bool,
    delay_ms: Option<u128>,
    lose_response: bool,
}

impl Fault {
    /// Chooses requests by method and path. In the path, `*` is one segment, and a final `**` is the rest.
    pub fn on(method: impl AsRef<str>, path: &str) -> Self {
        Self { method: Some(method.as_ref().to_owned()), ..Self::on_path(path) }
    }

    /// Like [`Self::on`], for every method.
    pub fn on_path(path: &str) -> Self {
        Self { path: path.to_owned(), ..Self::default() }
    }

    /// Chooses only the requests whose caller belongs to this project.
    pub fn project(self, project: &str) -> Self {
        Self { project: Some(project.to_owned()), ..self }
    }

    /// Chooses only the requests whose query has this parameter with this decoded value.
    pub fn query(mut self, name: &str, value: &str) -> Self {
        self.query.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Chooses only the requests that have this text in the first 64 KiB of their body.
    pub fn body_contains(self, text: &str) -> Self {
        Self { body_contains: Some(text.to_owned()), ..self }
    }

    /// Lets this many of the chosen requests pass first.
    pub fn skip(self, count: usize) -> Self {
        Self { skip: count, ..self }
    }

    /// Limits the fault to this many requests. Otherwise it applies to all.
    pub fn times(self, count: usize) -> Self {
        Self { times: Some(count), ..self }
    }

    /// Answers with this status, and does not carry the request out. The error's kind is `injected_fault`.
    pub fn status(self, status: u16) -> Self {
        Self { status: Some(status), ..self }
    }

    /// With a status, adds a header to the response, such as `Retry-After`.
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.get_or_insert_default().insert(name.to_owned(), value.to_owned());
        self
    }

    /// With a status, sets the response's body, such as a proxy's error page.
    pub fn body(self, body: &str) -> Self {
        Self { body: Some(body.to_owned()), ..self }
    }

    /// With a status, carries the request out nevertheless.
    pub fn carry_out(self) -> Self {
        Self { carry_out: true, ..self }
    }

    /// Holds the response back, or the closing of the connection.
    pub fn delay(self, time: Duration) -> Self {
        Self { delay_ms: Some(time.as_millis()), ..self }
    }

    /// Carries the request out, and closes the connection without a response.
    pub fn lose_response(self) -> Self {
        Self { lose_response: true, ..self }
    }
}
