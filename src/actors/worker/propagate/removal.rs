//! Removes a zone from one target, unless a new zone has taken its name.
//!
//! A zone counts as deleted once enough targets confirm, while removal from the others continues. Meanwhile a zone of
//! the same name can be created, or the zone undeleted, and another worker can push it to the same target.
//!
//! Invariants:
//! - Central is asked immediately before each removal, so a late removal is skipped.
//! - A removal that raced with the new zone's push restores that zone before it returns.

use ordain_domain::ids::PoolId;
use ordain_domain::pool::ownership::Adoption;

use super::push::ensure;
use crate::actors::central::api::work::{Found, Lookup};
use crate::actors::worker::backends::{Backend, BackendError, Call, ZoneSpec};
use crate::actors::worker::central_client::CentralClient;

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
    pub(crate) async fn attempt(
        &mut self,
        central: &CentralClient,
        backend: &dyn Backend,
        adoption: Adoption,
    ) -> Result<(), BackendError> {
        let call = Call { adoption, owner: None, hard_delete: self.hard };
        loop {
            match self.successor(central).await? {
                None => {
                    self.touched = true;
                    backend.remove_with(&self.zone, call).await?;
                    if self.successor(central).await?.is_none() {
                        return Ok(());
                    }
                }
                Some(next) if self.touched => {
                    ensure(central, backend, &next, adoption).await?;
                    if self.successor(central).await?.is_some_and(|now| now.id == next.id) {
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
    async fn successor(&self, central: &CentralClient) -> Result<Option<ZoneSpec>, BackendError> {
        match central.look_up(Lookup::Successor(self.zone.name.clone(), self.pool, self.zone.id)).await {
            Ok(Found::Zone(id, name, _)) => Ok(Some(ZoneSpec { id, name })),
            Ok(_) => Ok(None),
            Err(fault) => Err(BackendError::Refused { reason: fault.to_string() }),
        }
    }
}

#[cfg(test)]
mod tests;
