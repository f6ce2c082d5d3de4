//! Finds the versions to save: among those that a worker reports, in all zones, and under names that the database lacks.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::try_join_all;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::zonefile::to_text;
use ordain_domain::dnssec::newer_copy::NewerCopy;
use ordain_domain::ids::{NameserverId, ZoneId};
use ordain_domain::page::Scope;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::pool::{Nameserver, Pool};
use ordain_domain::service::deposit::ZoneNote;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recovery::{Duty, Loss, duty};
use ordain_domain::zone::serial_check::ahead_of;
use ordain_domain::zone::task::TaskKind;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::repo::{catalogs, pools, published, recovered_zones, recovery, serial_checks, zones};
use ordain_store::repo::{tasks, versions};
use ordain_store::{StoreError, Tx};

use super::{Saver, Sighting, busy};
use crate::actors::central::repair::name_servers::with_own_copies;

/// The zones that are queried concurrently.
const BATCH_SIZE: usize = 32;
const PAGE_SIZE: u32 = 512;

impl Saver {
    /// Saves the newest of the copies that a worker has found, as far as [`duty`] asks for that.
    pub(crate) async fn save_reported(
        self: &Arc<Self>,
        id: ZoneId,
        copies: &[NewerCopy],
    ) -> Result<(), StoreError> {
        if copies.iter().any(|copy| self.servers.unconfirmed.contains(&copy.server)) {
            let reason =
                String::from("a second server is ahead, and has not said yet which first server it follows");
            return Err(StoreError::Unavailable { reason });
        }
        match self.servers.store.read(|tx| Box::pin(reported(tx, id, copies))).await? {
            Some(sighting) => self.save(sighting).await,
            None => Ok(()),
        }
    }

    /// Saves what the name servers have beyond the database, after a loss that no local copy repairs. `notes` describe
    /// the versions that are known to be lost.
    pub(crate) async fn save_all(self: &Arc<Self>, mut notes: Vec<ZoneNote>) -> Result<(), StoreError> {
        let store = &self.servers.store;
        // A zone that a restore has dropped leaves its note behind, so the last note of a name counts.
        notes.sort_by_key(|note| note.position);
        let mut notes =
            BTreeMap::from_iter(notes.into_iter().map(|note| ((note.pool_id, note.name.key()), note)));
        for pool in store.read(|tx| Box::pin(pools::list(tx))).await? {
            if with_own_copies(&pool).is_empty() {
                continue;
            }
            let mut after = None;
            loop {
                let ids = store.read(|tx| Box::pin(zones::in_pool(tx, pool.id, after, PAGE_SIZE))).await?;
                let Some(last) = ids.last() else { break };
                after = Some(*last);
                let mut wanted = Vec::new();
                for zone in store.read(|tx| Box::pin(zones::get_all(tx, &ids))).await? {
                    let note = notes.remove(&(pool.id, zone.name.key()));
                    if zone.kind == ZoneKind::Primary || note.is_some() {
                        wanted.push(Wanted { name: zone.name, stored: Some(zone.serial), note });
                    }
                }
                self.save_wanted(&pool, wanted).await?;
            }
            self.save_absent(&pool, notes.values()).await?;
            if let Some((_, catalog)) = store.read(|tx| Box::pin(catalogs::of_pool(tx, pool.id))).await? {
                self.save_members(&pool, &catalog).await?;
            }
        }
        Ok(())
    }

    /// Saves the zones that a restore on purpose has dropped, as far as the name servers have them.
    pub(crate) async fn save_dropped(self: &Arc<Self>, notes: &[ZoneNote]) -> Result<(), StoreError> {
        for pool in self.servers.store.read(|tx| Box::pin(pools::list(tx))).await? {
            self.save_absent(&pool, notes).await?;
        }
        Ok(())
    }

    /// Saves those of the noted zones that are of this pool. The database lacks them all.
    async fn save_absent(
        self: &Arc<Self>,
        pool: &Pool,
        notes: impl IntoIterator<Item = &ZoneNote>,
    ) -> Result<(), StoreError> {
        let mut wanted = Vec::new();
        for note in notes.into_iter().filter(|note| note.pool_id == pool.id) {
            wanted.push(Wanted { name: note.name.clone(), stored: None, note: Some(note.clone()) });
        }
        self.save_wanted(pool, wanted).await
    }

    async fn save_wanted(self: &Arc<Self>, pool: &Pool, mut wanted: Vec<Wanted>) -> Result<(), StoreError> {
        while !wanted.is_empty() {
            let mut batch = Vec::new();
            for one in wanted.split_off(wanted.len().saturating_sub(BATCH_SIZE)) {
                batch.push(self.save_if_lost(pool, one));
            }
            try_join_all(batch).await?;
        }
        Ok(())
    }

    async fn save_if_lost(self: &Arc<Self>, pool: &Pool, wanted: Wanted) -> Result<(), StoreError> {
        let Wanted { name, stored, note } = wanted;
        let mut found = self.servers.serials(with_own_copies(pool), &name).await?;
        // The zone may have been published above its lost version, while the server was silent.
        let is_noted =
            |serial| note.as_ref().is_some_and(|note| note.serial == serial && stored != Some(serial));
        found.retain(|(_, serial)| {
            stored.is_none_or(|stored| !stored.is_at_least(*serial)) || is_noted(*serial)
        });
        match newest(pool, &name, &found) {
            Some(sighting) => self.save(Sighting { note, ..sighting }).await,
            None => Ok(()),
        }
    }

    /// Saves the zone that the servers have under the name of a new one, unless the database knows that version.
    pub(crate) async fn save_namesake(self: &Arc<Self>, pool: &Pool, zone: &Zone) -> Result<(), StoreError> {
        let found = self.servers.serials(with_own_copies(pool), &zone.name).await?;
        let Some(sighting) = newest(pool, &zone.name, &found) else { return Ok(()) };
        if self.servers.store.read(|tx| Box::pin(is_namesake(tx, zone, sighting.serial))).await? {
            self.save(Sighting { duty: Duty::TryToSave, ..sighting }).await?;
        }
        Ok(())
    }

    /// Saves, in the background, the zones of these names, which a pool target has and the database lacks.
    pub(crate) fn save_unknown_later(self: &Arc<Self>, names: Vec<Name>) {
        let Some(registration) = names.first().and_then(|name| self.register(format!("from {name}"))) else {
            return;
        };
        drop(spawn_boxed(async move {
            let saver = &registration.0;
            let saved = async {
                for pool in saver.servers.store.read(|tx| Box::pin(pools::list(tx))).await? {
                    saver.save_unknown(&pool, &names).await?;
                }
                Ok::<_, StoreError>(())
            };
            if let Err(error) = saved.await {
                tracing::warn!(%error, "failed to save the zones that only a name server has");
            }
        }));
    }

    /// Saves the members of a pool's catalog that its servers have and the database lacks. Like [`Self::save`], it
    /// outlasts its caller.
    pub(crate) async fn save_members(
        self: &Arc<Self>,
        pool: &Pool,
        catalog: &Name,
    ) -> Result<(), StoreError> {
        let registration = self.register(format!("members of {catalog}")).ok_or_else(busy)?;
        let (pool, catalog) = (pool.clone(), catalog.clone());
        let job = spawn_boxed(async move { registration.0.save_members_now(&pool, &catalog).await });
        job.await.map_err(|_| busy())?
    }

    async fn save_members_now(self: &Arc<Self>, pool: &Pool, catalog: &Name) -> Result<(), StoreError> {
        // Servers refuse this query, but it shows which are silent.
        self.servers.serials(with_own_copies(pool), catalog).await?;
        for server in with_own_copies(pool) {
            if self.servers.is_silent(&server.at) {
                continue;
            }
            let arrived = match self.servers.transfer(&server.at, server.tsigkey_id, catalog).await? {
                Ok(arrived) => arrived,
                Err(reason) => {
                    tracing::info!(server = %server.at, reason, "cannot compare a name server's catalog with the database");
                    continue;
                }
            };
            let members =
                arrived.sets.iter().filter(|set| set.kind == RecordType::Ptr).flat_map(|set| &set.records);
            let names = Vec::from_iter(members.filter_map(|member| Name::parse(&to_text(member)).ok()));
            for names in names.chunks(PAGE_SIZE as usize) {
                let read = self.servers.store.read(|tx| Box::pin(published::names_without_zone(tx, names)));
                self.save_unknown(pool, &read.await?).await?;
            }
        }
        Ok(())
    }

    async fn save_unknown(self: &Arc<Self>, pool: &Pool, names: &[Name]) -> Result<(), StoreError> {
        for name in names {
            let found = self.servers.serials(with_own_copies(pool), name).await?;
            let Some(sighting) = newest(pool, name, &found) else { continue };
            if self.servers.store.read(|tx| Box::pin(is_unexplained(tx, &sighting))).await? {
                self.save(sighting).await?;
            }
        }
        Ok(())
    }

    /// Saves a zone that the database lacks. Returns an objection if its removal from the servers could lose the only copy.
    pub(crate) async fn save_before_removal(
        &self,
        pool: &Pool,
        name: &Name,
    ) -> Result<Option<String>, StoreError> {
        let servers = with_own_copies(pool);
        let Some(sighting) = newest(pool, name, &self.servers.serials(servers, name).await?) else {
            let silent = servers.iter().find(|server| self.servers.is_silent(&server.at));
            return Ok(silent.map(|server| format!("{} does not answer", server.at)));
        };
        let is_safe = || self.servers.store.read(|tx| Box::pin(is_saved_or_given_up(tx, &sighting)));
        if !is_safe().await? {
            self.transfer_and_store(&sighting).await?;
        }
        Ok((!is_safe().await?).then(|| {
            format!(
                "it could not be saved. `ordain db recover` says why, and with `{name} --dismiss` gives it up"
            )
        }))
    }
}

/// A zone whose servers are to be asked.
struct Wanted {
    name: Name,
    /// The database's serial.
    stored: Option<Serial>,
    note: Option<ZoneNote>,
}

/// The version with the newest of these serials.
fn newest(pool: &Pool, name: &Name, found: &[(&Nameserver, Serial)]) -> Option<Sighting> {
    let serial = newest_of(found.iter().map(|(_, serial)| *serial))?;
    let servers = found.iter().filter(|(_, served)| *served == serial);
    Some(Sighting {
        pool: pool.id,
        name: name.clone(),
        serial,
        servers: servers.map(|(server, _)| (server.at.clone(), server.tsigkey_id)).collect(),
        note: None,
        duty: Duty::Save,
    })
}

fn newest_of(serials: impl Iterator<Item = Serial>) -> Option<Serial> {
    serials.reduce(|newest, serial| if serial.is_newer_than(newest) { serial } else { newest })
}

/// False if the database has the zone or its deletion. A name is also saved only once, because a server that another
/// primary feeds would show ever new serials.
async fn is_unexplained(tx: &mut dyn Tx, sighting: &Sighting) -> Result<bool, StoreError> {
    let Sighting { pool, ref name, serial, .. } = *sighting;
    let earlier = recovered_zones::sightings(tx, pool, name, serial).await?;
    let deleted = recovered_zones::serials_of_deleted(tx, name).await?;
    Ok((earlier.is_unsaved || !earlier.has_any)
        && !deleted.iter().any(|last| last.is_at_least(serial))
        && zones::by_name(tx, name).await?.is_empty())
}

async fn is_saved_or_given_up(tx: &mut dyn Tx, sighting: &Sighting) -> Result<bool, StoreError> {
    let Sighting { pool, ref name, serial, .. } = *sighting;
    let deleted = recovered_zones::serials_of_deleted(tx, name).await?;
    Ok(deleted.iter().any(|last| last.is_at_least(serial))
        || recovered_zones::sightings(tx, pool, name, serial).await?.is_settled)
}

/// False for a serial of the new zone itself or of a deleted one, and for an import, which is meant to replace a copy.
async fn is_namesake(tx: &mut dyn Tx, zone: &Zone, serial: Serial) -> Result<bool, StoreError> {
    let deleted = recovered_zones::serials_of_deleted(tx, &zone.name).await?;
    Ok(serial != zone.serial
        && !deleted.iter().any(|last| last.is_at_least(serial))
        && versions::find_any(tx, zone.id, serial).await?.is_none()
        && tasks::get(tx, TaskKind::Import, zone.id.uuid().into(), &Scope::AllProjects).await?.is_none())
}

/// True if the answers show a version that must be saved, and has no entry yet.
pub(in crate::actors::central::repair) async fn awaits_saving(
    tx: &mut dyn Tx,
    zone: &Zone,
    answers: &[(NameserverId, Answer)],
) -> Result<bool, StoreError> {
    let Some(pool) = pools::get(tx, zone.pool_id).await? else { return Ok(false) };
    let copy_of = |(id, answer): &(NameserverId, Answer)| {
        let server = pool.nameservers.iter().find(|server| server.id == *id)?.at.clone();
        Some(NewerCopy { server, is_outside: false, serial: ahead_of(zone.serial, *answer)?, keys: None })
    };
    let copies = Vec::from_iter(answers.iter().filter_map(copy_of));
    let Some(sighting) = reported(tx, zone.id, &copies).await? else { return Ok(false) };
    let earlier = recovered_zones::sightings(tx, pool.id, &zone.name, sighting.serial).await?;
    Ok(!earlier.is_settled && !earlier.is_unsaved)
}

async fn reported(tx: &mut dyn Tx, id: ZoneId, copies: &[NewerCopy]) -> Result<Option<Sighting>, StoreError> {
    let Some(zone) = zones::get_any(tx, id).await? else { return Ok(None) };
    let check = serial_checks::of_zone(tx, &zone).await?;
    let is_new = !check.is_due && zone.progress.propagated == Generation::NEVER;
    let ahead = Vec::from_iter(copies.iter().filter(|copy| !zone.serial.is_at_least(copy.serial)));
    if zone.kind != ZoneKind::Primary || is_new || ahead.is_empty() {
        return Ok(None);
    }
    let Some(pool) = pools::get(tx, zone.pool_id).await? else { return Ok(None) };
    let gap = recovery::gap_of_round(tx, check.round).await?;
    let duty_for = |copy: &NewerCopy| {
        let is_explained = check.is_due || check.next_serial_passes(copy.serial);
        let loss = match gap {
            Some(gap) if is_explained && gap.is_deliberate => Loss::Deliberate,
            Some(gap) if is_explained && gap.is_recovered => Loss::Recovered,
            _ if check.is_due => Loss::Unrecovered,
            _ => Loss::Unexplained,
        };
        duty(loss, copy.is_outside)
    };
    let mut ahead = Vec::from_iter(ahead.into_iter().filter(|copy| duty_for(copy) != Duty::Nothing));
    // A secondary outside the pool may count its own serials, so it must not hide the version of one inside.
    if ahead.iter().any(|copy| !copy.is_outside) {
        ahead.retain(|copy| !copy.is_outside);
    }
    let Some(serial) = newest_of(ahead.iter().map(|copy| copy.serial)) else { return Ok(None) };
    ahead.retain(|copy| copy.serial == serial);
    let key_of =
        |copy: &NewerCopy| pool.nameservers.iter().find(|server| server.at == copy.server)?.tsigkey_id;
    Ok(ahead.first().map(|first| Sighting {
        pool: pool.id,
        name: zone.name.clone(),
        serial,
        servers: ahead.iter().map(|copy| (copy.server.clone(), key_of(copy))).collect(),
        note: None,
        duty: duty_for(first),
    }))
}
