//! The gauges that come from the database. To add one, extend [`read`].
//!
//! Invariants:
//! - A scrape gets the last values read and never queries the database.
//! - Reading takes at most 2 % of one connection's time, unless that would leave the values older than ten minutes.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::time::Timestamp;
use ordain_domain::zone::alias::refresh::Phase;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Complaint;
use ordain_runtime::telemetry::metrics::{Metrics, Samples};
use ordain_store::repo::admin::gauges;
use ordain_store::repo::aliases;
use ordain_store::{Store, StoreError, Tx};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::actors::reconcile::Next;

/// The pause after a read, as a multiple of the time that it took.
const PAUSE_FACTOR: u32 = 50;
const MAX_PAUSE: Duration = Duration::from_secs(600);

/// Reads all gauges from one snapshot.
async fn read(tx: &mut dyn Tx, now: Timestamp) -> Result<Samples, StoreError> {
    let mut samples = Samples::default();

    let zones = gauges::zones(tx).await?;
    for (status, count) in [("ACTIVE", zones.active), ("PENDING", zones.pending), ("ERROR", zones.error)] {
        samples.gauge("ordain_zones", "Zones by status.").with(&[("status", status)], count);
    }
    let overdue = zones.earliest_due.map_or(Duration::ZERO, |due| now.since(due));
    samples
        .gauge("ordain_propagation_overdue_seconds", "Longest time that a zone has been due for an attempt.")
        .set_real(overdue.as_secs_f64());

    let queued = gauges::notifications(tx).await?;
    samples.gauge("ordain_notifications_queued", "Notifications that wait for the broker.").set(queued);

    let expiry = gauges::earliest_expiry(tx).await?;
    samples
        .gauge(
            "ordain_dnssec_earliest_expiry_timestamp_seconds",
            "Unix time at which the first signature expires.",
        )
        .set_real(expiry.map_or(f64::INFINITY, |at| at.seconds() as f64));
    let signed_at = gauges::latest_signing(tx).await?;
    samples
        .gauge(
            "ordain_dnssec_latest_signing_timestamp_seconds",
            "Unix time at which the newest signature was made.",
        )
        .set_real(signed_at.map_or(0.0, |at| at.seconds() as f64));

    let census = aliases::census(tx).await?;
    for phase in Phase::ALL {
        let count: u64 = census.iter().filter(|(of, ..)| *of == phase).map(|(_, count, _)| count).sum();
        samples
            .gauge("ordain_aliases", "Aliases by the result of their last lookup.")
            .with(&[("state", phase.as_str())], count);
    }
    let overdue = census.iter().map(|(.., due)| now.since(*due)).max().unwrap_or_default();
    samples
        .gauge("ordain_alias_overdue_seconds", "Longest time that an alias has been due for a lookup.")
        .set_real(overdue.as_secs_f64());

    for (service, count) in gauges::instances_up(tx).await? {
        samples
            .gauge("ordain_service_instances", "Instances that are UP.")
            .with(&[("service", &service)], count);
    }

    samples
        .gauge(
            "ordain_database_gauges_timestamp_seconds",
            "Unix time at which the database's gauges were read.",
        )
        .set(now.seconds().unsigned_abs());
    Ok(samples)
}

pub(super) struct Gauges {
    store: Store,
    clock: Clock,
    latest: Arc<Mutex<Samples>>,
    complaint: Complaint,
}

impl Gauges {
    pub(super) fn new(store: Store, clock: Clock, metrics: &Metrics) -> Self {
        let latest = Arc::<Mutex<Samples>>::default();
        let cached = Arc::clone(&latest);
        metrics.add_collector(move |samples| samples.extend(&cached.lock()));
        Self { store, clock, latest, complaint: Complaint::default() }
    }

    /// Reads the gauges. After a failure the previous values stay.
    pub(super) async fn update(&mut self, interval: Duration) -> Next {
        let (started, now) = (Instant::now(), self.clock.now());
        match self.store.read(|tx| Box::pin(read(tx, now))).await {
            Ok(samples) => {
                *self.latest.lock() = samples;
                self.complaint.settled();
            }
            Err(error) if self.complaint.about(&error.to_string()).is_some() => {
                tracing::info!(%error, "failed to read the gauges from the database");
            }
            Err(_) => {}
        }
        Next::After(pause(interval, started.elapsed()))
    }
}

fn pause(interval: Duration, took: Duration) -> Duration {
    took.saturating_mul(PAUSE_FACTOR).min(MAX_PAUSE).max(interval)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_reads_are_spaced_out() {
        let seconds = |took| pause(Duration::from_secs(15), Duration::from_millis(took)).as_secs();
        assert_eq!([seconds(1), seconds(1000), seconds(60_000)], [15, 50, 600]);
    }
}
