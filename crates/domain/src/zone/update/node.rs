//! The RRsets at one name while an update's operations are applied (RFC 2136, section 3.4.2).
//!
//! Invariants:
//! - Whatever an import accepts is accepted, and nothing that makes a name server reject the zone.
//! - An update that would change a managed recordset is ignored, refused or takes it over, as [`Editor::decide`] says.
//!   A change of only the serial, or of the TTL of the apex SOA or NS, is ignored.
//! - The signer's RRsets neither conflict with a CNAME nor keep a name in use.
//! - The cost of an operation does not grow with the records and types that earlier ones have added.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt::Display;

use super::{Operation, Rules, UpdateError};
use crate::dns::name::Name;
use crate::dns::rdata::{RData, Soa};
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::to_text;
use crate::zone::changeset::{Item, Step, Subject};
use crate::zone::ownership::{self, Editor, Verdict};
use crate::zone::record_list::{self, Key, RecordList};
use crate::zone::recordset::Recordset;
use crate::zone::recordset_rules::Volume;

const WKS: RecordType = RecordType::Other(11);
/// The octets of a WKS record's address and protocol.
const WKS_KEY_LEN: usize = 5;
const SIGNING_DATA: &str =
    "the service manages DNSSEC keys, signatures and denial records; use the zone's DNSSEC settings";

#[derive(Debug, Default)]
pub(super) struct Node<'a> {
    sets: BTreeMap<RecordType, Set<'a>>,
    /// The types that have records, except the signer's.
    filled: BTreeSet<RecordType>,
}

#[derive(Debug)]
struct Set<'a> {
    stored: Option<&'a Recordset>,
    ttl: Option<Ttl>,
    records: RecordList<'a>,
    /// The update has added a record, even one that was there.
    has_additions: bool,
    /// Once a WKS record is added: the records by their address and protocol, some of which may be deleted.
    services: Option<HashMap<Vec<u8>, Vec<Key>>>,
}

impl<'a> Node<'a> {
    pub(super) fn insert(&mut self, stored: &'a Recordset) {
        let records = RecordList::of(stored.kind, &stored.records);
        self.sets.insert(
            stored.kind,
            Set { stored: Some(stored), ttl: stored.ttl, records, has_additions: false, services: None },
        );
        self.update_filled(stored.kind);
    }

    /// The types that have records, except the signer's.
    pub(super) fn data_types(&self) -> impl Iterator<Item = RecordType> {
        self.filled.iter().copied()
    }

    pub(super) fn has_records(&self, kind: RecordType) -> bool {
        self.sets.get(&kind).is_some_and(|set| !set.records.is_empty())
    }

    /// True if the RRset consists of exactly these records.
    pub(super) fn holds(&mut self, kind: RecordType, records: &HashSet<&RData>) -> bool {
        self.sets.get_mut(&kind).is_some_and(|set| {
            let mut keys = set.records.keys();
            keys.len() == records.len()
                && keys.all(|key| key.as_ref().is_ok_and(|data| records.contains(data)))
        })
    }

    pub(super) fn apply(
        &mut self,
        rules: &Rules<'_>,
        name: &Name,
        operation: &Operation,
    ) -> Result<(), UpdateError> {
        match operation {
            Operation::Add(_, RData::Soa(soa)) => return self.check_soa(name, soa),
            Operation::Add(ttl, data) => {
                let kind = data.record_type();
                // The RFC has a conflict between a CNAME and other data ignored, not refused.
                if !conflicts(kind, &self.filled) {
                    check_record(rules, name, data).map_err(|why| refused(name, kind, why))?;
                    self.add(rules, name, *ttl, data);
                }
            }
            Operation::DeleteRecord(data) => {
                let kind = data.record_type();
                // The SOA and the last NS record of the apex stay (section 3.4.2.4).
                let stays = |set: &Set<'_>| rules.is_protected(name, kind) && set.records.len() == 1;
                if let Some(set) = self.sets.get_mut(&kind).filter(|set| !stays(set)) {
                    set.records.remove(&Ok(data.clone()));
                    self.update_filled(kind);
                }
            }
            Operation::DeleteSet(kind) => self.delete(rules, name, *kind),
            Operation::DeleteName => {
                for kind in self.filled.clone() {
                    self.delete(rules, name, kind);
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, rules: &Rules<'_>, name: &Name, ttl: Ttl, data: &RData) {
        let (kind, key) = (data.record_type(), Ok(data.clone()));
        let empty = Set {
            stored: None,
            ttl: Some(ttl),
            records: RecordList::of(kind, &[]),
            has_additions: false,
            services: None,
        };
        let set = self.sets.entry(kind).or_insert(empty);
        set.has_additions = true;
        if set.ttl.unwrap_or(rules.default_ttl) != ttl && !rules.is_protected(name, kind) {
            set.ttl = Some(ttl);
        }
        if !set.records.contains(&key) {
            set.remove_replaced(data);
            set.records.push(to_text(data).into(), key);
        }
        self.update_filled(kind);
    }

    fn delete(&mut self, rules: &Rules<'_>, name: &Name, kind: RecordType) {
        if let Some(set) = self.sets.get_mut(&kind).filter(|_| !rules.is_protected(name, kind)) {
            set.records.clear();
            self.filled.remove(&kind);
        }
    }

    fn update_filled(&mut self, kind: RecordType) {
        match self.sets.get(&kind).is_some_and(|set| !set.records.is_empty() && !set.is_generated()) {
            true => self.filled.insert(kind),
            false => self.filled.remove(&kind),
        };
    }

    /// An added SOA record never has an effect. The RFC has it ignored below the apex and unless its serial is greater.
    fn check_soa(&mut self, name: &Name, new: &Soa) -> Result<(), UpdateError> {
        match self.sets.get_mut(&RecordType::Soa).and_then(|set| set.records.data().next()) {
            Some(RData::Soa(old))
                if new.serial.is_newer_than(old.serial)
                    && (Soa { serial: old.serial, ..new.clone() }) != *old =>
            {
                let why = format!(
                    "the service manages the SOA record; only its serial and TTL may differ from {old}"
                );
                Err(refused(name, RecordType::Soa, why))
            }
            _ => Ok(()),
        }
    }

    /// The items that store this state.
    pub(super) fn into_items(self, rules: &Rules<'_>, name: &Name) -> Result<Vec<Item>, UpdateError> {
        let mut items = Vec::new();
        for (kind, mut set) in self.sets {
            // A recordset without records does not exist for DNS, so it is deleted in a CNAME conflict.
            let is_replaceable =
                set.stored.is_some_and(|stored| stored.records.is_empty() && !stored.managed)
                    && set.records.is_empty()
                    && conflicts(kind, &self.filled)
                    && rules.grant.covers_type(kind);
            let step = match is_replaceable {
                true => Some(Step::Delete),
                false => {
                    set.step(rules, rules.is_protected(name, kind)).map_err(|why| refused(name, kind, why))?
                }
            };
            items.extend(step.map(|step| Item {
                at: 0,
                step,
                subject: Subject::Named(name.clone(), kind),
                ttl: set.ttl,
                description: None,
                records: set.records.texts(),
                if_version: None,
            }));
        }
        Ok(items)
    }
}

impl Set<'_> {
    fn is_generated(&self) -> bool {
        self.stored.is_some_and(|stored| stored.managed && stored.kind.is_signing_data())
    }

    /// Removes the records that adding `new` replaces (RFC 2136, section 3.4.2.2; RFC 6672, section 5.2).
    fn remove_replaced(&mut self, new: &RData) {
        match new.record_type() {
            RecordType::Cname | RecordType::DNAME => self.records.clear(),
            WKS => {
                let service = |data: &RData| Vec::from_iter(data.to_wire().into_iter().take(WKS_KEY_LEN));
                let services = self.services.get_or_insert_with(|| {
                    let mut services: HashMap<_, Vec<Key>> = HashMap::new();
                    for held in self.records.data() {
                        services.entry(service(held)).or_default().push(Ok(held.clone()));
                    }
                    services
                });
                for held in services.insert(service(new), vec![Ok(new.clone())]).unwrap_or_default() {
                    self.records.remove(&held);
                }
            }
            _ => {}
        }
    }

    /// The step that stores this state, or `None` if it is stored already.
    fn step(&mut self, rules: &Rules<'_>, is_apex: bool) -> Result<Option<Step>, String> {
        if self.records.is_untouched() {
            return Ok(None);
        }
        let (old_ttl, old) = self.stored.map_or((None, &[][..]), |set| (set.ttl, set.records.as_slice()));
        let has_same_ttl = self.records.is_empty() || self.ttl == old_ttl;
        if has_same_ttl && self.records.texts().iter().collect::<HashSet<_>>() == old.iter().collect() {
            return Ok(None);
        }
        if is_apex || self.stored.is_some_and(|stored| stored.managed) {
            let read = |text: &String| Some(record_list::key(self.stored?.kind, text));
            let held: HashSet<Key> = old.iter().filter_map(read).collect();
            if has_same_ttl && held == self.records.keys().cloned().collect() {
                return Ok(None);
            }
            if self.is_generated() {
                return Err(SIGNING_DATA.to_owned());
            }
            if is_apex {
                let id =
                    self.stored.map(|set| format!("; the recordset's id is {}", set.id)).unwrap_or_default();
                return Err(format!(
                    "the zone's pool sets its name servers, which must stay [{}]{id}",
                    old.join(", ")
                ));
            }
        }
        // A tool deletes the records that it has read, and an alias may have got others since.
        let operation = if self.has_additions && !self.records.is_empty() {
            ownership::Operation::Push
        } else {
            ownership::Operation::Omit
        };
        match self.stored.map(|stored| Editor::OWNER.decide(stored, operation)) {
            Some(Verdict::Ignore) => return Ok(None),
            Some(Verdict::Refuse(why)) => return Err(why.to_string()),
            _ => {}
        }
        if self.records.is_empty() {
            return Ok(Some(Step::Delete));
        }
        if let Some(ttl) = self.ttl.filter(|ttl| !has_same_ttl && ttl.seconds() < rules.min_ttl) {
            return Err(format!("TTL {ttl} is below the minimum of {}", rules.min_ttl));
        }
        let mut volume = Volume::default();
        self.records.data().for_each(|data| volume.add(data));
        volume.check().map_err(|error| error.to_string())?;
        Ok(Some(if self.stored.is_some() { Step::Replace } else { Step::Create }))
    }
}

/// True if a type cannot share its name with the `present` ones.
fn conflicts(kind: RecordType, present: &BTreeSet<RecordType>) -> bool {
    match kind {
        RecordType::Cname => present.iter().any(|other| *other != kind),
        _ => !kind.is_signing_data() && present.contains(&RecordType::Cname),
    }
}

/// The rules of an import for one record.
fn check_record(rules: &Rules<'_>, name: &Name, data: &RData) -> Result<(), String> {
    let kind = data.record_type();
    if kind.is_signing_data() {
        Err(SIGNING_DATA.to_owned())
    } else if !kind.is_data() || !kind.is_supported(rules.supported) {
        Err("this is not a supported record type".to_owned())
    } else if kind == RecordType::Ns && name.is_wildcard() {
        Err("a wildcard cannot have NS records (RFC 4592)".to_owned())
    } else {
        data.check_loadable()
    }
}

fn refused(name: &Name, kind: RecordType, why: impl Display) -> UpdateError {
    UpdateError::Refused(format!("{name} {kind}: {why}"))
}
