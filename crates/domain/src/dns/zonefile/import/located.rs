//! The parsed records of a validated file with their lines, for a comparison with an existing zone.

use std::collections::HashSet;

use super::index::Slot;
use super::{Import, descriptions};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

/// One recordset of a file.
#[derive(Debug)]
pub(crate) struct LocatedSet {
    pub(crate) name: Name,
    pub(crate) kind: RecordType,
    /// `None` if the file gives none.
    pub(crate) ttl: Option<Ttl>,
    /// The distinct records in file order, each with its first line.
    pub(crate) records: Vec<(RData, u32)>,
    pub(crate) description: Option<String>,
}

/// What a file says about the apex records that the service manages.
#[derive(Debug)]
pub(crate) struct ApexLines {
    pub(crate) soa_line: u32,
    /// The NS records, with their TTLs and lines.
    pub(crate) servers: Vec<(Name, Option<Ttl>, u32)>,
}

impl Import {
    /// All recordsets but the SOA and the apex NS.
    pub(crate) fn located_sets(&self) -> impl Iterator<Item = LocatedSet> {
        let groups = self.index.slots.chunk_by(|one, other| one.key == other.key);
        groups.filter_map(|slots| self.located_set(slots))
    }

    pub(crate) const fn apex_lines(&self) -> &ApexLines {
        &self.apex
    }

    fn located_set(&self, slots: &[Slot]) -> Option<LocatedSet> {
        let (name, first) = self.index.record(slots.first()?)?;
        let (kind, mut records) = (first.record_type(), Vec::new());
        let mut seen = HashSet::new();
        for slot in slots {
            let (_, data) = self.index.record(slot)?;
            if seen.insert(data.clone()) {
                records.push((data, slot.line));
            }
        }
        Some(LocatedSet {
            name,
            kind,
            ttl: slots.last()?.ttl(),
            records,
            description: descriptions::read(&self.index, slots),
        })
    }
}
