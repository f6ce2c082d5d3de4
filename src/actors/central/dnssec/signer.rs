//! Runs the signing of zones in the background, and commits each result as a published version.
//!
//! Invariants:
//! - Signatures, serial and published generation commit together, and only on top of the version that was read. Several
//!   centrals may sign one zone; the first to commit wins.
//! - If signing fails, the previous version stays published and the zone goes to ERROR.
//! - A central that may not sign leaves the zone PENDING, and recovery has another central sign it.
//! - No new signature is committed that is expired or not yet valid by the time that the clock guard accepts.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dnssec::key::SigningError;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::status::{Outcome, Progress, Verdict};
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_runtime::telemetry::operation;
use ordain_store::repo::dnssec::{self, Signed, State, owners};
use ordain_store::repo::next_versions::write_version;
use ordain_store::repo::{publishing, versions, zones};
use ordain_store::{Mode, Store, StoreError, Tx};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tracing::Instrument as _;

use super::job::{self, Failure, Snapshot, Version};
use crate::actors::central::delegations;

/// Zones that are being signed or wait for their turn.
const MAX_JOBS: usize = 1024;
const MAX_CONCURRENT_SMALL: usize = 4;
/// A zone with more recordsets is signed whole only one at a time, which bounds the memory.
const LARGE_ZONE: u64 = 5000;
/// The bounds of the time after which a worker asks again.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(250));

/// Signs zones for one central.
#[derive(Debug)]
pub(crate) struct Signer {
    store: Store,
    clock: Clock,
    jobs: Mutex<HashMap<ZoneId, Job>>,
    small: Semaphore,
    large: Semaphore,
}

#[derive(Debug)]
struct Job {
    started: Instant,
    /// Another job must follow, for changes that this one may not have read.
    repeats: bool,
}

/// The reaction to a request to sign a zone.
#[derive(Debug)]
pub(crate) enum Start {
    /// The job returns false if it failed. Dropping the handle lets it continue.
    Started(JoinHandle<bool>),
    /// Ask again after this time.
    Busy(Duration),
}

/// Removes a job from the table, also if it panics, and starts the one that must follow.
struct Registration(Arc<Signer>, ZoneId);

impl Drop for Registration {
    fn drop(&mut self) {
        let Self(signer, id) = self;
        let job = signer.jobs.lock().remove(id);
        if job.is_some_and(|job| job.repeats) && Handle::try_current().is_ok() {
            // A job that someone else has started meanwhile reads those changes too.
            drop(signer.start(*id));
        }
    }
}

impl Signer {
    pub(crate) fn new(store: Store, clock: Clock) -> Arc<Self> {
        let (small, large) = (Semaphore::new(MAX_CONCURRENT_SMALL), Semaphore::new(1));
        Arc::new(Self { store, clock, jobs: Mutex::default(), small, large })
    }

    /// Starts signing and publishing the zone's newest generation.
    pub(crate) fn start(self: &Arc<Self>, id: ZoneId) -> Start {
        self.start_job(id, false)
    }

    /// Like [`Self::start`], but a running job is followed by another.
    pub(crate) fn start_or_repeat(self: &Arc<Self>, id: ZoneId) {
        drop(self.start_job(id, true));
    }

    fn start_job(self: &Arc<Self>, id: ZoneId, repeats: bool) -> Start {
        let mut jobs = self.jobs.lock();
        if let Some(job) = jobs.get_mut(&id) {
            job.repeats |= repeats;
            return Start::Busy((job.started.elapsed() / 8).clamp(RETRY_DELAYS.0, RETRY_DELAYS.1));
        } else if jobs.len() >= MAX_JOBS {
            return Start::Busy(RETRY_DELAYS.1);
        }
        jobs.insert(id, Job { started: Instant::now(), repeats: false });
        drop(jobs);
        let registration = Registration(Arc::clone(self), id);
        Start::Started(spawn_boxed(operation::scope("sign_zone", None, registration.run()).in_current_span()))
    }

    async fn sign_and_publish(&self, id: ZoneId) -> Result<(), Failure> {
        super::expect_permission(&self.store, self.clock)?;
        let mut lane = &self.small;
        let (_permit, version) = loop {
            let permit = lane.acquire().await;
            let mut tx = self.store.begin(Mode::Read).await?;
            let Some(snapshot) = Snapshot::read(&mut *tx, id, self.clock.now()).await? else {
                tx.rollback().await;
                return Ok(());
            };
            if snapshot.is_whole()
                && snapshot.zone.recordset_count > LARGE_ZONE
                && std::ptr::eq(lane, &self.small)
            {
                tx.rollback().await;
                lane = &self.large;
                continue;
            }
            break (permit, job::sign(tx, snapshot).await?);
        };
        let version = &version;
        let committed = self.store.transact(|tx| {
            Box::pin(async move {
                self.expect_valid(tx, version).await?;
                commit(tx, version, self.clock.now()).await
            })
        });
        Ok(committed.await?)
    }

    /// The host's clock may have jumped while the zone was signed.
    async fn expect_valid(&self, tx: &mut dyn Tx, version: &Version) -> Result<(), StoreError> {
        super::expect_permission(&self.store, self.clock)?;
        let Some((inception, expiration)) = version.validity else { return Ok(()) };
        if (inception..expiration).contains(&self.store.time(tx, self.clock).await?) {
            return Ok(());
        }
        Err(StoreError::Unavailable { reason: String::from("a wrong clock has dated the new signatures") })
    }
}

impl Registration {
    async fn run(self) -> bool {
        let Self(signer, zone_id) = &self;
        let error = match signer.sign_and_publish(*zone_id).await {
            Ok(()) => return true,
            Err(Failure::Store(error)) => error,
            Err(Failure::Signing(error)) => {
                tracing::error!(%zone_id, %error, "failed to sign a zone; its previous version stays published");
                let (error, now) = (&error, signer.clock.now());
                match signer.store.transact(|tx| Box::pin(record_failure(tx, *zone_id, error, now))).await {
                    Ok(()) => return false,
                    Err(error) => error,
                }
            }
        };
        tracing::warn!(%zone_id, %error, "failed to publish a signed zone");
        false
    }
}

async fn commit(tx: &mut dyn Tx, version: &Version, now: Timestamp) -> Result<(), StoreError> {
    let Version { zone: read, serial, soa, changes, is_whole, signed, .. } = version;
    let mut loaded = publishing::load(tx, &[read.id], false, now).await?;
    let Some((context, _, check)) = loaded.zones.pop() else { return Ok(()) };
    // The database may have gone back in time since the zone was read, or a name server was found to be ahead.
    if !check.allows(*serial) || context.zone.progress.generation < read.progress.generation {
        return Ok(());
    }
    if context.zone.progress.published != read.progress.published || context.zone.progress.is_deleting() {
        return Ok(());
    }
    let Some(old) = dnssec::get(tx, read.id).await? else { return Ok(()) };
    let generation = read.progress.generation;
    if *is_whole {
        owners::replace(tx, read.id, changes).await?;
        versions::end_ixfr_before(tx, read.id, generation).await?;
    } else {
        owners::apply(tx, read.id, generation, changes).await?;
    }
    // The zone may have changed since it was read. Those changes stay unpublished.
    let progress = Progress { generation, ..context.zone.progress };
    let mut zone = Zone { serial: *serial, ttl: read.ttl, progress, ..context.zone };
    write_version(tx, &mut zone, context.soa, soa.clone(), now).await?;
    delegations::update_edited(tx, read, now).await?;

    let mut signed = signed.clone();
    if let Some(signed) = signed.as_mut().filter(|_| version.renews)
        && let Some(expires_at) = owners::expiry(tx, zone.id).await?
    {
        *signed =
            Signed { expires_at, renew_at: version.schedule.renewal(zone.id, expires_at), ..signed.clone() };
    }
    if signed.is_none() && old.lifecycle.keys.is_empty() {
        return dnssec::delete(tx, zone.id).await;
    }
    let new = State { signed, error: None, ..old.clone() };
    // After a slice of a renewal the next one is due, also if the earliest expiry is the same.
    if new == old && !version.renews { Ok(()) } else { dnssec::put(tx, zone.id, &new, Some(now)).await }
}

async fn record_failure(
    tx: &mut dyn Tx,
    id: ZoneId,
    error: &SigningError,
    now: Timestamp,
) -> Result<(), StoreError> {
    let (Some(mut zone), Some(state)) = (zones::lock(tx, id).await?, dnssec::get(tx, id).await?) else {
        return Ok(());
    };
    dnssec::put(tx, id, &State { error: Some(error.to_string()), ..state }, Some(now)).await?;
    if zone.progress.is_unpublished()
        && !zone.progress.is_deleting()
        && let Verdict::Stands(progress) = zone.progress.reported(zone.progress.generation, Outcome::Failed)
    {
        zone.progress = progress;
        zones::advance(tx, &mut zone, now).await?;
    }
    Ok(())
}

#[cfg(all(test, feature = "testing"))]
mod tests {
    use ordain_domain::dnssec::schedule::Schedule;
    use ordain_store::fixtures::{at, zone};

    use super::*;

    #[tokio::test]
    async fn signatures_are_committed_only_if_valid_by_the_database_clock() {
        const HOUR: i64 = 3_600_000_000;
        const DAY: i64 = 24 * HOUR;
        let store = Store::open("sqlite::memory:").await.unwrap();
        let store = store.with_simulated_clock(Clock::by_hand(at(100 * DAY)).0);
        let signer = Signer::new(store.clone(), Clock::system());
        for (offset, is_valid) in [(0, true), (-DAY, true), (-30 * DAY, false), (2 * HOUR, false)] {
            let zone = zone("example.org.");
            let schedule = Schedule::new(86_400, 3600);
            let version = Version {
                serial: zone.serial,
                zone,
                soa: None,
                changes: Vec::new(),
                is_whole: true,
                renews: false,
                signed: None,
                schedule,
                validity: Some(schedule.validity(at(100 * DAY + offset))),
            };
            let checked = store.read(|tx| Box::pin(signer.expect_valid(tx, &version))).await;
            assert_eq!(checked.is_ok(), is_valid, "{offset}");
        }
    }
}
