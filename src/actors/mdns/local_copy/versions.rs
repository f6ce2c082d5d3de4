//! Reads the copy for the recovery of a database that has gone back, and for the drill of a backup.

use std::collections::BTreeMap;
use std::path::Path;

use data_encoding::HEXLOWER;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::to_text;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::problems::local_copy::Unserved;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::alias::PLACEHOLDER;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recovery::{Served, ServedSet};
use ordain_store::repo::published::PublishedZone;

use super::file::CopyFile;
use super::row::Entry;
use super::{CopyError, LocalCopy};
use crate::dns::wire::kind;

const PAGE_SIZE: u32 = 1000;

/// The zones of a copy, with their names and generations.
pub(crate) type Listing = BTreeMap<ZoneId, (Name, Generation)>;

/// Lists the copy in `folder`. Returns `None` if there is no complete copy of this deployment's zones. It blocks.
pub(crate) fn listing(folder: &Path, deployment: &str) -> Result<Option<Listing>, CopyError> {
    let Some(file) = CopyFile::open(folder)? else { return Ok(None) };
    let state = file.state()?;
    if state.deployment != deployment || state.confirmed.is_none() {
        return Ok(None);
    }
    let (mut zones, mut after) = (Listing::new(), None);
    loop {
        let page = file.page(after, PAGE_SIZE)?;
        let Some(last) = page.last() else { return Ok(Some(zones)) };
        after = Some(last.entry.id);
        let served = page.into_iter().map(|header| header.entry).filter(|entry| !entry.is_missing);
        zones.extend(served.map(|entry| (entry.id, (entry.name, entry.generation))));
    }
}

/// How the copy differs from a page of the database's zones.
#[derive(Debug, Default)]
pub(crate) struct Differences {
    /// The zones of which the copy has a version that is not the published one.
    pub(crate) other: Vec<ZoneId>,
    /// The published zones that the copy lacks.
    pub(crate) absent: Vec<ZoneId>,
}

impl LocalCopy {
    /// Returns false if the host has no copy of this deployment's zones.
    pub(crate) async fn open_for(&self, deployment: &str) -> Result<bool, CopyError> {
        let is_open = self.file.lock().await.is_some();
        Ok((is_open || self.open().await?) && self.stored.lock().state.deployment == deployment)
    }

    /// When the copy last had every change.
    pub(crate) fn confirmed_at(&self) -> Option<Timestamp> {
        self.stored.lock().state.confirmed.as_ref().map(|confirmed| confirmed.at)
    }

    /// Compares the zones after `after` and up to `last`, or to the end, with those of the database in that range.
    pub(crate) async fn compare_range(
        &self,
        after: Option<ZoneId>,
        last: Option<ZoneId>,
        published: Vec<PublishedZone>,
    ) -> Result<Differences, CopyError> {
        let compared = self.with_file(move |file| {
            let served = published.into_iter().filter(|zone| !zone.withheld);
            let mut published = BTreeMap::from_iter(served.map(|zone| (zone.id, Entry::from(zone))));
            let (mut after, mut other) = (after, Vec::new());
            loop {
                let mut page = file.page(after, PAGE_SIZE)?;
                page.retain(|header| last.is_none_or(|last| header.entry.id <= last));
                let Some(end) = page.last() else {
                    return Ok(Differences { other, absent: published.into_keys().collect() });
                };
                after = Some(end.entry.id);
                page.retain(|header| {
                    published.remove(&header.entry.id).is_none_or(|entry| entry != header.entry)
                });
                other.extend(page.iter().map(|header| header.entry.id));
            }
        });
        compared.await
    }

    /// Returns `None` if the copy has no records of the zone. `with_keys` includes a primary zone's DNSKEY set.
    pub(crate) async fn served(&self, id: ZoneId, with_keys: bool) -> Result<Option<Served>, CopyError> {
        let has_expiry = self.stored.lock().expiries.contains_key(&id);
        self.with_file(move |file| read(file, id, has_expiry, with_keys)).await
    }
}

fn read(file: &CopyFile, id: ZoneId, has_expiry: bool, with_keys: bool) -> Result<Option<Served>, CopyError> {
    let Some(zone) = file.zone(id, false)? else { return Ok(None) };
    let version = zone.version();
    let Unserved { project, aliases, masters } = Unserved::from_comments(&file.comments(id)?);
    let is_secondary = has_expiry || !masters.is_empty();
    let mut sets = Vec::new();
    for node in zone.nodes() {
        let (name, _) =
            Name::from_wire(node.owner()).map_err(|error| CopyError::Invalid(error.to_string()))?;
        for set in node.sets() {
            let kind = RecordType::from_number(set.kind());
            let records = Vec::from_iter(set.records().map(|data| text_of(kind, data)));
            let is_ours = kind.is_signing_data() || (kind == RecordType::Ptr && records == [PLACEHOLDER]);
            if is_ours && !is_secondary && !(with_keys && kind == RecordType::DNSKEY) {
                continue;
            }
            let is_of_child =
                [RecordType::Ns, RecordType::DS].contains(&kind) && !file.named(&name)?.is_empty();
            let ttl = Some(Ttl::from_wire(set.ttl())).filter(|ttl| *ttl != version.default_ttl);
            sets.push(ServedSet { name: name.clone(), kind, ttl, records, is_of_child });
        }
    }
    sets.extend(aliases.into_iter().map(|(name, set)| ServedSet {
        name,
        kind: RecordType::ALIAS,
        ttl: set.ttl,
        records: set.records,
        is_of_child: false,
    }));
    Ok(Some(Served {
        id,
        pool_id: version.pool_id,
        name: version.origin.clone(),
        project,
        serial: version.serial,
        generation: version.generation,
        default_ttl: version.default_ttl,
        is_signed: !is_secondary && zone.nodes().any(|node| node.set(kind::RRSIG).is_some()),
        is_secondary,
        masters,
        sets,
        found_at: None,
        lost_at: None,
    }))
}

/// A record that an earlier release has accepted may be invalid now, and then gets the generic form of RFC 3597.
fn text_of(kind: RecordType, wire: &[u8]) -> String {
    match RData::from_wire(kind, wire) {
        Ok(data) => to_text(&data),
        Err(_) => format!("\\# {} {}", wire.len(), HEXLOWER.encode(wire)),
    }
}
