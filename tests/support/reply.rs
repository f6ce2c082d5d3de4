//! A response, and the assertions about it. A failure shows the request and the response's body.

use std::fmt;
use std::ops::Index;
use std::path::PathBuf;

use serde_json::Value;

use super::client::Request;

pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) text: String,
    /// The text as JSON, or null.
    pub(crate) body: Value,
    /// The server's log file, which a failure shows.
    pub(super) log: Option<PathBuf>,
    pub(crate) headers: Vec<(String, String)>,
    request: String,
    /// Where an error has its message, which differs between Designate's API and PowerDNS's.
    message_field: &'static str,
}

impl Reply {
    pub(super) fn new(request: &Request, status: u16, headers: Vec<(String, String)>, text: String) -> Self {
        let body = serde_json::from_str(&text).unwrap_or_default();
        let message_field = if request.path.starts_with("/api") { "error" } else { "message" };
        Self { status, text, body, log: None, headers, request: request.summary(), message_field }
    }

    pub(super) fn local(
        request: &Request,
        sent: Result<ordain::internal::http::Reply, impl fmt::Display>,
    ) -> Self {
        let reply = sent.unwrap_or_else(|error| panic!("{}: {error}", request.summary()));
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let headers = reply.headers.iter().map(|(name, value)| (name.to_string(), text(value.as_bytes())));
        Self::new(request, reply.status.as_u16(), headers.collect(), text(&reply.body))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

    #[track_caller]
    pub(crate) fn id(&self) -> String {
        self["id"].as_str().unwrap_or_else(|| panic!("expected an id: {self:?}")).to_owned()
    }

    /// One field of every item of a list.
    pub(crate) fn column(&self, collection: &str, field: &str) -> Vec<String> {
        let items = self[collection].as_array().unwrap_or_else(|| panic!("expected {collection}: {self:?}"));
        items.iter().map(|item| item[field].as_str().unwrap().to_owned()).collect()
    }

    fn message(&self) -> &str {
        self[self.message_field].as_str().unwrap_or_default()
    }

    #[track_caller]
    fn check(self, holds: impl FnOnce(&Self) -> bool, expected: impl fmt::Display) -> Self {
        assert!(holds(&self), "expected {expected}: {self:?}");
        self
    }

    #[track_caller]
    pub(crate) fn is(self, status: u16) -> Self {
        self.check(|reply| reply.status == status, status)
    }

    /// Asserts any 2xx status.
    #[track_caller]
    pub(crate) fn succeeds(self) -> Self {
        self.check(|reply| (200..300).contains(&reply.status), "success")
    }

    /// The body of a success, or `Err` with that of a refusal. Asserts that it is no server error.
    #[track_caller]
    pub(crate) fn outcome(self) -> Result<Value, Value> {
        let reply = self.check(|reply| reply.status < 500, "no server error");
        if reply.status < 300 { Ok(reply.body) } else { Err(reply.body) }
    }

    /// Asserts that the error's message contains `text`.
    #[track_caller]
    pub(crate) fn says(self, text: &str) -> Self {
        self.check(|reply| reply.message().contains(text), format!("a message with {text:?}"))
    }

    /// Asserts that any part of the body contains `text`.
    #[track_caller]
    pub(crate) fn mentions(self, text: &str) -> Self {
        self.check(|reply| reply.text.contains(text), format!("a body with {text:?}"))
    }

    /// Asserts a top-level field of the body.
    #[track_caller]
    pub(crate) fn has(self, field: &str, value: impl Into<Value>) -> Self {
        let value = value.into();
        self.check(|reply| reply[field] == value, format!("{field} = {value}"))
    }

    /// Asserts the status and type of an error in Designate's form.
    #[track_caller]
    pub(crate) fn refused(self, status: u16, kind: &str) -> Self {
        self.is(status).has("type", kind).has("code", status)
    }

    /// Like `refused`, with the exact message.
    #[track_caller]
    pub(crate) fn refused_saying(self, status: u16, kind: &str, message: &str) -> Self {
        self.refused(status, kind).has("message", message)
    }

    /// Like `refused_saying`, but the message may continue with a colon and the rule.
    #[track_caller]
    pub(crate) fn refused_explaining(self, status: u16, kind: &str, message: &str) -> Self {
        let is_rule = |rest: &str| rest.is_empty() || rest.starts_with(": ");
        let explains = |reply: &Self| reply.message().strip_prefix(message).is_some_and(is_rule);
        self.refused(status, kind).check(explains, message)
    }

    /// Asserts a quota error that begins as Designate's does for these resources.
    #[track_caller]
    pub(crate) fn over_quota(self, resources: &str) -> Self {
        let start = format!("Quota exceeded for {resources}. The limit is ");
        self.refused(413, "over_quota").check(|reply| reply.message().starts_with(&start), &start)
    }
}

impl Index<&str> for Reply {
    type Output = Value;

    fn index(&self, field: &str) -> &Value {
        &self.body[field]
    }
}

impl fmt::Debug for Reply {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let log = self.log.as_ref().and_then(|file| std::fs::read_to_string(file).ok()).unwrap_or_default();
        write!(out, "{}\nreturned {} {:.4000}\n{log}", self.request, self.status, self.text)
    }
}
