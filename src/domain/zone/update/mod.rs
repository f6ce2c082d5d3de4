//! Dynamic updates (RFC 2136): checks the prerequisites and turns the operations into a change set.
//!
//! Invariants:
//! - Records compare by their data, not their spelling. Records that stay keep their stored text.
//! - A recordset without records does not exist for DNS.
//! - The change set names each recordset once, and only those that differ in the end.

pub mod key;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use self::key::Grant;
use super::changeset::{Item, Step, Subject};
use super::recordset::Recordset;
use crate::domain::dns::hostname::parse_owner;
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::RData;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;
use crate::domain::dns::zonefile::{read_stored, to_text};

/// The content of an UPDATE message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    pub prerequisites: Vec<(Name, Prerequisite)>,
    /// Applied in order.
    pub operations: Vec<(Name, Operation)>,
}

/// A condition on one name (RFC 2136, section 2.4).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Prerequisite {
    NameInUse,
    NameUnused,
    SetExists(RecordType),
    SetAbsent(RecordType),
    /// The RRset consists of this record and of the others that the update lists for it.
    SetHolds(RData),
}

/// A change at one name (RFC 2136, section 2.5).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Operation {
    Add(Ttl, RData),
    DeleteRecord(RData),
    DeleteSet(RecordType),
    DeleteName,
}

/// Why an update changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum UpdateError {
    #[error("the key was deleted")]
    UnknownKey,
    #[error("{0}")]
    Refused(String),
    #[error("prerequisite failed: a name is in use")]
    NameInUse,
    #[error("prerequisite failed: a name is not in use")]
    NameUnused,
    #[error("prerequisite failed: an RRset exists")]
    SetExists,
    #[error("prerequisite failed: an RRset is missing or differs")]
    SetDiffers,
}

/// The zone and the limits that an update is evaluated against.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) zone: &'a Name,
    pub(crate) default_ttl: Ttl,
    pub(crate) grant: &'a Grant,
    pub(crate) min_ttl: u32,
    pub(crate) supported: &'a [RecordType],
}

/// An RRset during the evaluation.
#[derive(Debug)]
struct Set<'a> {
    stored: Option<&'a Recordset>,
    ttl: Option<Ttl>,
    /// Each record's text, and its data unless the stored text is unreadable.
    records: Vec<(String, Option<RData>)>,
}

/// The RRsets at one name.
type Node<'a> = BTreeMap<RecordType, Set<'a>>;

impl Update {
    /// Every name that the update reads or writes, with repetitions.
    pub(crate) fn names(&self) -> impl Iterator<Item = &Name> {
        self.prerequisites.iter().map(|(name, _)| name).chain(self.operations.iter().map(|(name, _)| name))
    }

    /// Returns the equivalent change set. `stored` must include all recordsets at [`Self::names`].
    pub(crate) fn evaluate<'a>(
        &self,
        rules: &Rules<'_>,
        stored: impl IntoIterator<Item = &'a Recordset>,
    ) -> Result<Vec<Item>, UpdateError> {
        let mut nodes: HashMap<&Name, Node<'a>> = self.names().map(|name| (name, Node::new())).collect();
        for set in stored {
            if let Some((&name, _)) = nodes.get_key_value(&set.name) {
                nodes.entry(name).or_default().insert(set.kind, Set::of(set));
            }
        }
        self.check_permission(rules, &nodes)?;
        self.check_prerequisites(&nodes)?;
        for (name, operation) in &self.operations {
            apply(rules, name, nodes.entry(name).or_default(), operation)?;
        }
        let mut items = Vec::new();
        for (name, _) in &self.operations {
            for (kind, set) in nodes.remove(name).unwrap_or_default() {
                items.extend(set.into_item(rules, name, kind)?);
            }
        }
        Ok((0..).zip(items).map(|(at, item)| Item { at, ..item }).collect())
    }

    /// Deleting a name needs permission for every type that it would remove.
    fn check_permission(
        &self,
        rules: &Rules<'_>,
        nodes: &HashMap<&Name, Node<'_>>,
    ) -> Result<(), UpdateError> {
        for (name, operation) in &self.operations {
            if !rules.grant.covers_name(name) {
                return Err(UpdateError::Refused(format!("{name} is not among the key's names")));
            }
            let kinds = match operation {
                Operation::Add(_, data) | Operation::DeleteRecord(data) => vec![data.record_type()],
                Operation::DeleteSet(kind) => vec![*kind],
                Operation::DeleteName => {
                    let present = nodes.get(name).into_iter().flat_map(types_in);
                    present.filter(|kind| !rules.is_protected(name, *kind)).collect()
                }
            };
            if let Some(kind) = kinds.into_iter().find(|kind| !rules.grant.covers_type(*kind)) {
                return Err(UpdateError::Refused(format!("{name}: {kind} is not among the key's types")));
            }
        }
        Ok(())
    }

    /// RFC 2136, section 3.2.
    fn check_prerequisites(&self, nodes: &HashMap<&Name, Node<'_>>) -> Result<(), UpdateError> {
        let mut expected: HashMap<(&Name, RecordType), HashSet<Option<&RData>>> = HashMap::new();
        for (name, prerequisite) in &self.prerequisites {
            let mut present = nodes.get(name).into_iter().flat_map(types_in);
            let (holds, error) = match prerequisite {
                Prerequisite::NameInUse => (present.next().is_some(), UpdateError::NameUnused),
                Prerequisite::NameUnused => (present.next().is_none(), UpdateError::NameInUse),
                Prerequisite::SetExists(kind) => (present.any(|one| one == *kind), UpdateError::SetDiffers),
                Prerequisite::SetAbsent(kind) => (present.all(|one| one != *kind), UpdateError::SetExists),
                Prerequisite::SetHolds(data) => {
                    expected.entry((name, data.record_type())).or_default().insert(Some(data));
                    continue;
                }
            };
            if !holds {
                return Err(error);
            }
        }
        let is_met = expected.iter().all(|((name, kind), records)| {
            let set = nodes.get(name).and_then(|node| node.get(kind));
            set.is_some_and(|set| *records == set.records.iter().map(|(_, data)| data.as_ref()).collect())
        });
        if is_met { Ok(()) } else { Err(UpdateError::SetDiffers) }
    }
}

impl Rules<'_> {
    /// True for the RRsets whose deletion is ignored (RFC 2136, section 3.4.2.3).
    fn is_protected(&self, name: &Name, kind: RecordType) -> bool {
        name == self.zone && matches!(kind, RecordType::Soa | RecordType::Ns)
    }
}

/// The types that have records.
fn types_in<'n>(node: &'n Node<'_>) -> impl Iterator<Item = RecordType> + 'n {
    node.iter().filter(|(_, set)| !set.records.is_empty()).map(|(kind, _)| *kind)
}

/// RFC 2136, section 3.4.2.
fn apply(
    rules: &Rules<'_>,
    name: &Name,
    node: &mut Node<'_>,
    operation: &Operation,
) -> Result<(), UpdateError> {
    match operation {
        Operation::Add(ttl, data) => {
            let kind = data.record_type();
            if !kind.is_supported(rules.supported) {
                return Err(UpdateError::Refused(format!("{name}: {kind} is not a supported record type")));
            }
            // The RFC has a conflict between a CNAME and other data ignored, not refused.
            if types_in(node).any(|other| (other == RecordType::Cname) != (kind == RecordType::Cname)) {
                return Ok(());
            }
            let set = node.entry(kind).or_insert(Set { stored: None, ttl: Some(*ttl), records: Vec::new() });
            if set.ttl.unwrap_or(rules.default_ttl) != *ttl {
                set.ttl = Some(*ttl);
            }
            if !set.records.iter().any(|(_, held)| held.as_ref() == Some(data)) {
                if matches!(kind, RecordType::Cname | RecordType::DNAME | RecordType::Soa) {
                    set.records.clear();
                }
                set.records.push((to_text(data), Some(data.clone())));
            }
        }
        Operation::DeleteRecord(data) => {
            if let Some(set) = node.get_mut(&data.record_type()).filter(|_| !matches!(data, RData::Soa(_))) {
                set.records.retain(|(_, held)| held.as_ref() != Some(data));
            }
        }
        Operation::DeleteSet(kind) => {
            if let Some(set) = node.get_mut(kind).filter(|_| !rules.is_protected(name, *kind)) {
                set.records.clear();
            }
        }
        Operation::DeleteName => {
            let deletable = node.iter_mut().filter(|(kind, _)| !rules.is_protected(name, **kind));
            deletable.for_each(|(_, set)| set.records.clear());
        }
    }
    Ok(())
}

impl<'a> Set<'a> {
    fn of(stored: &'a Recordset) -> Self {
        let records = stored.records.iter().map(|text| (text.clone(), read_stored(stored.kind, text).ok()));
        Self { stored: Some(stored), ttl: stored.ttl, records: records.collect() }
    }

    /// The item that stores this state, or `None` if it is stored already.
    fn into_item(
        self,
        rules: &Rules<'_>,
        name: &Name,
        kind: RecordType,
    ) -> Result<Option<Item>, UpdateError> {
        let refused = |why: String| Err(UpdateError::Refused(format!("{name} {kind}: {why}")));
        let records: Vec<String> = self.records.into_iter().map(|(text, _)| text).collect();
        let (old_ttl, old) = self.stored.map_or((None, &[][..]), |set| (set.ttl, set.records.as_slice()));
        let has_same_records =
            records.len() == old.len() && records.iter().collect::<HashSet<_>>() == old.iter().collect();
        let step = if has_same_records && (records.is_empty() || self.ttl == old_ttl) {
            return Ok(None);
        } else if records.is_empty() {
            Step::Delete
        } else if self.ttl != old_ttl && self.ttl.is_some_and(|ttl| ttl.seconds() < rules.min_ttl) {
            return refused(format!("TTL is below the minimum: {}", rules.min_ttl));
        } else if self.stored.is_some() {
            Step::Replace
        } else if let Err(error) = parse_owner(name.as_str(), "name") {
            return refused(error.explain());
        } else {
            Step::Create
        };
        let subject = Subject::Named(name.clone(), kind);
        Ok(Some(Item { at: 0, step, subject, ttl: self.ttl, description: None, records, if_version: None }))
    }
}
