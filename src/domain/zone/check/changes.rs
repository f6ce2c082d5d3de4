//! What the checker has to look at after a write.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::Set;
use super::dependency::{dependencies, implying_owners};
use super::excerpt::MAX_RECORDS;
use super::mail::is_spf_policy;
use super::records::named_host;
use super::targets::{ACME_LABEL, has_label};
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::RData;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;
use crate::domain::dns::zonefile::read_stored;
use crate::domain::zone::alias::ADDRESS_TYPES;
use crate::domain::zone::recordset::Recordset;

/// The recordsets of one write that are checked.
pub(crate) const MAX_CHANGES: usize = 1000;
/// The warnings, and the notes, that the reply to one write lists.
pub(crate) const MAX_WARNINGS: usize = 100;
/// The new delegations of one write below which hidden recordsets are looked for.
const MAX_CUTS: usize = 32;
/// The types whose records can have the name of a dependency in their data.
const DEPENDENT_TYPES: [RecordType; 8] = [
    RecordType::Mx,
    RecordType::Ns,
    RecordType::Srv,
    RecordType::Cname,
    RecordType::ALIAS,
    RecordType::Txt,
    RecordType::Https,
    RecordType::Svcb,
];

/// A recordset as a write leaves it. A deleted one has no records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Changed {
    name: Name,
    kind: RecordType,
    ttl: Option<Ttl>,
    records: Vec<String>,
    description: Option<String>,
}

impl Changed {
    pub(crate) fn of(set: &Recordset, is_deleted: bool) -> Self {
        let records = if is_deleted { Vec::new() } else { set.records.clone() };
        Self {
            name: set.name.clone(),
            kind: set.kind,
            ttl: set.ttl,
            records,
            description: set.description.clone(),
        }
    }

    pub(crate) fn parse(&self) -> Set {
        Set {
            ttl: self.ttl,
            description: self.description.clone(),
            ..Set::read(self.name.clone(), self.kind, &self.records)
        }
    }
}

/// A recordset before and after a write.
#[derive(Debug)]
pub(crate) struct Edit {
    /// The first few dozen records.
    pub(super) before: Vec<RData>,
    pub(crate) after: Set,
}

impl Edit {
    pub(crate) fn new(before: &[String], after: Set) -> Self {
        let before = before.iter().take(MAX_RECORDS).filter_map(|text| read_stored(after.kind, text).ok());
        Self { before: before.collect(), after }
    }

    pub(crate) fn unchanged(after: Set) -> Self {
        Self { before: after.records.iter().take(MAX_RECORDS).cloned().collect(), after }
    }

    /// Whether a single recordset call asks for the check against its zone. Programs change the addresses of hosts all
    /// day and ignore the warnings, so such a call does not look for what depends on them, except at the apex.
    pub(crate) fn needs_zone(&self, apex: &Name) -> bool {
        let is_host = ADDRESS_TYPES.contains(&self.after.kind) && self.after.name != *apex;
        self.after.needs_zone(apex) || !is_host && !Reach::of(apex, std::slice::from_ref(self)).is_empty()
    }

    /// Whether the recordset is gone, or the SPF policy among its texts.
    fn is_removal(&self) -> bool {
        let has_policy = |records: &[RData]| records.iter().any(is_spf_policy);
        !self.before.is_empty() && self.after.records.is_empty()
            || has_policy(&self.before) && !has_policy(&self.after.records)
    }

    /// The types of the records that can be affected.
    fn affected_types(&self) -> &'static [RecordType] {
        let Self { before, after } = self;
        match after.kind {
            _ if has_label(&after.name, ACME_LABEL) => &[],
            _ if self.is_removal() => &DEPENDENT_TYPES,
            RecordType::Cname if before.is_empty() => &[RecordType::Mx, RecordType::Ns, RecordType::Srv],
            RecordType::Mx if !before.is_empty() && *before != after.records => &[RecordType::Txt],
            RecordType::A | RecordType::Aaaa | RecordType::ALIAS | RecordType::Cname
                if before.iter().any(|data| !after.records.contains(data)) =>
            {
                &[RecordType::Mx, RecordType::Txt, RecordType::Https, RecordType::Svcb]
            }
            _ => &[],
        }
    }
}

impl Set {
    /// False if only a delegation at its own name could give the recordset, or others, a warning that
    /// [`super::by_itself`] does not give. Most writes are of that kind, and are then answered without a query.
    fn needs_zone(&self, apex: &Name) -> bool {
        let is_deep = self.name.parent().is_some_and(|parent| parent.is_below(apex));
        let points_inside = self.records.iter().filter_map(named_host).any(|target| target.is_within(apex));
        let is_paired = matches!(self.kind, RecordType::DS | RecordType::Spf);
        // The zone's own TTL decides whether a low one is a mistake.
        let has_low_ttl = self.ttl.is_some_and(|ttl| ttl.seconds() < super::records::MIN_INFRASTRUCTURE_TTL);
        is_deep
            || points_inside
            || is_paired
            || self.records.iter().any(|data| !super::targets::requirements(&self.name, data).is_empty())
            || self.host_without_address(apex).is_some()
            || has_low_ttl
            || self.records.is_empty()
            || self.may_be_name_server()
    }

    /// Whether these are addresses at a name such as `ns1` or `dns-a`.
    fn may_be_name_server(&self) -> bool {
        let label = self.name.labels().next().unwrap_or_default().to_ascii_lowercase();
        ADDRESS_TYPES.contains(&self.kind) && (label.starts_with("ns") || label.starts_with("dns"))
    }
}

/// Where the records can be that a write affects. It is empty for a write that takes no answer away and alters none.
#[derive(Debug, Default)]
pub(crate) struct Reach {
    /// The names whose answers have changed.
    names: HashSet<Name>,
    /// The names below which the answers have changed, because of a wildcard, a delegation or a DNAME.
    subtrees: HashSet<Name>,
    /// The types of the records that can have one of the [`Self::suffixes`] in their data.
    pub(crate) kinds: Vec<RecordType>,
    /// The owners of the records that can be affected without naming anything.
    pub(crate) owners: Vec<Name>,
    /// The new delegations.
    pub(crate) cuts: Vec<Name>,
    /// Only a removal is followed into other zones, because that search costs more than the write.
    pub(crate) crosses_zones: bool,
}

impl Reach {
    pub(crate) fn of(apex: &Name, edits: &[Edit]) -> Self {
        let mut reach = Self::default();
        let mut kinds: HashSet<RecordType> = HashSet::new();
        for edit in edits {
            let Set { name, kind, records, .. } = &edit.after;
            let is_delegation = *kind == RecordType::Ns && name != apex;
            if is_delegation && edit.before.is_empty() && !records.is_empty() && reach.cuts.len() < MAX_CUTS {
                reach.cuts.push(name.clone());
            }
            let affected = edit.affected_types();
            if affected.is_empty() {
                continue;
            }
            kinds.extend(affected);
            reach.crosses_zones |= edit.is_removal();
            reach.names.insert(name.clone());
            reach.subtrees.extend(name.parent().filter(|_| name.is_wildcard()));
            if is_delegation || *kind == RecordType::DNAME {
                reach.subtrees.insert(name.clone());
            }
            if !edit.before.is_empty() {
                reach.owners.extend(implying_owners(name));
            }
        }
        reach.kinds = DEPENDENT_TYPES.into_iter().filter(|kind| kinds.contains(kind)).collect();
        reach
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.names.is_empty() && self.cuts.is_empty()
    }

    /// Every name whose answer has changed ends in one of these.
    pub(crate) fn suffixes(&self) -> Vec<Name> {
        self.names.union(&self.subtrees).cloned().collect()
    }

    /// Whether a recordset is below a new delegation, or depends on a name whose answer has changed.
    pub(crate) fn concerns(&self, set: &Set) -> bool {
        let is_changed = |name: &Name| {
            self.names.contains(name) || name.ancestors().any(|above| self.subtrees.contains(&above))
        };
        self.cuts.iter().any(|cut| set.name.is_within(cut))
            || set
                .records
                .iter()
                .flat_map(|data| dependencies(&set.name, data))
                .any(|one| is_changed(&one.name))
    }
}
