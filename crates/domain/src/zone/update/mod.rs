//! Dynamic updates (RFC 2136): checks the prerequisites and turns the operations into a change set.
//!
//! Invariants:
//! - Records compare by their data, not their spelling. Records that stay keep their stored text.
//! - A recordset without records does not exist for DNS.
//! - The change set names each recordset once, and only those that differ in the end.

pub mod key;
mod node;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use self::key::{Grant, Patterns};
use self::node::Node;
use super::changeset::Item;
use super::recordset::Recordset;
use crate::dns::name::Name;
use crate::dns::name_pattern::Candidate;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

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
pub struct Rules<'a> {
    pub zone: &'a Name,
    pub default_ttl: Ttl,
    pub grant: &'a Grant,
    pub min_ttl: u32,
    pub supported: &'a [RecordType],
}

impl Prerequisite {
    /// `None` if it concerns the whole name.
    const fn kind(&self) -> Option<RecordType> {
        match self {
            Self::NameInUse | Self::NameUnused => None,
            Self::SetExists(kind) | Self::SetAbsent(kind) => Some(*kind),
            Self::SetHolds(data) => Some(data.record_type()),
        }
    }
}

impl Operation {
    /// `None` if it concerns the whole name.
    const fn kind(&self) -> Option<RecordType> {
        match self {
            Self::DeleteName => None,
            Self::DeleteSet(kind) => Some(*kind),
            Self::Add(_, data) | Self::DeleteRecord(data) => Some(data.record_type()),
        }
    }
}

impl Update {
    /// Every name that the update reads or writes, with repetitions.
    pub fn names(&self) -> impl Iterator<Item = &Name> {
        self.prerequisites.iter().map(|(name, _)| name).chain(self.operations.iter().map(|(name, _)| name))
    }

    /// The names at which the update mentions a type that the signer generates, with repetitions.
    pub fn names_with_signing_data(&self) -> impl Iterator<Item = &Name> {
        let read = self.prerequisites.iter().map(|(name, prerequisite)| (name, prerequisite.kind()));
        let written = self.operations.iter().map(|(name, operation)| (name, operation.kind()));
        read.chain(written)
            .filter(|(_, kind)| kind.is_some_and(RecordType::is_signing_data))
            .map(|(name, _)| name)
    }

    /// Returns the equivalent change set, whose names and data are valid in DNS. `stored` must include all recordsets
    /// at [`Self::names`], and the signer's RRsets at [`Self::names_with_signing_data`] as managed recordsets.
    pub fn evaluate<'a>(
        &self,
        rules: &Rules<'_>,
        stored: impl IntoIterator<Item = &'a Recordset>,
    ) -> Result<Vec<Item>, UpdateError> {
        let mut nodes: HashMap<&Name, Node<'a>> = self.names().map(|name| (name, Node::default())).collect();
        // DNS does not show an ALIAS, only its addresses.
        for set in stored.into_iter().filter(|set| set.kind != RecordType::ALIAS) {
            if let Some((&name, _)) = nodes.get_key_value(&set.name) {
                nodes.entry(name).or_default().insert(set);
            }
        }
        self.check_permission(rules, &nodes)?;
        self.check_prerequisites(&mut nodes)?;
        for (name, operation) in &self.operations {
            nodes.entry(name).or_default().apply(rules, name, operation)?;
        }
        let mut items = Vec::new();
        for (name, _) in &self.operations {
            items.extend(nodes.remove(name).unwrap_or_default().into_items(rules, name)?);
        }
        Ok((0..).zip(items).map(|(at, item)| Item { at, ..item }).collect())
    }

    /// Deleting a name needs permission for every type that it would remove.
    fn check_permission(
        &self,
        rules: &Rules<'_>,
        nodes: &HashMap<&Name, Node<'_>>,
    ) -> Result<(), UpdateError> {
        let (patterns, mut seen) = (rules.grant.patterns(), HashSet::new());
        for (name, operation) in &self.operations {
            if !seen.insert((name, operation.kind())) {
                continue;
            }
            check_name(&patterns, name)?;
            let present = nodes.get(name).into_iter().flat_map(Node::data_types);
            let deleted = present.filter(|kind| !rules.is_protected(name, *kind));
            let kinds = operation.kind().map_or_else(|| deleted.collect(), |kind| vec![kind]);
            if let Some(kind) = kinds.into_iter().find(|kind| !rules.grant.covers_type(*kind)) {
                return Err(UpdateError::Refused(format!("{name}: {kind} is not among the key's types")));
            }
        }
        Ok(())
    }

    /// RFC 2136, section 3.2.
    fn check_prerequisites<'u>(&'u self, nodes: &mut HashMap<&'u Name, Node<'_>>) -> Result<(), UpdateError> {
        let mut expected: HashMap<(&Name, RecordType), HashSet<&RData>> = HashMap::new();
        for (name, prerequisite) in &self.prerequisites {
            let is_in_use = || nodes.get(name).is_some_and(|node| node.data_types().next().is_some());
            let exists = |kind| nodes.get(name).is_some_and(|node| node.has_records(kind));
            let (holds, error) = match prerequisite {
                Prerequisite::NameInUse => (is_in_use(), UpdateError::NameUnused),
                Prerequisite::NameUnused => (!is_in_use(), UpdateError::NameInUse),
                Prerequisite::SetExists(kind) => (exists(*kind), UpdateError::SetDiffers),
                Prerequisite::SetAbsent(kind) => (!exists(*kind), UpdateError::SetExists),
                Prerequisite::SetHolds(data) => {
                    expected.entry((name, data.record_type())).or_default().insert(data);
                    continue;
                }
            };
            if !holds {
                return Err(error);
            }
        }
        let is_met = expected.iter().all(|((name, kind), records)| {
            nodes.get_mut(name).is_some_and(|node| node.holds(*kind, records))
        });
        if is_met { Ok(()) } else { Err(UpdateError::SetDiffers) }
    }
}

/// Checks that a key with these patterns may change a name.
pub fn check_name(patterns: &Patterns, name: &Name) -> Result<(), UpdateError> {
    match patterns.cover(&Candidate::of(name)) {
        true => Ok(()),
        false => Err(UpdateError::Refused(format!("{name} is not among the key's names"))),
    }
}

impl Rules<'_> {
    /// True for the apex SOA and NS, whose deletion is ignored (RFC 2136, section 3.4.2.3).
    fn is_protected(&self, name: &Name, kind: RecordType) -> bool {
        name == self.zone && matches!(kind, RecordType::Soa | RecordType::Ns)
    }
}
