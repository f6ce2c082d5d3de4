//! In-memory copy of the TSIG keys.
//!
//! Invariants:
//! - The keys are reloaded only if one changed, at most one poll interval later.
//! - A request with an unknown key triggers one check; requests that arrive meanwhile share the next one.

use std::sync::Arc;

use ordain_domain::dns::tsig_key::TsigKey;
use ordain_store::repo::admin::tsig_keys::{self, Mark};
use ordain_store::{Store, StoreError};
use parking_lot::RwLock;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;

use crate::dns::tsig::Keyring;

/// Keys beyond this limit are not loaded.
const MAX_KEYS: u32 = 100_000;

#[derive(Debug)]
pub(super) struct Keys {
    store: Store,
    ring: RwLock<Arc<Keyring>>,
    /// The keys of the ring, for the local copy.
    stored: RwLock<Arc<[TsigKey]>>,
    last_check: AsyncMutex<LastCheck>,
}

#[derive(Debug, Default)]
struct LastCheck {
    started: Option<Instant>,
    mark: Option<Mark>,
}

impl Keys {
    pub(super) fn new(store: Store) -> Self {
        Self { store, ring: RwLock::default(), stored: RwLock::default(), last_check: AsyncMutex::default() }
    }

    pub(super) fn ring(&self) -> Arc<Keyring> {
        Arc::clone(&self.ring.read())
    }

    pub(super) fn stored(&self) -> Arc<[TsigKey]> {
        Arc::clone(&self.stored.read())
    }

    pub(super) fn set(&self, keys: Vec<TsigKey>) {
        *self.ring.write() = Arc::new(Keyring::read(&keys));
        *self.stored.write() = keys.into();
    }

    /// Reloads the keys if any changed.
    pub(super) async fn refresh(&self) -> Result<(), StoreError> {
        let mut last_check = self.last_check.lock().await;
        self.check(&mut last_check).await
    }

    /// Like [`Self::refresh`], but skipped if another check has started since this call.
    pub(super) async fn refresh_coalesced(&self) -> Result<(), StoreError> {
        let requested = Instant::now();
        let mut last_check = self.last_check.lock().await;
        if last_check.started.is_some_and(|started| started > requested) {
            return Ok(());
        }
        self.check(&mut last_check).await
    }

    async fn check(&self, last_check: &mut LastCheck) -> Result<(), StoreError> {
        last_check.started = Some(Instant::now());
        let known = last_check.mark;
        let found = self
            .store
            .read(|tx| {
                Box::pin(async move {
                    tx.expect_one();
                    if known == Some(tsig_keys::mark(tx).await?) {
                        return Ok(None);
                    }
                    // The mark is read again, because it must be of the same snapshot as the keys.
                    let mark = tsig_keys::mark(tx).await?;
                    Ok::<_, StoreError>(Some((mark, tsig_keys::all(tx, MAX_KEYS).await?)))
                })
            })
            .await?;
        if let Some((mark, keys)) = found {
            self.set(keys);
            last_check.mark = Some(mark);
        }
        Ok(())
    }
}
