//! A client that writes continuously and remembers what was acknowledged.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::support::http::try_request;

const PAUSE: Duration = Duration::from_millis(40);
/// Requests per zone: its creation, then its recordsets.
pub(super) const WRITES_PER_ZONE: usize = 25;

/// Acknowledged content by zone id: the zone's name, and the names of its TXT recordsets.
pub(super) type Acknowledged = BTreeMap<String, (String, Vec<String>)>;

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    acknowledged: Mutex<Acknowledged>,
    /// Responses that an upgrade does not explain.
    errors: Mutex<Vec<String>>,
}

/// Creates zones and recordsets until it is finished or dropped, alternating between the APIs.
pub(super) struct Writer {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Writer {
    pub(super) fn start(apis: [SocketAddr; 2]) -> Self {
        let shared = Arc::new(Shared::default());
        let theirs = Arc::clone(&shared);
        Self { shared, thread: Some(thread::spawn(move || theirs.run(apis))) }
    }

    pub(super) fn acknowledged(&self) -> Acknowledged {
        assert_eq!(*self.shared.errors.lock(), [""; 0]);
        self.shared.acknowledged.lock().clone()
    }

    pub(super) fn finish(mut self) -> Acknowledged {
        self.shared.stop.store(true, Ordering::Relaxed);
        self.thread.take().unwrap().join().unwrap();
        self.acknowledged()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
    }
}

impl Shared {
    fn run(&self, apis: [SocketAddr; 2]) {
        let mut zone: Option<(String, String)> = None;
        // Every request has a new name, so one with an unknown outcome needs no retry.
        for n in (0..).take_while(|_| !self.stop.load(Ordering::Relaxed)) {
            thread::sleep(PAUSE);
            let api = apis[n % 2];
            if let Some((id, origin)) = zone.as_ref().filter(|_| n % WRITES_PER_ZONE != 0) {
                let name = format!("r{n}.{origin}");
                let body = json!({"name": name, "type": "TXT", "records": ["upgrade"]});
                if self.create(api, &format!("/v2/zones/{id}/recordsets"), &body).is_some() {
                    self.acknowledged.lock().get_mut(id).unwrap().1.push(name);
                }
            } else {
                zone = None;
                let name = format!("z{n}.example.org.");
                if let Some(id) =
                    self.create(api, "/v2/zones", &json!({"name": name, "email": "a@example.org"}))
                {
                    self.acknowledged.lock().insert(id.clone(), (name.clone(), Vec::new()));
                    zone = Some((id, name));
                }
            }
        }
    }

    /// The id of what was created. `None` if that API is restarting or the request failed.
    fn create(&self, api: SocketAddr, path: &str, body: &Value) -> Option<String> {
        let answer = try_request(api, "POST", path, &body.to_string())?;
        match answer.status {
            201 | 202 => return Some(answer.body["id"].as_str().unwrap().to_owned()),
            503 | 504 => {}
            _ => self.errors.lock().push(format!("POST {path} {body}: {}", answer.text)),
        }
        None
    }
}
