//! Shows the list of problems in the log and in the metric `ordain_findings`.
//!
//! A process with a serving central shows the whole list. Any other shows its own problems, which nothing else can
//! while the broker or every central is down.
//!
//! A problem is shown once it has lasted for a heartbeat, or for three if it is `service`, `host`, `instance`,
//! `health` or `task`. A task that has failed is tried again at each heartbeat, so its problem ends with its cause.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::check::{Check, Level};
use ordain_domain::service::problems::finding::{Finding, Streaks};
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Health;
use ordain_store::Store;
use parking_lot::Mutex;

use super::Assembly;
use super::heartbeat::Setup;
use crate::actors::central::FindingsReader;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::status::within_time_limit;

/// A problem is shown once this many reads in a row have found it. After a start or an outage, the other processes
/// need time to connect and to send their heartbeats.
const fn reads(check: Check) -> u32 {
    if matches!(check, Check::Service | Check::Host | Check::Instance | Check::Health | Check::Task) {
        4
    } else {
        2
    }
}

struct Monitor {
    store: Arc<OnceLock<Store>>,
    reader: FindingsReader,
    clock: Clock,
    host: String,
    health: Health,
    setup: Arc<Mutex<Setup>>,
    streaks: Streaks,
    shown: Arc<Mutex<Vec<Finding>>>,
}

impl Assembly {
    /// Starts to watch. Returns the place for central's database, to be filled once central serves.
    pub(super) fn watch_findings(&self) -> Arc<OnceLock<Store>> {
        let monitor = Monitor {
            store: Arc::default(),
            reader: FindingsReader::new(&self.config),
            clock: self.dependencies.clock,
            host: self.config.node.host.clone(),
            health: self.health.clone(),
            setup: Arc::clone(&self.setup),
            streaks: Streaks::default(),
            shown: Arc::default(),
        };
        let (store, shown) = (Arc::clone(&monitor.store), Arc::clone(&monitor.shown));
        self.telemetry.metrics.add_collector(move |samples| {
            let shown = shown.lock();
            let gauge = samples.gauge("ordain_findings", "Findings that need an operator's attention.");
            for (check, _) in Check::WATCHED {
                let count = shown.iter().filter(|one| one.check == *check).count();
                gauge.with(&[("check", check.name())], count as u64);
            }
        });
        let cadence = Cadence::exact(self.config.heartbeat_interval);
        let task = Periodic::new("findings", cadence, monitor, |monitor, _| {
            Box::pin(async move {
                monitor.update().await;
                Ok(Next::AtTick)
            })
        });
        self.repeat_until_drain(task.delayed());
        store
    }
}

impl Monitor {
    async fn update(&mut self) {
        let is_unhealthy = !self.health.failing_for(Duration::ZERO).is_empty();
        self.setup.lock().tasks.check(&self.host, is_unhealthy);
        let (reader, now) = (self.reader, self.clock.now());
        let mut stored = None;
        if let Some(store) = self.store.get() {
            let read = within_time_limit(async { Ok(reader.read(store, now).await?) });
            stored = Some(read.await.unwrap_or_else(|unreadable| vec![unreadable]));
        }
        let mut found =
            causes::combine(stored, &self.host, &self.health.failing_for(reader.heartbeat_interval));
        let is_outage = found.iter().any(|one| one.check.stops_a_process());
        // No heartbeat reaches the database in an outage, which is when DNS depends on the local copy.
        if is_outage && found.iter().all(|one| one.check != Check::LocalCopy) {
            let setup = self.setup.lock();
            found.extend(setup.copy_findings.iter().filter(|one| one.check == Check::LocalCopy).cloned());
        }
        let found = self.streaks.lasting(found, reads);
        // The list must not look empty while an outage replaces the entries that it hides.
        if found.is_empty() && is_outage {
            return;
        }
        let before = std::mem::replace(&mut *self.shown.lock(), found.clone());
        log_changes(&before, &found);
    }
}

fn log_changes(before: &[Finding], now: &[Finding]) {
    let lacks = |list: &[Finding], one: &Finding| !list.iter().any(|known| known.is_same_problem(one));
    for Finding { check, problem, fix, .. } in now.iter().filter(|one| lacks(before, one)) {
        let (message, _) = log_messages(*check);
        match check.level() {
            Level::Critical => tracing::error!(check = check.name(), problem, fix, "{message}"),
            _ => tracing::warn!(check = check.name(), problem, fix, "{message}"),
        }
    }
    for Finding { check, problem, .. } in before.iter().filter(|one| lacks(now, one)) {
        let (_, message) = log_messages(*check);
        tracing::info!(check = check.name(), problem, "{message}");
    }
    if now.is_empty() && !before.is_empty() {
        tracing::info!("deployment has no findings any more");
    }
}

/// The messages for the beginning and the end of a problem. Sites may match on those of earlier releases.
const fn log_messages(check: Check) -> (&'static str, &'static str) {
    match check {
        Check::NameServer => ("name server is failing", "name server has recovered"),
        Check::Backup => ("backup is overdue", "backup is no longer overdue"),
        Check::Certificates => ("certificate needs renewal", "certificate no longer needs renewal"),
        Check::Clock | Check::Policy | Check::PoolFile => {
            ("deployment is misconfigured", "problem has ended")
        }
        _ => ("deployment has a problem", "problem has ended"),
    }
}
