//! Runs the [zone checker](check) on the records of a file.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};

use super::super::report::Findings;
use super::Rules;
use super::index::{Index, Slot};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::check::{self, Code, Contents, Set, Site, Warning};
use crate::zone::lookup::Owners;
use crate::zone::recordset_rules::Volume;

/// The records of a recordset that are parsed for each record that refers to it.
const MAX_LOOKED_UP: usize = 64;
const MAX_REMEMBERED: usize = 1 << 16;

/// A file whose index is sorted by owner and type.
struct File<'a> {
    index: &'a Index,
    apex: &'a Name,
    /// The apex NS records, which are not in the index.
    servers: &'a [Name],
    children: HashSet<&'a Name>,
    /// The recordsets that were parsed so far. They are cached because many records may refer to one whose line is very
    /// long.
    parsed: RefCell<HashMap<(Name, RecordType), Vec<RData>>>,
}

/// Returns the checker's warnings. Call it before the index is validated.
pub(super) fn find(
    index: &mut Index,
    site: &Site,
    servers: &[Name],
    rules: &Rules,
    cancel: &AtomicBool,
) -> Findings {
    index.sort();
    let file = File {
        index,
        apex: &site.apex,
        servers,
        children: rules.children.iter().collect(),
        parsed: RefCell::default(),
    };
    let mut findings = Findings::default().listing_all(rules.lists_all);
    let groups = index.slots.chunk_by(|one, other| one.key == other.key);
    for slots in groups.take_while(|_| !cancel.load(Ordering::Relaxed)) {
        let Some((set, lines)) = file.set(slots) else { continue };
        let mut warnings = check::by_itself(site, &set);
        if !rules.is_partial {
            warnings.extend(check::in_zone(site, &set, &file));
        }
        // The import has its own warning for a record below a DNAME or in a hosted child zone, and for a policy that
        // ends after its version because it lacks quotes.
        let is_in_child =
            || set.name.ancestors().chain([set.name.clone()]).any(|name| file.is_child_zone(&name));
        let is_said = |Warning { code, record, .. }: &Warning| {
            code == Code::BelowDname.as_str()
                || code == Code::BelowDelegation.as_str() && is_in_child()
                || code == Code::InvalidDmarc.as_str() && record.as_deref() == Some("\"v=DMARC1\"")
        };
        for warning in warnings.iter().filter(|warning| !is_said(warning)) {
            findings.add(lines.get(warning.index).copied(), warning.to_string());
        }
    }
    findings
}

impl File<'_> {
    /// The recordset of slots with one key, and the line of each of its records.
    fn set(&self, slots: &[Slot]) -> Option<(Set, Vec<u32>)> {
        let (name, first) = self.index.record(slots.first()?)?;
        let mut set = Set {
            name,
            kind: first.record_type(),
            ttl: slots.last()?.ttl(),
            records: vec![first],
            description: None,
        };
        let mut lines = vec![slots.first()?.line];
        if slots.len() > 1 {
            let mut seen: HashSet<RData> = set.records.iter().cloned().collect();
            for slot in slots.iter().skip(1).take(Volume::MAX_RECORDS) {
                let (_, data) = self.index.record(slot)?;
                if seen.insert(data.clone()) {
                    set.records.push(data);
                    lines.push(slot.line);
                }
            }
        }
        Some((set, lines))
    }
}

impl Owners for File<'_> {
    fn exists(&self, name: &Name) -> bool {
        self.index.has_owner(name)
    }

    fn has(&self, name: &Name, kind: RecordType) -> bool {
        self.index.find(name, kind).next().is_some()
    }

    fn is_child_zone(&self, name: &Name) -> bool {
        self.children.contains(name)
    }
}

impl Contents for File<'_> {
    fn records(&self, name: &Name, kind: RecordType) -> Vec<RData> {
        if kind == RecordType::Ns && name == self.apex {
            return self.servers.iter().cloned().map(RData::Ns).collect();
        }
        if !self.has(name, kind) {
            return Vec::new();
        }
        let mut parsed = self.parsed.borrow_mut();
        if parsed.len() >= MAX_REMEMBERED {
            parsed.clear();
        }
        let slots = self.index.find(name, kind).take(MAX_LOOKED_UP);
        let parse = || slots.filter_map(|slot| Some(self.index.record(slot)?.1)).collect();
        parsed.entry((name.clone(), kind)).or_insert_with(parse).clone()
    }
}
