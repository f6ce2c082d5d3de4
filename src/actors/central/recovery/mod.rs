//! Gives a database that has gone back the versions of its zones that a host has served since.
//!
//! It needs no running central, because the services wait for it. Quotas, blacklists and policy do not apply: they have
//! admitted these records before.
//!
//! Invariants:
//! - A zone's recovery is one transaction with its entry in `recovered_zones`, so it happens once, whichever hosts try.
//! - A recovered zone's generation is above that of the host's version, and so is the serial of a primary one.
//! - A zone that is created again is not served before it has all its records and its keys.

mod place;
mod write;

use std::sync::Arc;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recovery::{Outcome, Served, Treatment, Witness, treat};
use ordain_runtime::clock::Clock;
use ordain_store::repo::recovery::Gap;
use ordain_store::repo::{dnssec, recovered_zones, zones};
use ordain_store::{Store, StoreError, Tx};
use thiserror::Error;

use super::dnssec::signer::{Signer, Start};
use super::publishing::Publishing;
use super::publishing::immediate::{FollowUp, Publisher};
use super::repair::differences::{is_stored, with_later_changes};

/// Why a version was not applied.
#[derive(Debug, Error)]
pub(crate) enum Failure {
    #[error("{0}")]
    Refused(&'static str),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// One host's part in the recovery of a gap.
#[derive(Debug)]
pub(crate) struct Recovery<'a> {
    pub(crate) store: &'a Store,
    pub(crate) clock: Clock,
    pub(crate) gap: Gap,
    pub(crate) host: &'a str,
}

impl Recovery<'_> {
    /// Applies or saves a version, if the database lacks it.
    pub(crate) async fn offer(&self, served: &Served, witness: Witness) -> Result<(), StoreError> {
        let reason = match self.store.transact(|tx| Box::pin(self.offer_in(tx, served, witness))).await {
            Ok(()) => return Ok(()),
            Err(Failure::Store(error)) if error.may_pass() => return Err(error),
            // One zone that cannot be written must not stop the others.
            Err(failure) => failure.to_string(),
        };
        self.store.transact(|tx| Box::pin(self.save(tx, served, Outcome::Failed, &reason))).await
    }

    async fn offer_in(&self, tx: &mut dyn Tx, served: &Served, witness: Witness) -> Result<(), Failure> {
        let now = self.clock.now();
        zones::hold_for_create(tx, None, &served.name).await?;
        zones::lock(tx, served.id).await?;
        let stored = recovered_zones::stored(tx, &self.gap, served).await?;
        let earlier = recovered_zones::earlier(tx, &self.gap, served).await?;
        match treat(served.generation, earlier, stored, witness) {
            Treatment::Skip => Ok(()),
            Treatment::Apply => self.apply_in(tx, served, now).await,
            // A version with the stored records needs no decision.
            Treatment::Save(_) if is_stored(tx, served, now).await? => Ok(()),
            Treatment::Save(reason) => Ok(self.save(tx, served, Outcome::Saved, reason).await?),
        }
    }

    async fn save(
        &self,
        tx: &mut dyn Tx,
        served: &Served,
        outcome: Outcome,
        reason: &str,
    ) -> Result<(), StoreError> {
        tracing::warn!(zone = %served.name, reason, "saving a version of a zone that the database lacks");
        recovered_zones::put(tx, &self.gap, self.host, served, outcome, Some(reason)).await
    }

    /// Applies a saved version on a person's word. Recordsets that were written since stay.
    pub(crate) async fn apply(&self, served: &Served) -> Result<(), Failure> {
        let applied = self.store.transact(|tx| {
            Box::pin(async move {
                zones::hold_for_create(tx, None, &served.name).await?;
                if recovered_zones::has_newer_namesake(tx, &self.gap, served).await? {
                    return Err(Failure::Refused(
                        "another zone of this name was created or changed since; delete it first",
                    ));
                }
                zones::lock(tx, served.id).await?;
                let mut served = with_later_changes(tx, &self.gap, served).await?;
                // A child may have been recovered since the version was saved.
                for set in
                    served.sets.iter_mut().filter(|set| [RecordType::Ns, RecordType::DS].contains(&set.kind))
                {
                    set.is_of_child |=
                        set.name != served.name && !zones::by_name(tx, &set.name).await?.is_empty();
                }
                self.apply_in(tx, &served, self.clock.now()).await
            })
        });
        applied.await
    }

    async fn apply_in(&self, tx: &mut dyn Tx, served: &Served, now: Timestamp) -> Result<(), Failure> {
        let outcome = write::apply(tx, &self.gap, served, now).await?;
        Ok(recovered_zones::put(tx, &self.gap, self.host, served, outcome, None).await?)
    }

    /// Publishes what any host has recovered.
    pub(crate) async fn publish(&self) -> Result<(), StoreError> {
        let ids = self.store.read(|tx| Box::pin(recovered_zones::unpublished(tx, &self.gap))).await?;
        publish(self.store, self.clock, ids).await
    }
}

/// Publishes zones without a worker. One whose keys cannot sign is left to the workers, which report it.
pub(crate) async fn publish(store: &Store, clock: Clock, ids: Vec<ZoneId>) -> Result<(), StoreError> {
    let publishing = &Publishing::new(store.clone(), clock);
    let signer = Signer::new(store.clone(), clock);
    for id in ids {
        let published = store.transact(|tx| {
            Box::pin(async move {
                let now = clock.now();
                let Some((zone, publisher)) = Publisher::lock(tx, id, now).await? else {
                    return Ok(FollowUp::Nothing);
                };
                publishing.publish_now(tx, zone, publisher, now).await
            })
        });
        if published.await? == FollowUp::SignAndWakeWorker {
            sign(store, &signer, id).await?;
        }
    }
    Ok(())
}

async fn sign(store: &Store, signer: &Arc<Signer>, id: ZoneId) -> Result<(), StoreError> {
    let Start::Started(job) = signer.start(id) else { return Ok(()) };
    if job.await.unwrap_or(false) {
        return Ok(());
    }
    let state = store.read(|tx| Box::pin(dnssec::get(tx, id))).await?;
    match state.and_then(|state| state.error) {
        Some(_) => Ok(()),
        None => {
            Err(StoreError::Unavailable { reason: format!("the zone {id} is not signed yet; see the log") })
        }
    }
}
