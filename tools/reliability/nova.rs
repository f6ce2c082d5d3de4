//! A steady stream of Nova's notifications for the two sinks.
//!
//! Invariants: instances are created at a fixed rate. One is deleted only after its record was seen, so a deletion
//! cannot hide a lost creation.

use std::collections::HashSet;
use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use parking_lot::Mutex;
use serde_json::json;
use tokio::time::{Instant, interval, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::cluster::Cluster;
use crate::events::{enveloped, instance_created, instance_deleted};
use crate::http::CallOutcome;
use crate::ledger::{self, Event, Fate, Ledger, ZONE};
use crate::load::Load;
use crate::oracle::Zone;
use crate::publisher::Publisher;

const SINKS: [&str; 2] = ["sink1", "sink2"];
/// Every nth instance is polled until its record is ACTIVE, and deleted [`LIFETIME`] later.
const DELETED: u32 = 4;
const LIFETIME: Duration = Duration::from_secs(5);
/// The time limit for the sinks to apply what the broker has confirmed, while no fault is in effect.
const CATCH_UP: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct Nova {
    pub(crate) ledger: Mutex<Ledger>,
    /// For each polled instance: when it was published, and the time until its record was ACTIVE.
    pub(crate) samples: Mutex<Vec<(Duration, Duration)>>,
    load: Arc<Load>,
    publisher: Publisher,
    zone_id: String,
}

impl Nova {
    /// Creates the sinks' zone and queue, and restarts the sinks with the handler `nova_fixed`.
    pub(crate) async fn prepare(cluster: &Cluster, load: Arc<Load>) -> anyhow::Result<Arc<Self>> {
        let zone = json!({"name": ZONE, "email": "admin@example.org"});
        let zone_id = match load.client.send("POST", "/v2/zones", Some(&zone)).await {
            CallOutcome::Response { status: 202, body, .. } => {
                body["id"].as_str().context("a zone without an id")?.to_owned()
            }
            other => anyhow::bail!("{ZONE} was not created: {other:?}"),
        };
        let publisher =
            Publisher::new(cluster.brokers()?).await.context("cannot declare the sinks' queue")?;
        for sink in SINKS {
            let path = cluster.folder().join(format!("{sink}.toml"));
            let mut file = std::fs::OpenOptions::new().append(true).open(path)?;
            writeln!(file, "\n[sink]\nenabled_notification_handlers = [\"nova_fixed\"]")?;
            writeln!(file, "handlers.nova_fixed.zone_id = \"{zone_id}\"")?;
        }
        cluster.script(&["restart", SINKS[0], SINKS[1]]).await?;
        cluster.script(&["up"]).await?;
        Ok(Arc::new(Self { ledger: Mutex::default(), samples: Mutex::default(), load, publisher, zone_id }))
    }

    /// Creates `rate` instances a second until stopped, then waits for the confirms.
    pub(crate) async fn run(self: Arc<Self>, rate: u32, stop: CancellationToken) {
        let (mut tick, tasks) = (interval(Duration::from_secs(1) / rate), TaskTracker::new());
        for instance in 1.. {
            if stop.run_until_cancelled(tick.tick()).await.is_none() {
                break;
            }
            tasks.spawn(Arc::clone(&self).live(instance, stop.clone()));
        }
        tasks.close();
        tasks.wait().await;
    }

    /// Publishes the notifications of one instance.
    async fn live(self: Arc<Self>, instance: u32, stop: CancellationToken) {
        let at = self.load.now();
        let creation = self.publish(instance, Event::Create).await;
        if !instance.is_multiple_of(DELETED) || !self.until_active(instance, creation, &stop).await {
            return;
        }
        self.samples.lock().push((at, self.load.now() - at));
        if stop.run_until_cancelled(sleep(LIFETIME)).await.is_some() {
            self.publish(instance, Event::Delete).await;
        }
    }

    /// Returns the notification's number in the ledger.
    async fn publish(&self, instance: u32, event: Event) -> usize {
        let id = format!("instance-{instance}");
        let notification = match event {
            Event::Create => {
                instance_created(&id, &ledger::hostname(instance), &[&ledger::address(instance)])
            }
            Event::Delete => instance_deleted(&id),
        };
        let number = self.ledger.lock().add(instance, event);
        let confirmed = self.publisher.publish(&enveloped(&notification)).await;
        self.ledger.lock().settle(number, confirmed);
        number
    }

    /// Polls an instance's record. Returns false once the run ends or the record is no longer due.
    async fn until_active(&self, instance: u32, creation: usize, stop: &CancellationToken) -> bool {
        let path = format!("/v2/zones/{}/recordsets?name={}", self.zone_id, ledger::name(instance));
        let mut pause = Duration::from_millis(10);
        while !stop.is_cancelled() && self.ledger.lock().fate(creation) == Fate::Applied {
            if self.load.client.get(&path).await.is_ok_and(|list| list["recordsets"][0]["status"] == "ACTIVE")
            {
                return true;
            }
            sleep(pause).await;
            pause = (pause * 3 / 2).min(Duration::from_millis(500));
        }
        false
    }

    /// Waits until the API shows the effect of every notification so far, and returns the number of the next one.
    ///
    /// A fault that may lose notifications calls this first, so that it excuses no earlier loss.
    pub(crate) async fn catch_up(&self) -> usize {
        let (end, since) = (self.ledger.lock().position(), Instant::now());
        let path = format!("/v2/zones/{}/recordsets?limit=1000", self.zone_id);
        loop {
            let outstanding = match self.load.client.list(&path, "recordsets").await {
                Ok(sets) => {
                    let names: HashSet<_> =
                        sets.iter().filter_map(|set| set["name"].as_str()).map(str::to_owned).collect();
                    self.ledger.lock().outstanding(end, &names)
                }
                Err(error) => vec![format!("{error:#}")],
            };
            if outstanding.is_empty() {
                return end;
            }
            if since.elapsed() > CATCH_UP {
                let wrong =
                    format!("notifications without effect after {CATCH_UP:?}: {}", outstanding.join(", "));
                self.load.wrong.lock().push(wrong);
                return end;
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Records that the notifications from number `first` until now may be lost, and returns the next number.
    pub(crate) fn doubt_since(&self, first: usize) -> usize {
        let mut ledger = self.ledger.lock();
        let end = ledger.position();
        ledger.set_fate(first..end, Fate::Unknown);
        end
    }

    /// The expected state of the sinks' zone.
    pub(crate) fn zone(&self) -> Zone {
        Zone::existing(ZONE, &self.zone_id, self.ledger.lock().slots())
    }
}
