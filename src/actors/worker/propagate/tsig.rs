//! Cache of the TSIG keys that sign NOTIFY messages, SOA polls and transfers from masters.
//!
//! Invariants:
//! - A message that requires a key is never sent unsigned.
//! - Changing or deleting a key takes effect within two seconds.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::bounded::Bounded;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::actors::central::api::work::{Found, Lookup};
use crate::actors::worker::central_client::CentralClient;
use crate::dns::client::ExchangeError;
use crate::dns::tsig::{Key, SignedBy};

const CACHE_TTL: Duration = Duration::from_secs(2);
const MAX_KEYS: usize = 10_000;

#[derive(Debug)]
pub(crate) struct SignerCache {
    central: CentralClient,
    clock: Clock,
    cache: Mutex<Bounded<TsigKeyId, (Instant, Arc<Key>)>>,
}

impl SignerCache {
    pub(crate) fn new(central: CentralClient, clock: Clock) -> Self {
        Self { central, clock, cache: Mutex::new(Bounded::new(MAX_KEYS)) }
    }

    /// Returns the signer for a key, or `None` if `id` is `None`. Fails if the key is missing or invalid.
    pub(crate) async fn get(&self, id: Option<TsigKeyId>) -> Result<Option<SignedBy>, ExchangeError> {
        let Some(id) = id else { return Ok(None) };
        let fresh = self.cache.lock().get(&id).filter(|(read, _)| read.elapsed() < CACHE_TTL).cloned();
        if let Some((_, key)) = fresh {
            return Ok(Some(SignedBy::new(key, self.clock)));
        }
        let Some(key) = self.load(Lookup::Key(id)).await? else {
            self.cache.lock().remove(&id);
            return Err(ExchangeError::NoKey { reason: format!("there is no TSIG key {id}") });
        };
        self.cache.lock().put(id, (Instant::now(), Arc::clone(&key)));
        Ok(Some(SignedBy::new(key, self.clock)))
    }

    /// Returns the signer for requests to a zone's masters: its zone-scoped key, if any. Fails if the key is unreadable
    /// or invalid.
    pub(crate) async fn of_zone(&self, zone: ZoneId) -> Result<Option<SignedBy>, ExchangeError> {
        Ok(self.load(Lookup::ZoneKey(zone)).await?.map(|key| SignedBy::new(key, self.clock)))
    }

    async fn load(&self, lookup: Lookup) -> Result<Option<Arc<Key>>, ExchangeError> {
        let key = match self.central.look_up(lookup).await {
            Ok(Found::Key(row)) => Key::read(&row).map_err(|error| error.to_string()),
            Ok(_) => return Ok(None),
            Err(fault) => Err(fault.to_string()),
        };
        key.map(|key| Some(Arc::new(key))).map_err(|reason| ExchangeError::NoKey { reason })
    }
}
