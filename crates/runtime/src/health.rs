//! Tracks the state of a process's dependencies, for health checks and the log.
//!
//! Invariants:
//! - A condition is logged when it changes and then at most once a minute, however often it is updated.
//! - No method waits for I/O.
//! - A failure reason must not contain secrets, because health reports are public.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ordain_domain::service::problems::own_host::{CopyState, DnsState};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The reason of a condition that has not been checked yet.
pub const STARTING: &str = "starting";
/// Interval at which a persisting failure is logged again.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);
/// Number of distinct failure reasons remembered for rate limiting.
const MAX_REASONS: usize = 16;

/// The health conditions of one process. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Health(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    parts: Mutex<BTreeMap<&'static str, Part>>,
    withdrawn: AtomicBool,
    draining: AtomicBool,
    dns: Mutex<Option<Dns>>,
}

/// The name server of the process.
#[derive(Debug, Clone, Copy, Default)]
struct Dns {
    answers: bool,
    may_lack_zones: bool,
    /// When it last read the changes in its database. `None` if it has only its local copy.
    read_at: Option<Instant>,
    /// On an edge: the time since a master last confirmed a zone, and when that was recorded.
    master_contact: Option<(Duration, Instant)>,
    has_expired_zones: bool,
    /// The state of the local copy, and when that was recorded.
    local_copy: Option<(CopyState, Instant)>,
}

#[derive(Debug, Default)]
struct Part {
    /// Why the dependency is unhealthy, or `None` while it is healthy.
    failure: Option<String>,
    complaint: Complaint,
}

/// A snapshot of the process's health.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// All conditions, sorted by name, each with its failure reason or `None` if healthy.
    pub parts: Vec<(&'static str, Option<String>)>,
    /// Clients should use another instance, because an operator withdrew this one or it is draining.
    pub withdrawn: bool,
}

impl Report {
    /// Returns true if all conditions are healthy and the process is not withdrawn.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        !self.withdrawn && self.parts.iter().all(|(_, failure)| failure.is_none())
    }
}

impl Health {
    /// Creates a healthy state with no conditions.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the named condition. A new one is unhealthy, with the reason "starting".
    #[must_use]
    pub fn condition(&self, name: &'static str) -> Condition {
        let initial = Part { failure: Some(String::from(STARTING)), complaint: Complaint::default() };
        self.0.parts.lock().entry(name).or_insert(initial);
        Condition { health: self.clone(), name }
    }

    /// Marks the process as shutting down. Cannot be undone.
    pub fn drain(&self) {
        self.0.draining.store(true, Ordering::Release);
    }

    /// Takes the process out of rotation, or puts it back.
    pub fn withdraw(&self, withdrawn: bool) {
        self.0.withdrawn.store(withdrawn, Ordering::Release);
    }

    /// Returns true if the process is withdrawn or draining.
    #[must_use]
    pub fn is_withdrawn(&self) -> bool {
        self.0.withdrawn.load(Ordering::Acquire) || self.0.draining.load(Ordering::Acquire)
    }

    /// Returns true if the named condition is registered and unhealthy.
    #[must_use]
    pub fn is_missing(&self, name: &str) -> bool {
        self.0.parts.lock().get(name).is_some_and(|part| part.failure.is_some())
    }

    /// Like [`Self::is_missing`], but false for a condition that has not been checked yet.
    pub fn has_failed(&self, name: &str) -> bool {
        self.0.parts.lock().get(name).is_some_and(|part| part.complaint.outage.is_some())
    }

    /// Returns the conditions that have failed for at least `time`, with their reasons.
    pub fn failing_for(&self, time: Duration) -> Vec<(&'static str, String)> {
        let lasts =
            |part: &Part| part.complaint.outage.as_ref().is_some_and(|outage| outage.since.elapsed() >= time);
        let parts = self.0.parts.lock();
        parts
            .iter()
            .filter(|(_, part)| lasts(part))
            .filter_map(|(name, part)| Some((*name, part.failure.clone()?)))
            .collect()
    }

    /// Records that the name server has just read the changes in its database.
    pub fn confirm_dns_data(&self, may_lack_zones: bool) {
        let mut dns = self.0.dns.lock();
        let dns = dns.get_or_insert_default();
        dns.read_at = Some(Instant::now());
        dns.may_lack_zones = may_lack_zones;
    }

    /// Records how long ago a master last confirmed a zone of this edge, and whether zones have expired since.
    pub fn set_edge_state(&self, since_contact: Option<Duration>, has_expired_zones: bool) {
        let mut dns = self.0.dns.lock();
        let dns = dns.get_or_insert_default();
        dns.master_contact = since_contact.map(|age| (age, Instant::now()));
        dns.has_expired_zones = has_expired_zones;
    }

    /// True if queries should come here.
    pub fn serves_zones(&self) -> bool {
        self.0.dns.lock().is_some_and(|dns| dns.answers && !dns.may_lack_zones && !dns.has_expired_zones)
    }

    pub fn set_local_copy(&self, state: Option<CopyState>) {
        self.0.dns.lock().get_or_insert_default().local_copy = state.map(|state| (state, Instant::now()));
    }

    pub fn set_dns_answers(&self, answers: bool) {
        if let Some(dns) = self.0.dns.lock().as_mut() {
            dns.answers = answers;
        }
    }

    /// The state of the name server, unless the process has none, or it has no data yet.
    pub fn dns(&self) -> Option<DnsState> {
        let Dns { answers, read_at, master_contact, local_copy, .. } = (*self.0.dns.lock())?;
        let local_copy = local_copy.map(|(state, at)| CopyState {
            age_seconds: state.age_seconds + at.elapsed().as_secs(),
            ..state
        });
        let data_age_seconds =
            read_at.map(|at| at.elapsed().as_secs()).or(local_copy.map(|copy| copy.age_seconds));
        let since_contact = master_contact.map(|(age, at)| age.saturating_add(at.elapsed()).as_secs());
        Some(DnsState { answers, data_age_seconds: data_age_seconds.max(since_contact), local_copy })
    }

    /// Returns a snapshot of all conditions.
    #[must_use]
    pub fn report(&self) -> Report {
        let parts = self.0.parts.lock();
        let parts = parts.iter().map(|(name, part)| (*name, part.failure.clone())).collect();
        Report { parts, withdrawn: self.is_withdrawn() }
    }
}

/// Handle for reporting the state of one dependency. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Condition {
    health: Health,
    name: &'static str,
}

impl Condition {
    /// Creates a standalone condition that is logged but appears in no health report.
    #[must_use]
    pub fn alone(name: &'static str) -> Self {
        Health::new().condition(name)
    }

    /// Marks the dependency as healthy.
    pub fn set_healthy(&self) {
        self.update(|part| {
            part.failure = None;
            if let Some(lasted) = part.complaint.settled() {
                tracing::info!(part = self.name, after = ?lasted, "dependency recovered");
            }
        });
    }

    /// Marks the dependency as unhealthy for `reason`.
    pub fn set_unhealthy(&self, reason: impl Into<String>) {
        let reason = reason.into();
        self.update(|part| {
            match part.complaint.about(&reason) {
                Some(Duration::ZERO) => tracing::warn!(part = self.name, reason, "dependency unavailable"),
                Some(lasted) => {
                    tracing::warn!(part = self.name, reason, since = ?lasted, "dependency still unavailable");
                }
                None => {}
            }
            part.failure = Some(reason);
        });
    }

    /// Removes the condition, once the process no longer depends on it.
    pub fn remove(&self) {
        self.health.0.parts.lock().remove(self.name);
    }

    fn update(&self, change: impl FnOnce(&mut Part)) {
        change(self.health.0.parts.lock().entry(self.name).or_default());
    }
}

/// Rate limiter for logging a recurring failure.
#[derive(Debug, Default)]
pub struct Complaint {
    outage: Option<Outage>,
}

#[derive(Debug)]
struct Outage {
    since: Instant,
    /// Each reason with the time it was last logged.
    logged: Vec<(String, Instant)>,
}

impl Complaint {
    /// Records a failure. If it should be logged, returns how long the outage has lasted, or zero for a new reason.
    /// Each reason is rate-limited separately.
    pub fn about(&mut self, reason: &str) -> Option<Duration> {
        let now = Instant::now();
        let outage = self.outage.get_or_insert_with(|| Outage { since: now, logged: Vec::new() });
        if let Some((_, last)) = outage.logged.iter_mut().find(|(known, _)| known == reason) {
            let due = now.saturating_duration_since(*last) >= REPEAT_INTERVAL;
            *last = if due { now } else { *last };
            return due.then(|| now.saturating_duration_since(outage.since));
        }
        if outage.logged.len() == MAX_REASONS {
            outage.logged.remove(0);
        }
        outage.logged.push((reason.to_owned(), now));
        Some(Duration::ZERO)
    }

    /// Records a success. Returns the duration of the outage that it ends, if any.
    pub fn settled(&mut self) -> Option<Duration> {
        self.outage.take().map(|outage| outage.since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn failure_is_logged_on_change_then_rate_limited() {
        let mut complaint = Complaint::default();
        assert_eq!(complaint.settled(), None);
        assert_eq!(complaint.about("refused"), Some(Duration::ZERO));
        let mut logged = 0;
        for _ in 0..600 {
            tokio::time::advance(Duration::from_secs(1)).await;
            logged += usize::from(complaint.about("refused").is_some());
        }
        assert_eq!(logged, 10);
        assert_eq!(complaint.about("wrong password"), Some(Duration::ZERO));
        assert_eq!(complaint.about("wrong password"), None);
        assert_eq!(complaint.about("refused"), None, "alternating reasons stay rate-limited");
        assert_eq!(complaint.settled(), Some(Duration::from_secs(600)));
        assert_eq!(complaint.settled(), None);
    }

    #[test]
    fn ready_requires_healthy_conditions_and_no_withdrawal() {
        let health = Health::new();
        assert!(health.report().is_ready());
        let (database, broker) = (health.condition("database"), health.condition("broker"));
        broker.set_healthy();
        assert_eq!(health.report().parts, [("broker", None), ("database", Some(String::from(STARTING)))]);
        database.set_unhealthy("refused");
        assert!(!health.report().is_ready());
        assert!(health.is_missing("database") && !health.is_missing("broker") && !health.is_missing("other"));
        database.set_healthy();
        assert!(health.report().is_ready());
        database.set_unhealthy("refused");
        database.remove();
        assert!(health.report().is_ready());
        health.withdraw(true);
        assert!(!health.report().is_ready());
        health.withdraw(false);
        assert!(health.report().is_ready());
        health.drain();
        health.withdraw(false);
        assert!(!health.report().is_ready() && health.is_withdrawn());
    }
}
