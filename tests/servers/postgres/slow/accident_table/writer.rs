//! A client that adds numbered names to one zone, through each API in turn.
//!
//! Invariant: each attempt has a new number, so a later change never brings back a name that was lost.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde_json::json;

use super::site::Site;
use crate::support::client::Request;
use crate::support::http::try_exchange;
use crate::support::wait::{until, until_some};

pub(super) const ZONE: &str = "busy.example.";
pub(super) const ADDRESS: &str = "192.0.2.100";
const PAUSE: Duration = Duration::from_millis(300);

#[derive(Debug, Default)]
pub(super) struct Progress {
    /// The number of attempts that have begun, and so that of the next name.
    begun: usize,
    /// In ascending order.
    pub(super) acknowledged: Vec<usize>,
    /// The changes that the accident may lose.
    pub(super) expendable: Range<usize>,
    is_stopped: bool,
}

pub(super) struct Writer {
    pub(super) progress: Arc<Mutex<Progress>>,
    api_count: usize,
    thread: Option<JoinHandle<()>>,
}

pub(super) fn name(number: usize) -> String {
    format!("n{number}.{ZONE}")
}

impl Writer {
    pub(super) fn start(site: &Site) -> Self {
        let zone = site.read(&format!("zone show {ZONE}"));
        let path = format!("/v2/zones/{}/recordsets", zone["id"].as_str().unwrap());
        let apis = Vec::from_iter(site.hosts().iter().map(|host| (host.api, host.path("admin.token"))));
        let (api_count, progress) = (apis.len(), Arc::default());
        let shared = Arc::clone(&progress);
        Self { progress, api_count, thread: Some(thread::spawn(move || write(&apis, &path, &shared))) }
    }

    /// Waits for a change that begins after this call, and returns its number.
    pub(super) fn until_next_change(&self) -> usize {
        let next = self.progress.lock().unwrap().begun;
        until_some("the writer's next change", || {
            self.progress.lock().unwrap().acknowledged.last().copied().filter(|last| *last >= next)
        })
    }

    pub(super) fn until_each_api_takes_a_change(&self) {
        let next = self.progress.lock().unwrap().begun;
        for api in 0..self.api_count {
            until(&format!("API {api} to take a change"), || {
                let progress = self.progress.lock().unwrap();
                progress.acknowledged.iter().any(|number| *number >= next && number % self.api_count == api)
            });
        }
    }

    /// Allows the loss of the changes after `last_kept` that have begun by now.
    pub(super) fn allow_loss(&self, last_kept: usize) {
        let mut progress = self.progress.lock().unwrap();
        progress.expendable = last_kept + 1..progress.begun;
    }

    /// Returns the names that must exist.
    pub(super) fn stop(mut self) -> Vec<String> {
        self.progress.lock().unwrap().is_stopped = true;
        self.thread.take().unwrap().join().unwrap();
        let progress = self.progress.lock().unwrap();
        let kept = progress.acknowledged.iter().filter(|number| !progress.expendable.contains(*number));
        kept.copied().map(name).collect()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.progress.lock().unwrap().is_stopped = true;
    }
}

fn write(apis: &[(SocketAddr, PathBuf)], path: &str, progress: &Mutex<Progress>) {
    for (number, (api, token_file)) in apis.iter().cycle().enumerate() {
        {
            let mut progress = progress.lock().unwrap();
            if progress.is_stopped {
                return;
            }
            progress.begun = number + 1;
        }
        // The operator replaces the token if the accident loses it.
        let token = std::fs::read_to_string(token_file).unwrap_or_default();
        let body = json!({"name": name(number), "type": "A", "records": [ADDRESS]});
        let request =
            Request::new("POST", path, body.to_string().into()).with(&[("X-Auth-Token", token.trim())]);
        if try_exchange(*api, &request).is_some_and(|reply| reply.status == 202) {
            progress.lock().unwrap().acknowledged.push(number);
        }
        thread::sleep(PAUSE);
    }
}
