//! Fills memory from the copy while the database is down, and gives way to the database when it returns.
//!
//! Invariant: nothing here replaces a zone that is in memory.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::ids::ZoneId;
use ordain_store::StoreError;
use ordain_store::repo::published;

use super::row::{Entry, Header};
use super::{CopyError, KEYS_CONTEXT, LocalCopy};
use crate::dns::authority::Need;
use crate::dns::server::{BackingError, Sets, ZoneReader};
use crate::dns::wire::kind;
use crate::dns::zone::{RrSet, StoredZone, ZoneData};

const PAGE_SIZE: u32 = 1000;
const ZONES_PER_CHECK: usize = 1000;

impl LocalCopy {
    /// Prepares for queries without the database, in constant time. Returns false if the host has no complete copy.
    pub(crate) async fn begin(&self) -> Result<bool, CopyError> {
        if !self.open().await? || !self.fall_back() {
            return Ok(false);
        }
        let sealed = self.with_file(|file| file.keys()).await?;
        match sealed.map(|sealed| self.unseal(&sealed)).transpose() {
            Ok(keys) => self.keys.set(keys.unwrap_or_default()),
            Err(error) => {
                tracing::warn!(%error, "failed to read the local copy's TSIG keys; signed requests will fail");
            }
        }
        let state = self.stored.lock().state.clone();
        let filter = self.loader.zone_table().filter();
        filter.set_visibility(filter.visibility().with_pools(state.pools).into());
        self.beacon.set_servers(state.servers);
        Ok(true)
    }

    fn unseal(&self, sealed: &str) -> Result<Vec<TsigKey>, StoreError> {
        let text = self.loader.store().vault().open(KEYS_CONTEXT, sealed)?;
        // The parser's message could quote a secret.
        serde_json::from_str(&text).map_err(|_| StoreError::corrupt(KEYS_CONTEXT, "invalid JSON"))
    }

    /// Fills the directory. Until then, each query looks its name up in the file. It may be cancelled.
    pub(crate) async fn list_all(&self) -> Result<(), CopyError> {
        let mut after = None;
        loop {
            let page = self.with_file(move |file| file.page(after, PAGE_SIZE)).await?;
            let Some(last) = page.last() else { break };
            after = Some(last.entry.id);
            self.list(&page);
        }
        self.loader.zone_table().finish_listing();
        Ok(())
    }

    /// Announces the copy's heartbeat as this server's. Returns false if the copy must not be served.
    fn fall_back(&self) -> bool {
        let stored = self.stored.lock();
        let Some(confirmed) = &stored.state.confirmed else { return false };
        self.beacon.fall_back(&stored.state.deployment, confirmed.heartbeat)
    }

    /// Provides what a query needs. Returns false if the copy lacks it.
    pub(in crate::actors::mdns) async fn fetch(&self, need: &Need) -> bool {
        if !self.fall_back() {
            return false;
        }
        let fetched = match need {
            Need::Zone(id) => self.load(*id).await,
            Need::Listing(name) => match Name::from_wire(name.key()) {
                Ok((name, _)) => self.list_enclosing(name).await,
                Err(_) => Ok(false),
            },
        };
        // Every query would repeat a louder message.
        fetched.inspect_err(|error| tracing::debug!(%error, "failed to read the local copy")).unwrap_or(false)
    }

    pub(in crate::actors::mdns) async fn load(&self, id: ZoneId) -> Result<bool, CopyError> {
        let loader = std::sync::Arc::clone(&self.loader);
        let loaded = self.with_file(move |file| {
            // Queries for one zone wait for the file in turn, and only the first has to read it.
            if !loader.zone_table().is_evicted(id) {
                return Ok(true);
            }
            let Some(zone) = file.zone(id, !loader.is_whole())? else { return Ok(false) };
            loader.zone_table().store_if_evicted(StoredZone::compact(zone));
            Ok(true)
        });
        // Before the load, which goes on if the query is cancelled, and after it, in case a check came in between.
        self.used.lock().insert(id);
        let loaded = loaded.await;
        self.used.lock().insert(id);
        loaded
    }

    async fn list_enclosing(&self, name: Name) -> Result<bool, CopyError> {
        let found = self.with_file(move |file| {
            let names = name.ancestors().chain([name.clone()]);
            names.map(|name| file.named(&name)).collect::<Result<Vec<_>, _>>()
        });
        self.list(&found.await?.concat());
        Ok(true)
    }

    fn list(&self, headers: &[Header]) {
        for Header { entry, .. } in headers {
            if entry.is_missing || self.time_left(entry.id) == Some(Duration::ZERO) {
                self.withhold(entry);
            } else {
                self.loader.zone_table().list(entry.id, entry.pool_id, &entry.name);
            }
        }
    }

    fn withhold(&self, entry: &Entry) {
        let zone_table = self.loader.zone_table();
        zone_table.missing().set(entry.id, entry.pool_id, &entry.name, true);
        if self.time_left(entry.id) == Some(Duration::ZERO) {
            zone_table.missing().mark_expired(entry.id);
        }
        zone_table.remove(entry.id);
        self.used.lock().insert(entry.id);
    }

    /// The time until a secondary zone expires. `None` for other zones.
    pub(in crate::actors::mdns) fn time_left(&self, id: ZoneId) -> Option<Duration> {
        self.stored.lock().expiries.get(&id).map(|at| at.since(self.clock.now()))
    }

    /// Stops serving the secondary zones that have expired, which nothing else does for those from the file.
    pub(super) async fn expire(&self, has_database: bool) -> Result<(), CopyError> {
        if has_database && self.loader.held().lock().is_empty() {
            return Ok(());
        }
        let now = self.clock.now();
        let zone_table = self.loader.zone_table();
        let mut expired = Vec::from_iter(
            self.stored.lock().expiries.iter().filter(|(_, at)| **at <= now).map(|(id, _)| *id),
        );
        expired.retain(|id| !has_database || self.is_held(*id));
        expired.retain(|id| zone_table.is_loaded(*id) || zone_table.is_evicted(*id));
        for id in expired {
            if let Some(Header { entry, .. }) = self.with_file(move |file| file.header(id)).await? {
                tracing::warn!(zone = %entry.name, "secondary zone of the local copy has expired");
                self.withhold(&entry);
            }
        }
        Ok(())
    }

    /// Opens a zone for a transfer, for a server that keeps only SOA records in memory.
    pub(in crate::actors::mdns) async fn open_transfer(
        &self,
        id: ZoneId,
    ) -> Result<Option<Box<dyn ZoneReader>>, CopyError> {
        if !self.is_held(id) && !self.fall_back() {
            return Err(CopyError::Unavailable(String::from("the local copy is incomplete")));
        }
        let announced = self.loader.zone_table().version(id);
        let opened = self.with_file(move |file| {
            let zone = file.zone(id, false)?;
            // A secondary that has the announced version would go backwards.
            if zone.as_ref().zip(announced).is_some_and(|(zone, announced)| *zone.version() != announced) {
                return Err(CopyError::Unavailable(String::from("the local copy has another version")));
            }
            Ok(zone.as_ref().and_then(CopyReader::new))
        });
        Ok(opened.await?.map(|reader| Box::new(reader) as Box<dyn ZoneReader>))
    }

    /// Compares what has come from the file with the database, whose feed shows only later changes. `deployment` and
    /// `rounds` are the database's.
    pub(in crate::actors::mdns) async fn give_way(
        &self,
        deployment: Option<&String>,
        rounds: &[i64],
    ) -> Result<(), StoreError> {
        let mut used = Vec::from_iter(self.used.lock().iter().copied());
        used.retain(|id| !self.is_held(*id));
        if used.is_empty() {
            return Ok(());
        }
        let state = self.stored.lock().state.clone();
        if deployment != Some(&state.deployment)
            || state.confirmed.is_none_or(|confirmed| confirmed.rounds != rounds)
        {
            self.loader.distrust(&used);
        }
        let zone_table = self.loader.zone_table();
        for chunk in used.chunks(ZONES_PER_CHECK) {
            let ids = &BTreeSet::from_iter(chunk.iter().copied());
            let found = self.loader.store().read(|tx| Box::pin(published::by_ids(tx, ids))).await?;
            for zone in found.values() {
                if !zone.withheld {
                    zone_table.list(zone.id, zone.pool_id, &zone.name);
                }
                zone_table.missing().set(zone.id, zone.pool_id, &zone.name, zone.missing);
            }
            let is_current = |id: &ZoneId| found.get(id).is_some_and(|zone| self.loader.is_current(zone));
            let outdated = chunk.iter().copied().filter(|id| zone_table.is_loaded(*id) && !is_current(id));
            self.loader.load_all(outdated.collect()).await?;
            let mut used = self.used.lock();
            for id in chunk {
                used.remove(id);
            }
        }
        Ok(())
    }
}

/// One zone of the copy, for a transfer.
struct CopyReader {
    origin: Name,
    soa: RrSet,
    sets: Sets,
}

impl CopyReader {
    fn new(zone: &ZoneData) -> Option<Self> {
        let mut sets = Vec::new();
        for node in zone.nodes() {
            let (owner, _) = Name::from_wire(node.owner()).ok()?;
            let others = node.sets().iter().filter(|set| set.kind() != kind::SOA);
            sets.extend(others.map(|set| (owner.clone(), set.clone())));
        }
        Some(Self { origin: zone.version().origin.clone(), soa: zone.soa().clone(), sets })
    }
}

#[async_trait]
impl ZoneReader for CopyReader {
    fn soa(&self) -> (&Name, &RrSet) {
        (&self.origin, &self.soa)
    }

    async fn next(&mut self) -> Result<Sets, BackingError> {
        const SETS_PER_PAGE: usize = 1000;
        Ok(self.sets.split_off(self.sets.len().saturating_sub(SETS_PER_PAGE)))
    }
}
