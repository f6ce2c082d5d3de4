//! Saves the versions of zones that only a name server has, for `ordain db recover`.
//!
//! Invariants:
//! - A version is only saved. A server with a higher serial must not be able to write into a zone.
//! - A serial of a name is transferred once. A version with the stored records is not kept.
//! - A name server cannot fill the database: a name has at most [`MAX_OPEN`] saved versions.

mod search;
mod version;

use std::collections::HashSet;
use std::sync::Arc;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, TsigKeyId};
use ordain_domain::service::deposit::ZoneNote;
use ordain_domain::zone::recovery::{Duty, Outcome, Served};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::repo::recovered_zones::{self, Dismissed};
use ordain_store::repo::{recovery, zones};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

pub(super) use self::search::awaits_saving;
use super::differences::is_stored;
use super::name_servers::NameServers;

const MAX_OPEN: usize = 3;
/// The versions that are being transferred, or wait for that.
const MAX_JOBS: usize = 256;
/// Bounds the memory, because a transfer is held whole.
const MAX_CONCURRENT_TRANSFERS: usize = 4;

#[derive(Debug)]
pub(crate) struct Saver {
    servers: Arc<NameServers>,
    jobs: Mutex<HashSet<String>>,
    transfers: Semaphore,
}

/// A version that servers have shown.
#[derive(Debug)]
pub(super) struct Sighting {
    pub(super) pool: PoolId,
    pub(super) name: Name,
    pub(super) serial: Serial,
    /// The servers that have this serial, each with its key.
    pub(super) servers: Vec<(HostPort, Option<TsigKeyId>)>,
    pub(super) note: Option<ZoneNote>,
    pub(super) duty: Duty,
}

/// Removes a job from the set, also if it panics.
struct Registration(Arc<Saver>, String);

impl Drop for Registration {
    fn drop(&mut self) {
        self.0.jobs.lock().remove(&self.1);
    }
}

fn busy() -> StoreError {
    StoreError::Unavailable { reason: String::from("a name server's version of the zone is being saved") }
}

impl Saver {
    pub(crate) fn new(servers: Arc<NameServers>) -> Arc<Self> {
        Arc::new(Self {
            servers,
            jobs: Mutex::default(),
            transfers: Semaphore::new(MAX_CONCURRENT_TRANSFERS),
        })
    }

    /// Returns once the version is saved, or has an entry that says why it is not. The transfer outlasts a caller that
    /// gives up, so that its next attempt finds that entry.
    pub(super) async fn save(self: &Arc<Self>, sighting: Sighting) -> Result<(), StoreError> {
        let Sighting { pool, name, serial, .. } = &sighting;
        let store = &self.servers.store;
        let earlier = store.read(|tx| Box::pin(recovered_zones::sightings(tx, *pool, name, *serial))).await?;
        if earlier.is_settled {
            return Ok(());
        }
        let job = self.register(format!("{pool} {}", name.key())).map(|registration| {
            spawn_boxed(async move { registration.0.transfer_and_store(&sighting).await })
        });
        match job {
            // The entry holds the zone, so the caller need not wait for a further attempt.
            _ if earlier.is_unsaved => Ok(()),
            Some(job) => job.await.map_err(|_| busy())?,
            None => Err(busy()),
        }
    }

    /// `None` if the job runs already, or too many do.
    fn register(self: &Arc<Self>, key: String) -> Option<Registration> {
        let mut jobs = self.jobs.lock();
        (jobs.len() < MAX_JOBS && jobs.insert(key.clone())).then(|| Registration(Arc::clone(self), key))
    }

    async fn transfer_and_store(&self, sighting: &Sighting) -> Result<(), StoreError> {
        let _permit = self.transfers.acquire().await;
        let mut last = None;
        for (server, key) in &sighting.servers {
            let arrived = self.servers.transfer(server, *key, &sighting.name).await?;
            let arrived = arrived.and_then(|zone| match zone.soa.serial.is_at_least(sighting.serial) {
                true => Ok(zone),
                false => Err(format!("it has sent the older serial {}", zone.soa.serial)),
            });
            if last.insert((server.to_string(), arrived)).1.is_ok() {
                break;
            }
        }
        let Some((server, arrived)) = last else { return Ok(()) };
        let store = &self.servers.store;
        let (served, failure) = store.read(|tx| Box::pin(version::of(tx, sighting, &arrived))).await?;
        let has_stored_records = failure.is_none()
            && store.read(|tx| Box::pin(is_stored(tx, &served, self.servers.clock.now()))).await?;
        let found = Found { server, served, failure, has_stored_records };
        store.transact(|tx| Box::pin(self.store(tx, sighting.duty, &found))).await
    }

    async fn store(&self, tx: &mut dyn Tx, duty: Duty, found: &Found) -> Result<(), StoreError> {
        let Found { server, served, failure, has_stored_records } = found;
        recovery::lock(tx).await?;
        let earlier = recovered_zones::sightings(tx, served.pool_id, &served.name, served.serial).await?;
        let too_many = (earlier.open >= MAX_OPEN && !has_stored_records)
            .then_some("other saved versions await a decision");
        let failure = failure.as_deref().or(too_many);
        if earlier.is_settled || (earlier.is_unsaved && failure.is_some()) {
            return Ok(());
        }
        let (outcome, reason) = match failure {
            Some(failure) => (Outcome::Unsaved, failure),
            None if *has_stored_records => (Outcome::Renewed, ""),
            None => (Outcome::Saved, "only that name server had it"),
        };
        if outcome != Outcome::Renewed {
            let (zone, serial) = (&served.name, served.serial);
            tracing::warn!(%zone, %serial, server, outcome = outcome.as_str(), reason, "a name server has a version that the database lacks");
        }
        if duty == Duty::Save || failure.is_none() {
            recovered_zones::forget_unsaved(tx, served.pool_id, &served.name).await?;
        }
        let gap = recovery::record_empty_gap(tx, self.servers.clock.now()).await?;
        recovered_zones::put(tx, &gap, server, served, outcome, Some(reason)).await?;
        if outcome == Outcome::Unsaved && duty != Duty::Save {
            recovered_zones::dismiss(tx, Dismissed::One(gap.kept_mark, served.id)).await?;
        }
        if earlier.is_unsaved {
            zones::propagate_again(tx, &[served.id]).await?;
        }
        Ok(())
    }
}

/// What a transfer has brought.
struct Found {
    server: String,
    /// Without records if the transfer has failed.
    served: Served,
    failure: Option<String>,
    has_stored_records: bool,
}
