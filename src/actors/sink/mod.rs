//! The sink service, which turns notifications of Nova, Neutron and other services into managed records.
//!
//! A handler maps an event to the complete state of one resource. The sink sends the states of up to 32 events to
//! central, which applies them under the zone's lock. The rules for ordering and sharing are in `domain::sink`, and the
//! queues are consumed in `transport::amqp::listener`.
//!
//! A batch that fails, or takes over 30 seconds, is retried in halves. The producer's task `inbox_trim` removes the
//! tombstones of deleted resources after `tombstone_ttl`.
//!
//! Invariants:
//! - A notification is acknowledged only after central has committed its changes, or once it is dead-lettered.
//! - An unavailable central or a database error never causes a dead letter: the notification waits.
//! - The sink keeps no state besides zone names, so any number of instances can share a queue.

pub mod api;
mod change;
mod handlers;
mod notification;
pub(crate) mod plan;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ordain_config::Settings;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::problems::fault_kinds;
use ordain_domain::sink::ResourceState;
use ordain_runtime::clock::Clock;
use ordain_runtime::telemetry::metrics::Samples;
use parking_lot::Mutex;

use self::api::{Effect, Inject, Report};
pub use self::change::{Change, Fields, Target};
pub use self::handlers::{Handler, Handlers};
pub use self::notification::{Malformed, Notification};
pub(crate) use self::plan::Planner;
use crate::actors::central::api::Central;
use crate::actors::central::api::sink::{Applied, ApplyResources, Outcome};
use crate::transport::amqp::listener::Receiver;
use crate::transport::{Cx, Fault, FaultCode, Handle, ServiceRef};

/// Timeout for one batch, which is then tried again in smaller parts.
const BATCH_TIMEOUT: Duration = Duration::from_secs(30);

/// One sink instance.
#[derive(Debug)]
#[doc(hidden)]
pub struct SinkService {
    planner: Planner,
    central: ServiceRef<Central>,
    clock: Clock,
    tombstone_ttl: Duration,
    dry_run: bool,
    /// A zone's name never changes.
    zone_names: Mutex<BTreeMap<ZoneId, Name>>,
    handled: AtomicU64,
    ignored: AtomicU64,
    rejected: AtomicU64,
}

impl SinkService {
    /// Creates a sink that runs the handlers of `planner`.
    #[must_use]
    pub fn from_settings(
        settings: &Settings,
        planner: Planner,
        central: ServiceRef<Central>,
        clock: Clock,
    ) -> Self {
        Self {
            planner,
            central,
            clock,
            tombstone_ttl: settings.sink.tombstone_ttl,
            dry_run: false,
            zone_names: Mutex::default(),
            handled: AtomicU64::new(0),
            ignored: AtomicU64::new(0),
            rejected: AtomicU64::new(0),
        }
    }

    /// Makes central report the effects of notifications without committing them.
    #[must_use]
    pub fn dry_run(self) -> Self {
        Self { dry_run: true, ..self }
    }

    /// Counts of the notifications from the broker, for the heartbeat.
    #[must_use]
    pub fn stats(&self) -> BTreeMap<String, String> {
        [
            ("events_handled", &self.handled),
            ("events_ignored", &self.ignored),
            ("events_rejected", &self.rejected),
        ]
        .map(|(name, count)| (name.to_owned(), count.load(Ordering::Relaxed).to_string()))
        .into()
    }

    pub(crate) fn collect(&self, samples: &mut Samples) {
        let events = samples.counter("ordain_sink_events", "Notifications from the broker.");
        for (outcome, count) in
            [("handled", &self.handled), ("ignored", &self.ignored), ("rejected", &self.rejected)]
        {
            events.with(&[("outcome", outcome)], count.load(Ordering::Relaxed));
        }
    }

    /// Processes message bodies, with one transaction per zone, and returns a report for each.
    ///
    /// # Errors
    /// If central is unavailable. Some changes may have been made, and it is safe to try again.
    pub async fn process(&self, cx: &Cx, bodies: &[&[u8]]) -> Result<Vec<Report>, Fault> {
        let zones: BTreeSet<ZoneId> = self.planner.zones().collect();
        let mut names = BTreeMap::new();
        for zone in &zones {
            names.insert(*zone, self.zone_name(cx, *zone).await?);
        }
        let zone_name = |zone| names.get(&zone).cloned().unwrap_or_else(|| Err(format!("no zone {zone}")));
        let mut reports: Vec<Report> =
            bodies.iter().map(|body| self.planner.plan(body, self.clock.now(), zone_name)).collect();
        for zone in zones {
            let is_here =
                |effect: &Effect| self.planner.zone_of(&effect.state.resource.handler) == Some(zone);
            let effects = reports.iter().flat_map(|report| &report.effects).filter(|effect| is_here(effect));
            let states = effects.map(|effect| effect.state.clone()).collect();
            let mut outcomes = self.apply(cx, zone, states).await?.into_iter();
            for Report { effects, problems, .. } in &mut reports {
                for (effect, outcome) in
                    effects.iter_mut().filter(|effect| is_here(effect)).zip(&mut outcomes)
                {
                    let handler = &effect.state.resource.handler;
                    let reasons = outcome.as_ref().map_or_else(std::slice::from_ref, |done| &done.conflicts);
                    problems.extend(reasons.iter().map(|reason| format!("{handler}: {reason}")));
                    effect.outcome = outcome.ok();
                }
            }
        }
        Ok(reports)
    }

    /// The zone's name, or the reason why the zone cannot be used.
    async fn zone_name(&self, cx: &Cx, zone: ZoneId) -> Result<Result<Name, String>, Fault> {
        let cached = self.zone_names.lock().get(&zone).cloned();
        if let Some(name) = cached {
            return Ok(Ok(name));
        }
        let name = self.call(cx, zone, Vec::new()).await?.map(|applied| applied.zone_name);
        if let Ok(name) = &name {
            self.zone_names.lock().insert(zone, name.clone());
        }
        Ok(name)
    }

    /// Returns an outcome or a refusal for each state. A refused batch is retried state by state.
    async fn apply(
        &self,
        cx: &Cx,
        zone: ZoneId,
        states: Vec<ResourceState>,
    ) -> Result<Vec<Result<Outcome, String>>, Fault> {
        if states.is_empty() {
            return Ok(Vec::new());
        }
        if let Ok(applied) = self.call(cx, zone, states.clone()).await? {
            return Ok(applied.outcomes.into_iter().map(Ok).collect());
        }
        let mut outcomes = Vec::with_capacity(states.len());
        for state in states {
            let applied = self.call(cx, zone, vec![state]).await?;
            outcomes.push(applied.map(|mut applied| applied.outcomes.pop().unwrap_or_default()));
        }
        Ok(outcomes)
    }

    /// The outer error is an outage, the inner one a refusal.
    async fn call(
        &self,
        cx: &Cx,
        zone_id: ZoneId,
        states: Vec<ResourceState>,
    ) -> Result<Result<Applied, String>, Fault> {
        let (tombstone_ttl, dry_run, is_probe) =
            (self.tombstone_ttl.as_secs(), self.dry_run, states.is_empty());
        match self.central.call(cx, ApplyResources { zone_id, states, tombstone_ttl, dry_run }).await {
            Ok(applied) => Ok(Ok(applied)),
            Err(fault) if is_outage(&fault, is_probe) => Err(fault),
            Err(fault) => Ok(Err(format!("zone {zone_id}: {fault}"))),
        }
    }
}

/// True if no event has caused the fault, so that none is rejected for it. A probe carries no events.
fn is_outage(fault: &Fault, is_probe: bool) -> bool {
    match fault.code {
        // A central that is not upgraded yet does not know the message.
        FaultCode::UnknownSchema => true,
        // An event that makes the handler panic must not hold up the others.
        FaultCode::Internal => is_probe || fault.kind == fault_kinds::UNKNOWN,
        code => code.is_silence(),
    }
}

impl Handle<Inject> for SinkService {
    async fn handle(&self, cx: &Cx, m: Inject) -> Result<Report, Fault> {
        Ok(self.process(cx, &[m.body.as_bytes()]).await?.pop().unwrap_or_default())
    }
}

impl Receiver for SinkService {
    async fn check(&self) -> Result<(), Fault> {
        for zone in self.planner.zones().collect::<BTreeSet<_>>() {
            if let Err(reason) = self.call(&Cx::system(BATCH_TIMEOUT), zone, Vec::new()).await? {
                tracing::error!(
                    reason,
                    "a handler's zone cannot be written; its events will be dead-lettered"
                );
            }
        }
        Ok(())
    }

    async fn receive(&self, bodies: &[&[u8]]) -> Result<Vec<Option<String>>, Fault> {
        let reports = self.process(&Cx::system(BATCH_TIMEOUT), bodies).await?;
        let rejection = |Report { event_type, effects, problems }| {
            let reason = (!problems.is_empty()).then(|| problems.join("; "));
            let counter = match &reason {
                Some(_) => &self.rejected,
                None if effects.is_empty() => &self.ignored,
                None => &self.handled,
            };
            counter.fetch_add(1, Ordering::Relaxed);
            tracing::debug!(event_type, ?effects, "notification processed");
            reason
        };
        Ok(reports.into_iter().map(rejection).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fault_that_an_event_can_cause_rejects_it() {
        for (fault, is_probe, expected) in [
            (Fault::timeout(), false, true),
            (Fault::internal(fault_kinds::UNKNOWN, "statement failed"), false, true),
            (Fault::internal("handler_panicked", ""), true, true),
            (Fault::internal("handler_panicked", ""), false, false),
            (Fault::invalid("bad_request", ""), false, false),
            (Fault::not_found("zone_not_found", ""), true, false),
        ] {
            assert_eq!(is_outage(&fault, is_probe), expected, "{fault}, {is_probe}");
        }
    }
}
