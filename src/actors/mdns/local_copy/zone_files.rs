//! Writes the zones of the copy as files for `ordain zone import`. All functions block.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;

use data_encoding::HEXLOWER;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::{write_header, write_record};
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::service::problems::local_copy::Caveat;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::alias::PLACEHOLDER;
use tempfile::NamedTempFile;

use super::file::{CopyError, CopyFile};
use crate::dns::wire::kind;
use crate::dns::zone::ZoneData;

const EXTENSION: &str = "zone";
/// `*.zone` must not match a secondary zone, which an import would turn into a primary one.
const SECONDARY_EXTENSION: &str = "secondary";
/// Longer names do not fit into a file name.
const MAX_NAME_LENGTH: usize = 240;
const PAGE_SIZE: u32 = 1000;

/// The result of [`export`].
#[derive(Debug, Default)]
pub(crate) struct Export {
    pub(crate) written: usize,
    pub(crate) caveats: Vec<(Name, Caveat)>,
    /// The zones that could not be read, with the reasons.
    pub(crate) failed: Vec<(Name, String)>,
    /// `None` if the copy never had every zone.
    pub(crate) confirmed_at: Option<Timestamp>,
}

/// Writes every zone of the copy in `folder` into `target`. Returns `None` if there is no copy.
pub(crate) fn export(
    folder: &Path,
    target: &Path,
    default_pool: PoolId,
) -> Result<Option<Export>, CopyError> {
    let Some(file) = CopyFile::open(folder)? else { return Ok(None) };
    let confirmed_at = file.state()?.confirmed.map(|confirmed| confirmed.at);
    let mut export = Export { confirmed_at, ..Export::default() };
    let secondaries = file.expiries()?;
    let mut after = None;
    loop {
        let page = file.page(after, PAGE_SIZE)?;
        let Some(last) = page.last() else { return Ok(Some(export)) };
        after = Some(last.entry.id);
        for header in page {
            match file.zone(header.entry.id, false) {
                Ok(Some(zone)) => {
                    let caveat = caveat_of(&zone, &secondaries);
                    save(&file, &zone, caveat, target, default_pool)?;
                    export.caveats.extend(caveat.map(|caveat| (header.entry.name, caveat)));
                    export.written += 1;
                }
                Ok(None) => {}
                Err(error) => export.failed.push((header.entry.name, error.to_string())),
            }
        }
    }
}

fn caveat_of(zone: &ZoneData, secondaries: &BTreeMap<ZoneId, Timestamp>) -> Option<Caveat> {
    if secondaries.contains_key(&zone.version().id) {
        return Some(Caveat::Secondary);
    }
    zone.nodes().any(|node| node.set(kind::RRSIG).is_some()).then_some(Caveat::Signed)
}

/// Writes one zone. Zones of other pools than the default go into a folder for each pool.
fn save(
    copy: &CopyFile,
    zone: &ZoneData,
    caveat: Option<Caveat>,
    target: &Path,
    default_pool: PoolId,
) -> Result<(), CopyError> {
    let version = zone.version();
    let mut folder = target.to_owned();
    if version.pool_id != default_pool {
        folder.push(version.pool_id.to_string());
    }
    let name = version.origin.as_str().to_ascii_lowercase();
    let is_safe = name.len() <= MAX_NAME_LENGTH
        && name.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c));
    let stem = if is_safe { name } else { format!("{}.", version.id) };
    let extension = if caveat == Some(Caveat::Secondary) { SECONDARY_EXTENSION } else { EXTENSION };
    let path = folder.join(format!("{stem}{extension}"));
    let text =
        text_of(zone).ok_or_else(|| CopyError::Invalid(format!("{} has an invalid name", version.origin)))?;
    let comments = copy.comments(version.id)?;
    let write = || {
        std::fs::create_dir_all(&folder)?;
        let mut file = NamedTempFile::new_in(&folder)?;
        if let Some(caveat) = caveat {
            writeln!(file, "; {}", caveat.advice())?;
        }
        file.write_all(text.as_bytes())?;
        file.write_all(comments.as_bytes())?;
        file.persist(&path)?;
        Ok::<_, std::io::Error>(())
    };
    write().map_err(|error| CopyError::Unavailable(format!("cannot write {}: {error}", path.display())))
}

/// The zone without what its signer has added, the SOA record first.
fn text_of(zone: &ZoneData) -> Option<String> {
    let version = zone.version();
    let mut sets = Vec::new();
    for node in zone.nodes() {
        let (owner, _) = Name::from_wire(node.owner()).ok()?;
        let kept = node.sets().iter().filter(|set| !RecordType::from_number(set.kind()).is_signing_data());
        sets.extend(kept.map(|set| (owner.clone(), set)));
    }
    sets.sort_by_cached_key(|(owner, set)| (set.kind() != kind::SOA, owner.reversed_key(), set.kind()));
    let mut text = String::new();
    write_header(&mut text, &version.origin, version.default_ttl).ok()?;
    for (owner, set) in sets {
        let ttl = Some(Ttl::from_wire(set.ttl())).filter(|ttl| *ttl != version.default_ttl);
        for data in set.records() {
            match RData::from_wire(RecordType::from_number(set.kind()), data) {
                // An import makes a new placeholder for the alias.
                Ok(data) if data.record_type() == RecordType::Ptr && data.to_string() == PLACEHOLDER => {
                    Ok(())
                }
                Ok(data) => write_record(&mut text, &owner, ttl, &data),
                // The generic form of RFC 3597, for a record that an earlier release has accepted.
                Err(_) => writeln!(
                    text,
                    "{owner} {} IN TYPE{} \\# {} {}",
                    set.ttl(),
                    set.kind(),
                    data.len(),
                    HEXLOWER.encode(data)
                ),
            }
            .ok()?;
        }
    }
    Some(text)
}
