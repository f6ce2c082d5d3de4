//! Builds IXFR responses: the journal from the client's serial to the published one, condensed into one difference (RFC
//! 1995, section 5).
//!
//! Invariants:
//! - A difference is read from one database snapshot.
//! - All differences in memory share the `ixfr_memory` budget.
//! - If no difference can be built, the client gets the whole zone.

use std::any::Any;
use std::sync::Arc;

use ordain_config::MdnsConfig;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::delta::{self, RrSet as Lined};
use ordain_store::repo::differences;
use ordain_store::repo::published::{self, PublishedSet, Renewal};
use ordain_store::{Store, StoreError, Tx};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::ixfr_cache::IxfrCache;
use super::read;
use crate::dns::xfr::ixfr::{Difference, SetChange};
use crate::dns::zone::RrSet;

/// Octets per semaphore permit of the memory budget.
const BUDGET_UNIT: u64 = 1024;
/// Estimated memory per octet of journal text.
const MEMORY_FACTOR: u64 = 4;
/// Estimated fixed memory per journal entry, in octets.
const ENTRY_OVERHEAD: u64 = 256;

#[derive(Debug)]
pub(super) struct IxfrReader {
    store: Store,
    cache: Arc<IxfrCache>,
    max_entries: u64,
    budget: Arc<Semaphore>,
}

impl IxfrReader {
    pub(super) fn new(store: Store, cache: Arc<IxfrCache>, config: &MdnsConfig) -> Self {
        let units =
            usize::try_from(u64::from(config.ixfr_memory) / BUDGET_UNIT).unwrap_or(Semaphore::MAX_PERMITS);
        Self {
            store,
            cache,
            max_entries: config.ixfr_max_changes.into(),
            budget: Arc::new(Semaphore::new(units)),
        }
    }

    /// Returns the changes since a serial, or `None` if they are unavailable or larger than the zone.
    pub(super) async fn since(&self, zone: ZoneId, since: Serial) -> Result<Option<Difference>, StoreError> {
        match self.cache.since(zone, since) {
            // A cached change is small, so the zone size check and the memory budget do not apply.
            Some(cached) => Ok(difference(cached, since, u64::MAX, Box::new(()))),
            None if !self.store.is_open() => Ok(None),
            None => {
                let found = self.store.read(|tx| Box::pin(self.read(tx, zone, since))).await?;
                self.store.wait_for_syncs().await;
                Ok(found)
            }
        }
    }

    async fn read(
        &self,
        tx: &mut dyn Tx,
        zone: ZoneId,
        since: Serial,
    ) -> Result<Option<Difference>, StoreError> {
        let Some(extent) = differences::extent(tx, zone, since, self.max_entries).await? else {
            return Ok(None);
        };
        if extent.lines > self.max_entries {
            return Ok(None);
        }
        let Some(held) =
            self.reserve(extent.size.saturating_mul(MEMORY_FACTOR) + extent.lines * ENTRY_OVERHEAD)
        else {
            tracing::info!(zone_id = %zone, "IXFR memory budget exhausted; sending the whole zone");
            return Ok(None);
        };
        let known = (since, extent.generation);
        let Some(renewal) = published::since(tx, zone, known, self.max_entries).await? else {
            return Ok(None);
        };
        Ok(difference(renewal, since, extent.recordsets, Box::new(held)))
    }

    fn reserve(&self, octets: u64) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(octets / BUDGET_UNIT + 1).ok()?;
        Arc::clone(&self.budget).try_acquire_many_owned(units).ok()
    }
}

/// Condenses journal entries into one difference.
fn difference(
    renewal: Renewal,
    since: Serial,
    recordsets: u64,
    held: Box<dyn Any + Send + Sync>,
) -> Option<Difference> {
    let Renewal { zone, soa, lines } = renewal;
    let (lines, ttl, origin) = (lines?, zone.ttl, zone.name.clone());
    let version = read::version(zone)?;
    let changes = delta::fold(lines);
    if u64::try_from(changes.len()).ok()? > recordsets {
        return None;
    }
    let old_soa = changes.iter().find(|change| change.kind == RecordType::Soa).map(|change| {
        change.before.clone().map(|before| PublishedSet {
            name: origin.clone(),
            kind: RecordType::Soa,
            ttl: before.ttl.unwrap_or(ttl),
            records: before.records,
        })
    });
    let old_soa = match old_soa {
        Some(before) => before?,
        None => soa.clone()?,
    };
    let old_soa = read::records(&old_soa.name, old_soa.kind, old_soa.ttl, &old_soa.records)?;
    let old_soa = read::with_serial(&old_soa, since)?;
    let new_soa = read::soa(&version, soa)?;
    let set = |name: &Name, kind: RecordType, set: Option<&Lined>, ttl: Ttl| -> Option<RrSet> {
        let set = set?;
        read::records(name, kind, set.ttl.unwrap_or(ttl), &set.records)
    };
    let changes = changes.iter().filter(|change| change.kind != RecordType::Soa).filter_map(|change| {
        let before = set(&change.name, change.kind, change.before.as_ref(), ttl);
        let after = set(&change.name, change.kind, change.after.as_ref(), ttl);
        SetChange::between(&change.name, before.as_ref(), after.as_ref())
    });
    Some(Difference { changes: changes.collect(), origin, old_soa, new_soa, held })
}
