//! Builds the in-memory form of a zone from its recordsets, or from its last version and the journal.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::delta::{self, JournalEntry};
use ordain_store::repo::published::{PublishedSet, PublishedZone};
use ordain_store::{StoreError, Tx};

use super::read;
use crate::dns::zone::{EditError, RrSet, ZoneData, ZoneEdit, ZoneVersion};

/// Builds a zone from its recordsets. Returns `None` if it cannot be served.
pub(super) fn build_zone(zone: PublishedZone, sets: Vec<PublishedSet>, with_sets: bool) -> Option<ZoneData> {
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

/// Reads a zone's published version in pages. Returns `None` if it cannot be served.
pub(super) async fn read_zone(
    tx: &mut dyn Tx,
    id: ZoneId,
    with_sets: bool,
) -> Result<Option<ZoneData>, StoreError> {
    let Some((version, soa, mut transfer)) = read::open(tx, id).await? else { return Ok(None) };
    let mut edit = ZoneEdit::new(version.clone(), 0);
    put(&mut edit, &version.origin, soa);
    if !with_sets {
        edit.only_soa();
        return Ok(finish(edit));
    }
    loop {
        let sets = read::next(tx, &mut transfer).await?;
        if sets.is_empty() {
            return Ok(finish(edit));
        }
        for (name, set) in sets {
            put(&mut edit, &name, set);
        }
    }
}

/// Applies journal entries to the in-memory zone. Returns `None` if they cannot produce `version`.
pub(super) fn by_journal(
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
        tracing::warn!(%error, "skipped invalid records");
    }
}

fn finish(edit: ZoneEdit) -> Option<ZoneData> {
    edit.finish().inspect_err(|error| tracing::warn!(%error, "zone is invalid and will not be served")).ok()
}
