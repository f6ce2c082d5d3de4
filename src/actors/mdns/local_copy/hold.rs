//! Serves zones from the copy although the database is usable, for as long as their recovery has failed.
//!
//! Invariants:
//! - The writer neither changes nor removes the file's version of such a zone.
//! - The loader leaves a held zone alone, so memory has the file's version or none.

use ordain_domain::ids::ZoneId;
use ordain_store::repo::unrecovered::{Unrecovered, awaits_publication};

use super::row::Entry;
use super::{CopyError, LocalCopy};
use crate::actors::mdns::changed_zones::Change;

impl LocalCopy {
    /// Holds those of these zones that the copy has, and leaves all others to the database. Call this before zones are
    /// read from a database that may have gone back.
    pub(crate) async fn hold(&self, deployment: &str, mut zones: Unrecovered) {
        let mut is_applied = self.is_hold_applied.lock().await;
        let held = self.unrecovered.lock().clone();
        for (id, generation) in held {
            // Until an applied version is signed and published, the database still has the older one.
            let read = self.loader.store().read(|tx| Box::pin(awaits_publication(tx, id)));
            if !zones.contains_key(&id) && read.await != Ok(false) {
                zones.insert(id, generation);
            }
        }
        if *is_applied && *self.unrecovered.lock() == zones {
            return;
        }
        *is_applied = false;
        let old = std::mem::replace(&mut *self.unrecovered.lock(), zones.clone());
        for id in old.into_keys().filter(|id| !zones.contains_key(id)) {
            self.release(id);
        }
        match self.hold_new(deployment, zones).await {
            // The writer reports a file that fails.
            Err(CopyError::Unavailable(reason)) => {
                tracing::debug!(reason, "failed to read the unrecovered zones from the local copy; retrying");
            }
            Ok(()) | Err(CopyError::Invalid(_)) => *is_applied = true,
        }
    }

    async fn hold_new(&self, deployment: &str, zones: Unrecovered) -> Result<(), CopyError> {
        if zones.is_empty() || !self.open_for(deployment).await? {
            return Ok(());
        }
        for id in zones.into_keys().filter(|id| !self.loader.is_held(*id)) {
            let only_soa = !self.loader.is_whole();
            let zone = match self.with_file(move |file| file.zone(id, only_soa)).await {
                // One damaged zone must not take the others back.
                Err(CopyError::Invalid(_)) => None,
                zone => zone?,
            };
            if let Some(zone) = zone.filter(|zone| self.must_keep(&zone.version().clone().into())) {
                let name = &zone.version().origin;
                tracing::warn!(zone = %name, "serving a zone from the local copy, because its recovery has failed");
                self.used.lock().insert(id);
                self.loader.hold(zone).await;
            }
        }
        Ok(())
    }

    /// The follower's next pass reads the zone in full, as it does with all that has come from the file.
    fn release(&self, id: ZoneId) {
        if self.loader.is_held(id) {
            self.loader.distrust(&[id]);
            self.loader.held().lock().remove(&id);
            self.loader.zone_table().missing().remove(id);
            self.used.lock().insert(id);
        }
        self.loader.changed().record(id, Change::Published);
    }

    /// True if this entry of the file is a version that the database lacks and could not recover.
    pub(super) fn must_keep(&self, entry: &Entry) -> bool {
        !entry.is_missing
            && self.unrecovered.lock().get(&entry.id).is_some_and(|min| entry.generation >= *min)
    }

    pub(in crate::actors::mdns) fn is_held(&self, id: ZoneId) -> bool {
        self.loader.is_held(id)
    }
}
