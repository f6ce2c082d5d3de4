//! Requests to an API that may be killed at any moment.
//!
//! Invariants: a change is sent once; a question is asked until it is answered; every wait is bounded.

use std::net::{SocketAddr, TcpStream};
use std::thread;
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use crate::support::part::{Answer, ask};

/// Most that is waited for anything.
pub(crate) const PATIENCE: Duration = Duration::from_secs(180);
const PAUSE: Duration = Duration::from_millis(10);

/// What became of a change.
#[derive(Debug)]
pub(crate) enum Heard {
    /// It was acknowledged.
    Done(Value),
    /// It was certainly not done.
    Refused(u16, String),
    /// It may have been done.
    Unclear,
}

/// Sends a change as soon as somebody listens.
pub(crate) fn send(api: SocketAddr, method: &str, path: &str, body: &Value) -> Heard {
    until("somebody to listen", || TcpStream::connect(api).ok());
    let text = if body.is_null() { String::new() } else { body.to_string() };
    match ask(api, method, path, &[], &text) {
        Some(answer) if answer.status < 300 => Heard::Done(answer.json()),
        Some(answer) if answer.status < 500 => Heard::Refused(answer.status, answer.body),
        _ => Heard::Unclear,
    }
}

/// Asks until there is an answer that is no complaint of the service about itself.
pub(crate) fn get(api: SocketAddr, path: &str) -> Answer {
    until(path, || ask(api, "GET", path, &[("Accept", "*/*")], "").filter(|answer| answer.status < 500))
}

/// Looks until there is something.
#[track_caller]
pub(crate) fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        thread::sleep(PAUSE);
    }
}
