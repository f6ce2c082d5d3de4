//! Bringing zones in memory up to what is published.
//!
//! Invariants: one load of a zone at a time, each from one state of the database, so memory never goes back; a zone
//! that cannot be served is not in memory; a small change of a large zone costs as much as the change. A turn is taken
//! before a permit, never while one is held.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use futures::stream::{StreamExt as _, TryStreamExt as _};
use parking_lot::Mutex;
use tokio::sync::{Mutex as Turns, Semaphore};

use super::initial_load::Newcomers;
use super::ixfr_cache::{Steps, is_small};
use super::read;
use crate::dns::authority::zone_table::Catalog;
use crate::dns::wire::QName;
use crate::dns::zone::{EditError, RrSet, ZoneData, ZoneEdit, ZoneVersion};
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::domain::zone::delta::{self, JournalEntry};
use crate::domain::zone::generation::Generation;
use crate::store::repo::published::{self, PublishedSet, PublishedZone, Renewal};
use crate::store::{Store, StoreError, Tx};

/// Zones that load at once.
const LOADS: usize = 4;
/// Locks that all zones share.
const TURNS: usize = 256;
/// Zones read with one look at the database, and the sets that each of them may have.
pub(super) const TOGETHER: usize = 250;
const SMALL: u32 = 5000;
/// Fewer zones than this are not worth reading together.
const FEW: usize = 4;
/// Lines of the journal up to which a change is applied to what is in memory.
const MOST_LINES: u64 = 5000;

/// Loads zones into a catalogue.
#[derive(Debug)]
pub(super) struct Loader {
    store: Store,
    catalog: Arc<Catalog>,
    /// False if only the SOA records are wanted.
    whole: bool,
    /// Each counts the loads under it.
    turns: Box<[Turns<u64>]>,
    permits: Semaphore,
    steps: Arc<Steps>,
    counts: Mutex<Counts>,
    /// Zones that are not in memory yet.
    new: Newcomers,
}

/// How many zones were read, by the way it was done.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Counts {
    /// In full, one by one.
    pub(super) in_full: u64,
    /// By their changes alone.
    pub(super) by_journal: u64,
    /// Together with others.
    pub(super) together: u64,
}

/// What a look at the database says about a zone in memory.
enum Seen {
    AsInMemory,
    /// With what its row says, if there is one.
    NotServed(Option<PublishedZone>),
    Changed(Box<ZoneData>, How),
}

enum How {
    InFull,
    /// From a version with this serial, if that is worth keeping.
    ByJournal(Option<(Serial, Renewal)>),
}

/// A zone that memory has otherwise than the database.
#[derive(Debug)]
pub(super) struct Stale {
    id: ZoneId,
    /// What the database has, if anything.
    published: Option<PublishedZone>,
}

impl Loader {
    pub(super) fn new(store: Store, catalog: Arc<Catalog>, whole: bool) -> Self {
        Self {
            store,
            catalog,
            whole,
            turns: (0..TURNS).map(|_| Turns::new(0)).collect(),
            permits: Semaphore::new(LOADS),
            steps: Arc::default(),
            counts: Mutex::default(),
            new: Newcomers::default(),
        }
    }

    pub(super) const fn store(&self) -> &Store {
        &self.store
    }

    pub(super) const fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// The last small changes of zones.
    pub(super) const fn steps(&self) -> &Arc<Steps> {
        &self.steps
    }

    /// How many zones were read so far.
    #[cfg(test)]
    pub(super) fn counts(&self) -> Counts {
        *self.counts.lock()
    }

    /// Brings one zone up to what is published.
    #[cfg(test)]
    pub(super) async fn load(self: &Arc<Self>, id: ZoneId) -> Result<(), StoreError> {
        self.load_since(id, None).await
    }

    /// Brings one zone up to what is published, unless memory has it as it was published with this generation, or later.
    pub(super) async fn load_since(
        self: &Arc<Self>,
        id: ZoneId,
        published: Option<Generation>,
    ) -> Result<(), StoreError> {
        let has =
            |published| self.catalog.zone(id).is_some_and(|zone| zone.version().generation >= published);
        self.load_unless(id, || published.is_some_and(has)).await
    }

    /// Brings one zone up to what was seen to be published of it, or to something newer.
    pub(super) async fn load_stale(self: &Arc<Self>, stale: &Stale) -> Result<(), StoreError> {
        self.load_unless(stale.id, || stale.published.as_ref().is_some_and(|zone| self.is_current(zone)))
            .await
    }

    async fn load_unless(
        self: &Arc<Self>,
        id: ZoneId,
        is_done: impl Fn() -> bool + Send,
    ) -> Result<(), StoreError> {
        if is_done() || (self.catalog.zone(id).is_none() && self.new.load(self, id).await?) {
            return Ok(());
        }
        // Another's load may bring it while this one waits for its turn.
        self.load_alone(id, is_done).await
    }

    async fn load_alone(&self, id: ZoneId, is_done: impl Fn() -> bool + Send) -> Result<(), StoreError> {
        let mut turn = match self.turn(id) {
            Some(turn) => Some(turn.lock().await),
            None => None,
        };
        if is_done() {
            return Ok(());
        }
        if let Some(loads) = turn.as_deref_mut() {
            *loads += 1;
        }
        let _permit = self.permits.acquire().await;
        let known = self.catalog.zone(id);
        let seen = self.store.read(|tx| Box::pin(look(tx, id, known.as_deref(), self.whole))).await?;
        match seen {
            Seen::AsInMemory => {}
            Seen::NotServed(zone) => {
                // First, or a zone above it would deny its names meanwhile.
                if let Some(zone) = zone {
                    self.catalog.missing().set(id, zone.pool_id, &zone.name, zone.missing);
                }
                self.steps.set(id, None);
                if self.catalog.remove(id) {
                    tracing::debug!(zone_id = %id, "zone withdrawn");
                }
            }
            Seen::Changed(zone, how) => {
                let version = zone.version();
                tracing::debug!(zone = %version.origin, serial = %version.serial, records = zone.records(), "zone loaded");
                let step = match how {
                    How::InFull => {
                        self.counts.lock().in_full += 1;
                        None
                    }
                    How::ByJournal(step) => {
                        self.counts.lock().by_journal += 1;
                        step
                    }
                };
                self.steps.set(id, step);
                self.catalog.put(Arc::new(*zone));
            }
        }
        Ok(())
    }

    /// Brings many zones up to what is published: those that are not in memory yet together, as far as they are small.
    pub(super) async fn load_all(&self, ids: Vec<ZoneId>) -> Result<(), StoreError> {
        let (known, new): (Vec<_>, Vec<_>) = ids.into_iter().partition(|id| self.catalog.zone(*id).is_some());
        let (new, mut single) = if new.len() < FEW { (Vec::new(), new) } else { (new, Vec::new()) };
        single.extend(known);
        let batches: Vec<Vec<ZoneId>> = new.chunks(TOGETHER).map(<[_]>::to_vec).collect();
        let batches = futures::stream::iter(batches.into_iter().map(|batch| self.load_batch(batch)));
        let rest: Vec<Vec<ZoneId>> = batches.buffer_unordered(LOADS).try_collect().await?;
        single.extend(rest.into_iter().flatten());
        let loads = futures::stream::iter(single.into_iter().map(|id| self.load_alone(id, || false)));
        loads.buffer_unordered(LOADS).try_collect::<()>().await
    }

    /// Reads zones together. Answers those that have to be loaded one by one.
    pub(super) async fn load_batch(&self, ids: Vec<ZoneId>) -> Result<Vec<ZoneId>, StoreError> {
        let mut before = HashMap::with_capacity(ids.len());
        for id in &ids {
            if let Some(turn) = self.turn(*id) {
                before.insert(*id, *turn.lock().await);
            }
        }
        let wanted = ids.as_slice();
        let permit = self.permits.acquire().await;
        let found = self.store.read(|tx| Box::pin(published::small(tx, wanted, SMALL))).await?;
        // Whoever has its turn may wait for a permit, so nobody with a permit waits for a turn.
        drop(permit);
        let mut rest: BTreeSet<ZoneId> = ids.into_iter().collect();
        for (zone, sets) in found {
            let id = zone.id;
            let Some(data) = whole(zone, sets, self.whole) else { continue };
            let Some(turn) = self.turn(id) else { continue };
            let loads = turn.lock().await;
            // Whoever loaded it meanwhile may have seen a newer state, or that it is to be served no more.
            if before.get(&id) == Some(&*loads) && self.catalog.zone(id).is_none() {
                self.steps.set(id, None);
                self.catalog.put(Arc::new(data));
                self.counts.lock().together += 1;
                rest.remove(&id);
            }
        }
        Ok(rest.into_iter().collect())
    }

    fn turn(&self, id: ZoneId) -> Option<&Turns<u64>> {
        self.turns.get(usize::try_from(id.uuid().as_u128() % TURNS as u128).unwrap_or(0))
    }

    /// The zones that a question about `names` concerns and that are not in memory as they are published; each name
    /// with its zones.
    pub(super) async fn stale(&self, names: &[QName]) -> Result<Vec<Vec<Stale>>, StoreError> {
        self.store
            .read(|tx| {
                Box::pin(async move {
                    let read: Vec<Option<Name>> = names
                        .iter()
                        .map(|name| Name::from_wire(name.key()).ok().map(|(name, _)| name))
                        .collect();
                    let asked: Vec<Name> = read.iter().flatten().cloned().collect();
                    tx.expect_one();
                    let mut found = published::find_all(tx, &asked).await?.into_iter();
                    let mut stale = Vec::with_capacity(names.len());
                    for (qname, name) in names.iter().zip(read) {
                        stale.push(match name.and_then(|_| found.next()) {
                            Some(published) => self.stale_of(tx, qname, published).await?,
                            None => Vec::new(),
                        });
                    }
                    Ok(stale)
                })
            })
            .await
    }

    /// Of the zones published under a name, and of the one that encloses it in memory, those that memory has otherwise.
    async fn stale_of(
        &self,
        tx: &mut dyn Tx,
        qname: &QName,
        published: Vec<PublishedZone>,
    ) -> Result<Vec<Stale>, StoreError> {
        // The zone above shows its serial too, in a denial; and the one in memory may be gone.
        let above = self.catalog.enclosing(qname).map(|memory| memory.version().id);
        let above = above.filter(|id| !published.iter().any(|zone| zone.id == *id));
        let mut seen: Vec<Stale> =
            published.into_iter().map(|zone| Stale { id: zone.id, published: Some(zone) }).collect();
        if let Some(id) = above {
            seen.push(Stale { id, published: published::published_zone(tx, id).await? });
        }
        seen.retain(|stale| !stale.published.as_ref().is_some_and(|zone| self.is_current(zone)));
        Ok(seen)
    }

    /// True if memory has the zone as it is published: this very version, or nothing if it is not to be served.
    pub(super) fn is_current(&self, zone: &PublishedZone) -> bool {
        let memory = self.catalog.zone(zone.id);
        let published = read::version(zone.clone());
        memory.as_ref().map(|zone| zone.version()) == published.as_ref()
    }
}

/// Compares a zone with what is in memory, and reads what is needed.
async fn look(
    tx: &mut dyn Tx,
    id: ZoneId,
    known: Option<&ZoneData>,
    whole: bool,
) -> Result<Seen, StoreError> {
    if let Some(known) = known {
        let old = known.version();
        let renewal = published::since(tx, id, (old.serial, old.generation), MOST_LINES).await?;
        let Some(renewal) = renewal else { return Ok(Seen::NotServed(None)) };
        let Some(version) = read::version(renewal.zone.clone()) else {
            return Ok(Seen::NotServed(Some(renewal.zone)));
        };
        if version == *old {
            return Ok(Seen::AsInMemory);
        }
        let step = (whole && is_small(&renewal)).then(|| (old.serial, renewal.clone()));
        if whole
            && let Some(lines) = renewal.lines
            && let Some(soa) = read::soa(&version, renewal.soa)
            && let Some(zone) = by_journal(known, &version, &soa, lines)
        {
            return Ok(Seen::Changed(Box::new(zone), How::ByJournal(step)));
        }
    }
    let Some((version, soa, mut transfer)) = read::open(tx, id).await? else {
        return Ok(Seen::NotServed(published::published_zone(tx, id).await?));
    };
    let mut edit = ZoneEdit::new(version.clone(), 0);
    put(&mut edit, &version.origin, soa);
    if !whole {
        edit.only_soa();
    } else {
        loop {
            let sets = read::next(tx, &mut transfer).await?;
            if sets.is_empty() {
                break;
            }
            for (name, set) in sets {
                put(&mut edit, &name, set);
            }
        }
    }
    Ok(finish(edit).map_or(Seen::NotServed(None), |zone| Seen::Changed(Box::new(zone), How::InFull)))
}

/// The version that these sets make; `None` if it cannot be served.
fn whole(zone: PublishedZone, sets: Vec<PublishedSet>, with_sets: bool) -> Option<ZoneData> {
    let version = read::version(zone)?;
    let is_soa = |set: &PublishedSet| set.kind == RecordType::Soa && set.name == version.origin;
    let (mut soa, sets): (Vec<_>, Vec<_>) = sets.into_iter().partition(is_soa);
    let soa = read::soa(&version, soa.pop())?;
    let origin = version.origin.clone();
    let mut edit = ZoneEdit::new(version, 0);
    put(&mut edit, &origin, soa);
    if with_sets {
        for set in sets.into_iter().filter(|set| set.kind != RecordType::Soa) {
            if let Some(records) = read::records(&set.name, set.kind, set.ttl, &set.records) {
                put(&mut edit, &set.name, records);
            }
        }
    } else {
        edit.only_soa();
    }
    finish(edit)
}

/// The version that these lines of the journal make of the one in memory; `None` if they do not lead from that to this.
fn by_journal(
    known: &ZoneData,
    version: &ZoneVersion,
    soa: &RrSet,
    lines: Vec<JournalEntry>,
) -> Option<ZoneData> {
    let old = known.version();
    let comparable = old.generation <= version.generation
        && old.default_ttl == version.default_ttl
        && old.origin.as_str() == version.origin.as_str();
    if !comparable {
        return None;
    }
    let mut edit = ZoneEdit::from(known, version.clone());
    for change in delta::fold(lines) {
        let kind = change.kind;
        if kind == RecordType::Soa {
            continue;
        }
        let set = change.after.and_then(|set| {
            read::records(&change.name, kind, set.ttl.unwrap_or(version.default_ttl), &set.records)
        });
        match set {
            Some(set) => put(&mut edit, &change.name, set),
            None => log(edit.remove(&change.name, kind.number())),
        }
    }
    put(&mut edit, &version.origin, soa.clone());
    finish(edit)
}

fn put(edit: &mut ZoneEdit, name: &Name, set: RrSet) {
    log(edit.put(name, set));
}

fn log(result: Result<(), EditError>) {
    if let Err(error) = result {
        tracing::warn!(%error, "records left out");
    }
}

fn finish(edit: ZoneEdit) -> Option<ZoneData> {
    edit.finish().inspect_err(|error| tracing::warn!(%error, "zone is not served")).ok()
}
