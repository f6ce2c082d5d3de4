//! An open-loop stream of changes.
//!
//! Invariants: changes start at a fixed rate, regardless of responses, and are bounded in number. A response that is
//! neither an acknowledgement nor a 5xx is a violation.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::sync::{OwnedRwLockReadGuard, OwnedSemaphorePermit, RwLock, Semaphore};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::http::{CallOutcome, Client};
use crate::oracle::{Change, Oracle, Verdict};

/// More than ten seconds of unanswered changes.
const MAX_IN_FLIGHT: usize = 2000;
/// Every nth change is polled until it is ACTIVE.
const WATCHED: usize = 10;
/// Bounds concurrent polling, which would otherwise add load to a slow cluster.
const MAX_POLLERS: usize = 50;
/// The time limit for polling one change.
const WATCH: Duration = Duration::from_secs(180);

/// What a change holds until the oracle has its outcome.
type InFlight = (OwnedSemaphorePermit, OwnedRwLockReadGuard<()>);

/// The measurements of one change.
#[derive(Debug, Clone)]
pub(crate) struct Sample {
    /// When it was sent, since the run began.
    pub(crate) at: Duration,
    /// How long its answer took.
    pub(crate) took: Duration,
    /// What kind of failure the client saw, if any.
    pub(crate) failure: Option<String>,
    /// The time from the request until ACTIVE; `None` if it was not polled.
    pub(crate) active: Option<Duration>,
}

/// What the clients share.
#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) client: Client,
    pub(crate) oracle: Mutex<Oracle>,
    pub(crate) samples: Mutex<Vec<Sample>>,
    /// Answers that no fault excuses.
    pub(crate) wrong: Mutex<Vec<String>>,
    begun: Instant,
    tasks: TaskTracker,
    permit: Arc<Semaphore>,
    /// Each change in flight holds a read lock.
    gate: Arc<RwLock<()>>,
    pollers: Semaphore,
}

impl Load {
    pub(crate) fn new(client: Client, oracle: Oracle) -> Arc<Self> {
        Arc::new(Self {
            client,
            oracle: Mutex::new(oracle),
            samples: Mutex::default(),
            wrong: Mutex::default(),
            begun: Instant::now(),
            tasks: TaskTracker::new(),
            permit: Arc::new(Semaphore::new(MAX_IN_FLIGHT)),
            gate: Arc::default(),
            pollers: Semaphore::new(MAX_POLLERS),
        })
    }

    /// Time since the run began.
    pub(crate) fn now(&self) -> Duration {
        self.begun.elapsed()
    }

    /// Holds new changes back until those in flight are answered, and then runs `step`.
    pub(crate) async fn between_changes(&self, step: impl FnOnce(&mut Oracle)) {
        let _closed = self.gate.write().await;
        step(&mut self.oracle.lock());
    }

    /// Creates the permanent zones in batches.
    pub(crate) async fn prepare(self: &Arc<Self>) -> anyhow::Result<()> {
        loop {
            let batch: Vec<_> = (0..16).map_while(|_| self.oracle.lock().first()).collect();
            if batch.is_empty() {
                return Ok(());
            }
            let sent = batch.into_iter().map(|change| Arc::clone(self).perform(change, None, false));
            futures::future::join_all(sent).await;
            let failed = self.samples.lock().iter().find_map(|sample| sample.failure.clone());
            anyhow::ensure!(failed.is_none(), "without any fault a zone was not created: {failed:?}");
        }
    }

    /// Sends `rate` changes a second until stopped, then waits for the responses.
    pub(crate) async fn run(self: Arc<Self>, rate: u32, stop: CancellationToken) {
        let mut tick = interval(Duration::from_secs(1) / rate);
        tick.set_missed_tick_behavior(MissedTickBehavior::Burst);
        let mut count = 0;
        loop {
            tokio::select! {
                _ = tick.tick() => {}
                () = stop.cancelled() => break,
            }
            let Ok(permit) = Arc::clone(&self.permit).try_acquire_owned() else {
                self.wrong.lock().push(format!("more than {MAX_IN_FLIGHT} changes are without an answer"));
                continue;
            };
            let open = Arc::clone(&self.gate).read_owned().await;
            let Some(change) = self.oracle.lock().next() else { continue };
            count += 1;
            let (this, watched) = (Arc::clone(&self), count % WATCHED == 0);
            self.tasks.spawn(this.perform(change, Some((permit, open)), watched));
        }
        self.tasks.close();
        self.tasks.wait().await;
    }

    async fn perform(self: Arc<Self>, change: Change, in_flight: Option<InFlight>, watched: bool) {
        let (method, path, body) = request(&change);
        let (at, sent) = (self.now(), Instant::now());
        let answer = self.client.send(method, &path, body.as_ref()).await;
        let took = sent.elapsed();
        let (verdict, failure, status_path) = self.judge(&change, &path, answer);
        self.oracle.lock().settle(&change, &verdict);
        let restores = self.restores();
        drop(in_flight);
        let active = match (status_path.filter(|_| watched), self.pollers.try_acquire()) {
            (Some(path), Ok(_poller)) => self.until_active(&path, sent, restores).await,
            _ => None,
        };
        self.oracle.lock().release(&change);
        self.samples.lock().push(Sample { at, took, failure, active });
    }

    /// Classifies a response: its verdict, its failure label, and the path to poll for its status.
    fn judge(
        &self,
        change: &Change,
        path: &str,
        answer: CallOutcome,
    ) -> (Verdict, Option<String>, Option<String>) {
        match answer {
            CallOutcome::Response { status: 202, body, .. } => {
                let id = body["id"].as_str().map(str::to_owned);
                let status_path = match change {
                    Change::CreateZone { .. } => id.as_ref().map(|id| format!("/v2/zones/{id}")),
                    Change::Create { .. } => id.as_ref().map(|id| format!("{path}/{id}")),
                    Change::Update { .. } => Some(path.to_owned()),
                    Change::DeleteZone { .. } | Change::Delete { .. } => None,
                };
                (Verdict::Done(id), None, status_path)
            }
            CallOutcome::Response { status, retry_after, body } if status >= 500 => {
                // HAProxy's error pages are not JSON.
                if status == 503 && !retry_after && !body.is_null() {
                    self.wrong.lock().push(format!("a 503 without Retry-After: {body}"));
                }
                let kind = body["type"].as_str().unwrap_or("HAProxy");
                (Verdict::Unclear, Some(format!("{status} {kind}")), None)
            }
            CallOutcome::Response { status, body, .. } => {
                self.wrong.lock().push(format!("{status} for {change:?}: {body}"));
                (Verdict::Unclear, Some(status.to_string()), None)
            }
            CallOutcome::Lost => (Verdict::Unclear, Some(String::from("connection lost")), None),
            CallOutcome::Hung => {
                self.wrong.lock().push(format!("no answer at all for {change:?}"));
                (Verdict::Unclear, Some(String::from("no answer")), None)
            }
        }
    }

    fn restores(&self) -> usize {
        self.oracle.lock().losses.restores
    }

    /// Returns `None` after a further restore, which may have undone the change.
    async fn until_active(&self, path: &str, since: Instant, restores: usize) -> Option<Duration> {
        let mut pause = Duration::from_millis(10);
        while since.elapsed() < WATCH {
            if self.restores() != restores {
                return None;
            }
            if let CallOutcome::Response { status: 200, body, .. } = self.client.send("GET", path, None).await
                && body["status"] == "ACTIVE"
            {
                break;
            }
            sleep(pause).await;
            pause = (pause * 3 / 2).min(Duration::from_millis(500));
        }
        Some(since.elapsed())
    }
}

fn request(change: &Change) -> (&'static str, String, Option<Value>) {
    match change {
        Change::CreateZone { name, .. } => {
            ("POST", String::from("/v2/zones"), Some(json!({"name": name, "email": "admin@example.org"})))
        }
        Change::DeleteZone { id, .. } => ("DELETE", format!("/v2/zones/{id}"), None),
        Change::Create { zone_id, name, kind, records, .. } => {
            let body = json!({"name": name, "type": kind, "records": records});
            ("POST", format!("/v2/zones/{zone_id}/recordsets"), Some(body))
        }
        Change::Update { zone_id, id, records, .. } => {
            ("PUT", format!("/v2/zones/{zone_id}/recordsets/{id}"), Some(json!({"records": records})))
        }
        Change::Delete { zone_id, id, .. } => {
            ("DELETE", format!("/v2/zones/{zone_id}/recordsets/{id}"), None)
        }
    }
}
