//! Cache of the TSIG keys that sign NOTIFY messages, SOA polls and transfers from masters.
//!
//! Invariants:
//! - A message that requires a key is never sent unsigned.
//! - Changing or deleting a key takes effect within two seconds.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::clock::Clock;
use crate::dns::client::ExchangeError;
use crate::dns::tsig::{Key, SignedBy};
use crate::domain::dns::tsig_key::TsigKey;
use crate::domain::ids::{TsigKeyId, ZoneId};
use crate::store::repo::admin::tsig_keys;
use crate::store::{Store, StoreError};

const CACHE_TTL: Duration = Duration::from_secs(2);
/// The cache is cleared when it is full.
const MAX_KEYS: usize = 10_000;

#[derive(Debug)]
pub(crate) struct SignerCache {
    store: Store,
    clock: Clock,
    cache: Mutex<HashMap<TsigKeyId, (Instant, Arc<Key>)>>,
}

impl SignerCache {
    pub(crate) fn new(store: Store, clock: Clock) -> Self {
        Self { store, clock, cache: Mutex::default() }
    }

    /// Returns the signer for a key, or `None` if `id` is `None`. Fails if the key is missing or invalid.
    pub(crate) async fn get(&self, id: Option<TsigKeyId>) -> Result<Option<SignedBy>, ExchangeError> {
        let Some(id) = id else { return Ok(None) };
        let fresh = self.cache.lock().get(&id).filter(|(read, _)| read.elapsed() < CACHE_TTL).cloned();
        if let Some((_, key)) = fresh {
            return Ok(Some(SignedBy::new(key, self.clock)));
        }
        let found = self.store.read(|tx| Box::pin(async move { tsig_keys::get(tx, id).await })).await;
        let row = found.map_err(store_error)?;
        let Some(row) = row else {
            self.cache.lock().remove(&id);
            return Err(ExchangeError::NoKey { reason: format!("there is no TSIG key {id}") });
        };
        let key = Arc::new(parse_key(&row)?);
        let mut cache = self.cache.lock();
        if cache.len() >= MAX_KEYS {
            cache.clear();
        }
        cache.insert(id, (Instant::now(), Arc::clone(&key)));
        Ok(Some(SignedBy::new(key, self.clock)))
    }

    /// Returns the signer for requests to a zone's masters: its zone-scoped key, if any. Fails if the key is unreadable
    /// or invalid.
    pub(crate) async fn of_zone(&self, zone: ZoneId) -> Result<Option<SignedBy>, ExchangeError> {
        let found = self.store.read(|tx| Box::pin(async move { tsig_keys::of_zone(tx, zone).await })).await;
        let Some(row) = found.map_err(store_error)? else { return Ok(None) };
        Ok(Some(SignedBy::new(Arc::new(parse_key(&row)?), self.clock)))
    }
}

fn parse_key(row: &TsigKey) -> Result<Key, ExchangeError> {
    Key::read(row).map_err(|error| ExchangeError::NoKey { reason: error.to_string() })
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn store_error(error: StoreError) -> ExchangeError {
    ExchangeError::NoKey { reason: error.to_string() }
}
