//! Compares zones of the copy with the database, and writes those that differ.
//!
//! Invariants:
//! - Every read checks in its own transaction that the database is the followed one, and is not half restored.
//! - A zone goes back, or leaves without a trace of its deletion, only if the database has the host's mark.
//! - A zone that cannot be read keeps no other zone out of the copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::BoxFuture;
use ordain_domain::ids::ZoneId;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::published::{self, PublishedZone};
use ordain_store::repo::{recovery, zone_states};
use ordain_store::{StoreError, Tx};
use thiserror::Error;

use super::row::{Entry, Header, Row};
use super::{CopyError, LocalCopy};
use crate::actors::mdns::build::{build_zone, read_zone};
use crate::actors::mdns::changed_zones::Change;
use crate::actors::mdns::load::{MAX_BATCH_SIZE, MAX_BATCHED_RECORDSETS};
use crate::dns::authority::zone_table::Cached;
use crate::dns::zone::ZoneData;

const PAGE_SIZE: u32 = 1000;
/// Rows are written once they have this many bytes together.
const BATCH_BYTES: usize = 8 << 20;

#[derive(Debug, Error)]
pub(super) enum WriteError {
    #[error(transparent)]
    File(#[from] CopyError),
    #[error(transparent)]
    Database(#[from] StoreError),
}

/// The copy, as a follower of the database with the id `deployment`.
#[derive(Clone, Copy)]
pub(super) struct Comparison<'c> {
    pub(super) copy: &'c LocalCopy,
    pub(super) deployment: &'c str,
}

impl Comparison<'_> {
    /// Compares the zones after `after`, and returns the last one that it has covered, or `None` at the end. With
    /// `distrusts`, an equal serial and generation prove nothing.
    pub(super) async fn sweep_page(
        self,
        after: Option<ZoneId>,
        distrusts: bool,
    ) -> Result<Option<ZoneId>, WriteError> {
        let mut stored = self.copy.with_file(move |file| file.checked_page(after, PAGE_SIZE)).await?;
        let mut found = self.read(|tx| Box::pin(zone_states::page(tx, after, PAGE_SIZE))).await?;
        // Each page says nothing about the ids after its last one, unless it is the last page.
        let last = usize::try_from(PAGE_SIZE - 1).unwrap_or(usize::MAX);
        let ends = [stored.get(last).map(|header| header.entry.id), found.get(last).map(|zone| zone.id)];
        let end = ends.into_iter().flatten().min();
        stored.retain(|header| end.is_none_or(|end| header.entry.id <= end));
        found.retain(|zone| end.is_none_or(|end| zone.id <= end));
        let ids = Vec::from_iter(found.iter().map(|zone| zone.id));
        self.reconcile(stored, found, distrusts).await?;
        self.write_comments(&ids).await?;
        Ok(end)
    }

    /// Stores the projects and aliases of these zones, which memory lacks.
    pub(super) async fn write_comments(self, ids: &[ZoneId]) -> Result<(), WriteError> {
        if ids.is_empty() {
            return Ok(());
        }
        let mut zones = self.read(|tx| Box::pin(zone_states::unserved(tx, ids))).await?;
        zones.retain(|id, _| !self.copy.is_held(*id));
        Ok(self.copy.with_file(move |file| file.put_comments(&zones)).await?)
    }

    /// Compares these zones. `stored` has those of them that are in the file.
    pub(super) async fn compare(self, ids: &[ZoneId], stored: Vec<Header>) -> Result<(), WriteError> {
        let found = self.read(|tx| Box::pin(zone_states::of(tx, ids))).await?;
        self.reconcile(stored, found, false).await
    }

    async fn reconcile(
        self,
        stored: Vec<Header>,
        found: Vec<PublishedZone>,
        distrusts: bool,
    ) -> Result<(), WriteError> {
        let mut stored =
            BTreeMap::from_iter(stored.into_iter().map(|header| (header.entry.id, header.entry)));
        let mut rows = Vec::new();
        let mut removed = Vec::new();
        let mut in_memory = Vec::new();
        let mut to_read = BTreeMap::new();
        let mut goes_back = distrusts;
        for zone in found {
            let old = stored.remove(&zone.id);
            if old.as_ref().is_some_and(|old| self.copy.must_keep(old)) {
                continue;
            }
            goes_back |= old.as_ref().is_some_and(|old| old.generation > zone.generation);
            if Change::of(zone.withheld, zone.missing) == Change::Deleted {
                removed.extend(old.map(|old| old.id));
                continue;
            }
            let new = Entry::from(zone);
            if old.as_ref() == Some(&new) && !distrusts {
                continue;
            }
            match self.copy.in_memory(new.id).filter(|(entry, _)| *entry == new) {
                _ if new.is_missing => rows.push(Row::missing(new)),
                Some((_, zone)) => in_memory.push(zone),
                None => drop(to_read.insert(new.id, (new, old.is_some()))),
            }
        }
        stored.retain(|_, old| !self.copy.must_keep(old));
        if goes_back || !stored.is_empty() {
            self.require_mark().await?;
        }
        for lost in stored.into_values() {
            tracing::info!(zone = %lost.name, "removing a zone that the database lacks from the local copy");
            removed.push(lost.id);
            // The feed never shows such a zone again, and its entry could hide a new zone of the same name.
            self.copy.loader.zone_table().unlist(lost.id);
        }
        self.copy.with_file(move |file| file.put_zones(&rows, &removed)).await?;
        self.copy.write_from_memory(in_memory, Vec::new()).await?;
        self.write_from_database(to_read).await
    }

    /// A restore in place closes no connection, so the host notices it only at its next comparison.
    async fn require_mark(self) -> Result<(), StoreError> {
        let expected = self.copy.expected.lock().clone();
        let Some((_, mark)) = expected.filter(|(id, _)| id == self.deployment) else { return Ok(()) };
        match self.read(|tx| Box::pin(recovery::compare(tx, mark))).await? {
            Some((_, false)) => Err(StoreError::Unavailable { reason: String::from("it has gone back") }),
            _ => Ok(()),
        }
    }

    /// Each zone comes with its entry in the database, and with whether the file has a row for it.
    async fn write_from_database(
        self,
        mut wanted: BTreeMap<ZoneId, (Entry, bool)>,
    ) -> Result<(), WriteError> {
        let mut rows = Vec::new();
        for ids in Vec::from_iter(wanted.keys().copied()).chunks(MAX_BATCH_SIZE) {
            let found =
                match self.read(|tx| Box::pin(published::small(tx, ids, MAX_BATCHED_RECORDSETS))).await {
                    Err(StoreError::Corrupt { .. }) => Vec::new(),
                    found => found?,
                };
            for zone in found.into_iter().filter_map(|(zone, sets)| build_zone(zone, sets, true)) {
                wanted.remove(&zone.version().id);
                rows.push(Row::of(&zone));
            }
            self.write_if_large(&mut rows).await?;
        }
        for (id, (entry, has_row)) in wanted {
            match self.read(|tx| Box::pin(read_zone(tx, id, true))).await {
                Ok(Some(zone)) => rows.push(self.copy.with_file(move |_| Ok(Row::of(&zone))).await?),
                // An older version is better than none. The feed shows a zone that was withdrawn just now.
                Ok(None) | Err(StoreError::Corrupt { .. }) if has_row => {}
                Ok(None) | Err(StoreError::Corrupt { .. }) => rows.push(Row::missing(entry)),
                Err(error) => return Err(error.into()),
            }
            self.write_if_large(&mut rows).await?;
        }
        Ok(self.copy.with_file(move |file| file.put_zones(&rows, &[])).await?)
    }

    async fn write_if_large(self, rows: &mut Vec<Row>) -> Result<(), CopyError> {
        if rows.iter().map(|row| row.header.size).sum::<usize>() < BATCH_BYTES {
            return Ok(());
        }
        let rows = std::mem::take(rows);
        self.copy.with_file(move |file| file.put_zones(&rows, &[])).await
    }

    pub(super) async fn read<'a, T: Send + 'a>(
        self,
        work: impl for<'t> FnOnce(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, StoreError>> + Send + 'a,
    ) -> Result<T, StoreError> {
        let followed = self.deployment.to_owned();
        let read = self.copy.loader.store().read(|tx| {
            Box::pin(async move {
                if deployment::contents(tx).await?.deployment != Some(followed) {
                    return Err(StoreError::Unavailable { reason: String::from("it has been replaced") });
                }
                work(tx).await
            })
        });
        read.await
    }
}

impl LocalCopy {
    /// A zone whose records are all in memory, and have come from the present database.
    pub(super) fn in_memory(&self, id: ZoneId) -> Option<(Entry, Arc<Cached>)> {
        let zone = self.loader.zone_table().cached(id)?;
        let is_usable =
            zone.view().is_complete() && self.loader.is_trusted(id) && !self.used.lock().contains(&id);
        Some((zone.version().filter(|_| is_usable)?.into(), zone))
    }

    pub(super) async fn write_from_memory(
        &self,
        zones: Vec<Arc<Cached>>,
        removed: Vec<ZoneId>,
    ) -> Result<(), CopyError> {
        let written = self.with_file(move |file| {
            let zones = zones.iter().filter_map(|zone| zone.unpacked());
            file.put_zones(&Vec::from_iter(zones.map(|zone: Arc<ZoneData>| Row::of(&zone))), &removed)
        });
        written.await
    }

    /// The headers of those of these zones that are in the file.
    pub(super) async fn headers(&self, ids: BTreeSet<ZoneId>) -> Result<BTreeMap<ZoneId, Header>, CopyError> {
        let read = self.with_file(move |file| {
            let headers = ids.into_iter().filter_map(|id| file.header(id).transpose());
            headers.map(|header| header.map(|header| (header.entry.id, header))).collect()
        });
        read.await
    }
}
