//! Reads update keys on demand, and forwards updates to central.
//!
//! Invariants:
//! - A deleted key passes verification for at most [`CACHE_TIME`]. Central checks the key of each update itself.
//! - The caches are bounded, whatever key names clients send. The responder bounds the concurrent reads.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::update::Update;
use ordain_runtime::sync::bounded::Bounded;
use ordain_runtime::sync::fair_limit::Permit;
use ordain_store::Store;
use ordain_store::repo::zones::update_keys;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::catch_up::CatchUp;
use super::update_limiter::UpdateLimiter;
use crate::actors::central::api::Central;
use crate::actors::central::api::updates::ApplyUpdate;
use crate::dns::server::{BackingError, Updates, ZoneKey};
use crate::dns::tsig::{Key, Keyring, Scope};
use crate::dns::update::Failure;
use crate::dns::wire::QName;
use crate::transport::{Cx, ServiceRef};

const CACHE_TIME: Duration = Duration::from_secs(1);
const MAX_CACHE_ENTRIES: usize = 4096;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const UPDATE_TIMEOUT: Duration = Duration::from_secs(10);

/// Keys and the start of their read, by key name followed by queried name, both in wire form.
type Cache = Bounded<Vec<u8>, (Instant, Vec<Arc<ZoneKey>>)>;

#[derive(Debug)]
pub(super) struct UpdateForwarder {
    store: Store,
    central: ServiceRef<Central>,
    catch_up: CatchUp,
    cache: Mutex<Cache>,
    /// By zone name followed by key name, both in wire form. Made-up names add no entry, so they evict none.
    known: Mutex<Bounded<Vec<u8>, Vec<Arc<ZoneKey>>>>,
    limiter: Arc<UpdateLimiter>,
}

impl UpdateForwarder {
    pub(super) fn new(
        store: Store,
        central: ServiceRef<Central>,
        catch_up: CatchUp,
        limiter: Arc<UpdateLimiter>,
    ) -> Self {
        Self {
            store,
            central,
            catch_up,
            cache: Mutex::new(Bounded::new(MAX_CACHE_ENTRIES)),
            known: Mutex::new(Bounded::new(MAX_CACHE_ENTRIES)),
            limiter,
        }
    }
}

#[async_trait]
impl Updates for UpdateForwarder {
    fn cached_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>> {
        let cache = self.cache.lock();
        let entry = cache.get(&[key_name, name.key()].concat());
        entry
            .filter(|(read, _)| read.elapsed() < CACHE_TIME)
            .map(|(_, keys)| keys.clone())
            .unwrap_or_default()
    }

    fn known_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>> {
        let (whole, mut known) = ([name.key(), key_name].concat(), self.known.lock());
        let entries = (0..=name.labels()).rev().filter_map(|labels| {
            known.get_mut(whole.get(name.key().len() - name.last(labels).len()..)?).cloned()
        });
        entries.flatten().collect()
    }

    async fn load_keys(&self, key_name: &[u8], name: &QName) -> Result<Vec<Arc<ZoneKey>>, BackingError> {
        let (Ok((key, _)), Ok((within, _))) = (Name::from_wire(key_name), Name::from_wire(name.key())) else {
            return Ok(Vec::new());
        };
        let started = Instant::now();
        let lookup = self.store.read(|tx| Box::pin(update_keys::enclosing(tx, &key, &within)));
        let found = match timeout(LOOKUP_TIMEOUT, lookup).await {
            Ok(found) => found.map_err(|error| BackingError { reason: error.to_string() })?,
            Err(_) => return Err(BackingError { reason: "the database did not answer in time".to_owned() }),
        };
        let mut keys = Vec::new();
        for (zone, stored, secret) in found {
            let key = Key::new(&stored.name, stored.algorithm, secret.reveal());
            let ring = Keyring::new(key.map(|key| (key, Scope::Zone(stored.zone_id))));
            keys.push(Arc::new(ZoneKey {
                id: stored.id,
                zone_id: stored.zone_id,
                zone,
                project: stored.project_id,
                ring,
            }));
        }
        for zone_keys in keys.chunk_by(|one, other| one.zone == other.zone) {
            let zone = zone_keys.first().map_or(&[][..], |key| name.last(key.zone.label_count()));
            self.known.lock().put([zone, key_name].concat(), zone_keys.to_vec());
        }
        if !keys.is_empty() {
            self.cache.lock().put([key_name, name.key()].concat(), (started, keys.clone()));
        }
        Ok(keys)
    }

    async fn apply(&self, key: &ZoneKey, update: Update) -> Result<(), Failure> {
        self.limiter.admit(&key.project).await?;
        let message = ApplyUpdate { zone_id: key.zone_id, key: key.id, update };
        match self.central.call(&Cx::system(UPDATE_TIMEOUT), message).await {
            Ok(None) => {
                self.catch_up.wait(key.zone_id).await;
                Ok(())
            }
            Ok(Some(error)) => Err(Failure::Rejected(error)),
            Err(fault) => Err(Failure::Unavailable(fault.to_string())),
        }
    }

    async fn large_permit(&self, key: &ZoneKey) -> Result<Permit, Failure> {
        self.limiter.large_permit(&key.project).await
    }
}
