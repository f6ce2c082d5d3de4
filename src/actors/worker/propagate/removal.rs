//! Removes a zone from one target, unless a new zone has taken its name.
//!
//! A zone counts as deleted once enough targets confirm, while removal from the others continues. Meanwhile a zone of
//! the same name can be created, and another worker can push it to the same target.
//!
//! Invariants:
//! - The database is checked immediately before each removal, so a late removal is skipped.
//! - A removal that raced with the new zone's push restores that zone before it returns.

use crate::actors::worker::backends::{Backend, BackendError, ZoneSpec};
use crate::domain::ids::PoolId;
use crate::store::repo::zones;
use crate::store::{Store, StoreError};

#[derive(Debug)]
pub(crate) struct Removal {
    zone: ZoneSpec,
    pool: PoolId,
    hard: bool,
    /// The target may have received the delete command.
    touched: bool,
}

impl Removal {
    /// With `hard`, the zone files are deleted too.
    pub(crate) const fn new(zone: ZoneSpec, pool: PoolId, hard: bool) -> Self {
        Self { zone, pool, hard, touched: false }
    }

    /// Makes one attempt, which succeeds if the target has no zone of this name or has the successor. Cancel-safe.
    pub(crate) async fn attempt(&mut self, store: &Store, backend: &dyn Backend) -> Result<(), BackendError> {
        loop {
            match self.successor(store).await? {
                None => {
                    self.touched = true;
                    backend.ensure_absent(&self.zone, self.hard).await?;
                    if self.successor(store).await?.is_none() {
                        return Ok(());
                    }
                }
                Some(next) if self.touched => {
                    backend.ensure_zone(&next).await?;
                    if self.successor(store).await?.is_some_and(|now| now.id == next.id) {
                        tracing::info!(zone_id = %next.id, "restored zone after a late removal of its predecessor");
                        return Ok(());
                    }
                }
                Some(next) => {
                    tracing::info!(zone_id = %next.id, "skipped removal: a new zone has the same name");
                    return Ok(());
                }
            }
        }
    }

    /// Returns the live zone in the same pool that now has this name.
    async fn successor(&self, store: &Store) -> Result<Option<ZoneSpec>, BackendError> {
        let name = &self.zone.name;
        let found: Result<_, StoreError> =
            store.read(|tx| Box::pin(async move { zones::by_name(tx, name).await })).await;
        let zones = found.map_err(|error| BackendError::Refused { reason: error.to_string() })?;
        let mut others = zones.into_iter().filter(|zone| zone.id != self.zone.id);
        let next = others.find(|zone| zone.pool_id == self.pool && !zone.progress.is_deleting());
        Ok(next.map(|zone| ZoneSpec { id: zone.id, name: zone.name }))
    }
}

#[cfg(test)]
mod tests;
