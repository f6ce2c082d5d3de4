//! The local copy: every published zone in one SQLite file, from which mdns answers while its database is down.
//!
//! [`writer`] keeps the file current, and [`reader`] puts its zones into memory.
//!
//! Invariants:
//! - The copy is read only while the database may not be: for answers, and to repair a database that has gone back.
//!   The exception is a zone that could not be repaired; see [`hold`].
//! - A server that has used its copy announces the copy's heartbeat, so it yields to any server with newer data.
//! - A failure of the file costs only the copy.
//!
//! The copy is also written when an outage begins, and at an orderly stop. A running process notices an outage
//! within 2 s, or 7 s if the database hangs, and from then on no query waits for it. A process that starts without
//! its database listens after about 1.5 s, and within 3 s more it knows whether it is behind.

mod file;
mod hold;
mod reader;
mod row;
mod sweep;
mod versions;
mod writer;
mod zone_files;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use ordain_domain::ids::ZoneId;
use ordain_domain::service::problems::own_host::CopyState;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::unrecovered::Unrecovered;
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;
use tokio::task::spawn_blocking;

use self::file::{Confirmed, CopyFile, State};
pub(crate) use self::file::{CopyError, FILE_NAME};
pub(crate) use self::versions::{Listing, listing};
pub(crate) use self::writer::Writer;
pub(crate) use self::zone_files::export;
use super::keys::Keys;
use super::load::Loader;
use crate::dns::server::beacon::BeaconState;

/// The associated data of the sealed TSIG keys.
const KEYS_CONTEXT: &str = "zones.db keys";

/// Where a process keeps its copy.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    pub(crate) folder: PathBuf,
    /// The id of the database whose zones this host has served. A file with another one is not its own.
    pub(crate) served: Option<String>,
}

#[derive(Debug)]
pub(crate) struct LocalCopy {
    place: Place,
    loader: Arc<Loader>,
    keys: Arc<Keys>,
    beacon: Arc<BeaconState>,
    clock: Clock,
    /// `None` while the file is closed. Its users wait for it without holding a thread.
    file: Arc<AsyncMutex<Option<CopyFile>>>,
    /// What the file has beside zones and keys.
    stored: Mutex<Stored>,
    /// The database's id and state at the follower's last pass. All changes up to it are in `Loader::changed`.
    followed: Mutex<Option<(String, Confirmed)>>,
    /// The zones whose state in memory has come from the file.
    used: Mutex<BTreeSet<ZoneId>>,
    /// A deployment's id, and the mark that its database must have before a zone of the copy goes back.
    expected: Mutex<Option<(String, i64)>>,
    unrecovered: Mutex<Unrecovered>,
    /// The loader holds those of `unrecovered` that the file has. The lock serializes the changes of both.
    is_hold_applied: AsyncMutex<bool>,
}

#[derive(Debug, Default)]
struct Stored {
    state: State,
    /// When each secondary zone expires.
    expiries: BTreeMap<ZoneId, Timestamp>,
    first_signature_expiry: Option<i64>,
    /// The first damage that a read has met. The other zones are served until the database can fill a new file.
    damage: Option<String>,
}

impl LocalCopy {
    pub(super) fn new(
        place: Place,
        loader: Arc<Loader>,
        keys: Arc<Keys>,
        beacon: Arc<BeaconState>,
        clock: Clock,
    ) -> Self {
        loader.changed().enable();
        Self {
            place,
            loader,
            keys,
            beacon,
            clock,
            file: Arc::default(),
            stored: Mutex::default(),
            followed: Mutex::default(),
            used: Mutex::default(),
            expected: Mutex::default(),
            unrecovered: Mutex::default(),
            is_hold_applied: AsyncMutex::default(),
        }
    }

    /// Call this once memory has every change up to `state`.
    pub(super) fn set_followed(
        &self,
        deployment: Option<String>,
        heartbeat: Option<Timestamp>,
        rounds: Vec<i64>,
    ) {
        let state = Confirmed { at: self.clock.now(), heartbeat, rounds };
        *self.followed.lock() = deployment.map(|deployment| (deployment, state));
    }

    /// Keeps a database of this deployment that lacks the mark from taking zones back before the recovery reads them.
    pub(crate) fn expect_mark(&self, deployment: &str, mark: i64) {
        *self.expected.lock() = Some((deployment.to_owned(), mark));
    }

    /// `None` until the copy has every zone.
    pub(crate) fn state(&self) -> Option<CopyState> {
        let stored = self.stored.lock();
        let age = self.clock.now().since(stored.state.confirmed.as_ref()?.at);
        Some(CopyState {
            age_seconds: age.as_secs(),
            first_signature_expiry: stored.first_signature_expiry,
            is_damaged: stored.damage.is_some(),
        })
    }

    /// Opens the file again. Returns false if there is none.
    async fn open(&self) -> Result<bool, CopyError> {
        let folder = self.place.folder.clone();
        let served = self.place.served.clone();
        let followed = self.followed.lock().as_ref().map(|(deployment, _)| deployment.clone());
        let opened = self.blocking(move |slot| {
            let Some(file) = CopyFile::open(&folder)? else { return Ok(None) };
            let state = file.state()?;
            let is_own =
                state.deployment.is_empty() || [served, followed].contains(&Some(state.deployment.clone()));
            if !is_own {
                return Err(CopyError::Invalid(String::from("it belongs to another database")));
            }
            let expiries = file.expiries()?;
            let first_signature_expiry =
                if state.confirmed.is_some() { file.first_signature_expiry()? } else { None };
            *slot = Some(file);
            Ok(Some(Stored { state, expiries, first_signature_expiry, damage: None }))
        });
        let stored = opened.await?;
        let exists = stored.is_some();
        *self.stored.lock() = stored.unwrap_or_default();
        Ok(exists)
    }

    /// Replaces the file by an empty one.
    async fn create(&self) -> Result<(), CopyError> {
        *self.stored.lock() = Stored::default();
        let folder = self.place.folder.clone();
        let created = self.blocking(move |slot| {
            *slot = None;
            *slot = Some(CopyFile::create(&folder)?);
            Ok(())
        });
        created.await
    }

    async fn with_file<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut CopyFile) -> Result<T, CopyError> + Send + 'static,
    ) -> Result<T, CopyError> {
        let closed = || CopyError::Unavailable(String::from("it is not open"));
        let outcome = self.blocking(move |slot| work(slot.as_mut().ok_or_else(closed)?)).await;
        if let Err(CopyError::Invalid(reason)) = &outcome {
            let mut stored = self.stored.lock();
            if stored.damage.is_none() {
                tracing::warn!(reason, folder = %self.place.folder.display(), "the local copy is damaged");
                stored.damage = Some(reason.clone());
            }
        }
        outcome
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Option<CopyFile>) -> Result<T, CopyError> + Send + 'static,
    ) -> Result<T, CopyError> {
        let mut slot = Arc::clone(&self.file).lock_owned().await;
        // Another thread would make the order of events in a simulation depend on the machine.
        if self.loader.store().is_simulated() {
            slot.as_ref().map_or(Ok(()), CopyFile::skip_syncs)?;
            return work(&mut slot);
        }
        let done = spawn_blocking(move || work(&mut slot)).await;
        done.map_err(|error| CopyError::Unavailable(error.to_string()))?
    }
}
