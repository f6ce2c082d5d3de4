//! HTTP client for an API that may be killed at any moment.
//!
//! Invariants: writes are sent once, reads are retried until they are answered, and every wait is bounded.

use std::net::{SocketAddr, TcpStream};

use serde_json::Value;

use crate::support::client::Request;
use crate::support::http::{try_exchange, try_request};
use crate::support::reply::Reply;
use crate::support::wait::until_some;

/// The outcome of a write.
#[derive(Debug)]
pub(crate) enum Heard {
    /// Acknowledged.
    Done(Value),
    /// Rejected, so certainly not applied.
    Refused(u16, String),
    /// Possibly applied.
    Unclear,
}

/// Waits until the API accepts connections, then sends a write once.
pub(crate) fn send(api: SocketAddr, method: &str, path: &str, body: &Value) -> Heard {
    until_some("the API to listen", || TcpStream::connect(api).ok());
    let text = if body.is_null() { String::new() } else { body.to_string() };
    match try_request(api, method, path, &text) {
        Some(answer) if answer.status < 300 => Heard::Done(answer.body),
        Some(answer) if answer.status < 500 => Heard::Refused(answer.status, answer.text),
        _ => Heard::Unclear,
    }
}

/// Retries a GET until it gets a response other than 5xx.
pub(crate) fn get(api: SocketAddr, path: &str) -> Reply {
    let request = Request::new("GET", path, Vec::new()).with(&[("Accept", "*/*")]);
    until_some(path, || try_exchange(api, &request).filter(|reply| reply.status < 500))
}
