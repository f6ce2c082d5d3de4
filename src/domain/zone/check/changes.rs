//! What the checker has to look at after a write.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::records::named_host;
use super::{Code, Set, Site, Warning};
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;
use crate::domain::zone::alias::ADDRESS_TYPES;
use crate::domain::zone::recordset::Recordset;

/// The recordsets of one write that are checked.
pub(crate) const MAX_CHANGES: usize = 1000;
/// The warnings that the reply to one write lists.
pub(crate) const MAX_WARNINGS: usize = 100;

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

impl Set {
    /// False if only a delegation at its own name could give the recordset, or others, a warning that
    /// [`super::by_itself`] does not give. Most writes are of that kind, and are then answered without a query.
    pub(crate) fn needs_zone(&self, apex: &Name) -> bool {
        let is_deep = self.name.parent().is_some_and(|parent| parent.is_below(apex));
        let points_inside = self.records.iter().filter_map(named_host).any(|target| target.is_within(apex));
        let is_paired =
            matches!(self.kind, RecordType::Cname | RecordType::Ns | RecordType::DS | RecordType::Spf);
        // The zone's own TTL decides whether a low one is a mistake.
        let has_low_ttl = self.ttl.is_some_and(|ttl| ttl.seconds() < super::records::MIN_INFRASTRUCTURE_TTL);
        is_deep
            || points_inside
            || is_paired
            || super::spf_lookups::has_inner_include(self, apex)
            || super::neighbours::REFERRING_TYPES.contains(&self.kind)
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

/// The names that a write has made unfit as targets.
#[derive(Debug, Default)]
pub(crate) struct Vacated {
    names: HashSet<Name>,
    /// The parents of those that are wildcards.
    below: HashSet<Name>,
    has_deletion: bool,
}

impl Vacated {
    pub(crate) fn by(changes: &[Set]) -> Self {
        let mut vacated = Self::default();
        for set in changes.iter().filter(|set| set.records.is_empty() || set.kind == RecordType::Cname) {
            vacated.has_deletion |= set.records.is_empty();
            match set.name.parent().filter(|_| set.name.is_wildcard()) {
                Some(parent) => vacated.below.insert(parent),
                None => vacated.names.insert(set.name.clone()),
            };
        }
        vacated
    }

    /// Every such target ends in one of these names.
    pub(crate) fn suffixes(&self) -> Vec<Name> {
        self.names.iter().chain(&self.below).cloned().collect()
    }

    /// The types of the records that can be affected. A CNAME may point to another.
    pub(crate) const fn referring_types(&self) -> &'static [RecordType] {
        match self.has_deletion {
            true => &[RecordType::Mx, RecordType::Ns, RecordType::Srv, RecordType::Cname, RecordType::ALIAS],
            false => &[RecordType::Mx, RecordType::Ns, RecordType::Srv],
        }
    }

    /// Whether the write can be the cause of a warning about `set`, which it has not changed.
    pub(crate) fn explains(&self, site: &Site, set: &Set, warning: &Warning) -> bool {
        let is_vacated = |target: &Name| {
            self.names.contains(target) || target.ancestors().any(|above| self.below.contains(&above))
        };
        let target =
            set.records.get(warning.index).and_then(named_host).filter(|name| name.is_within(&site.apex));
        warning.record.is_some()
            && warning.code != Code::CnameLoop.as_str()
            && target.as_ref().is_some_and(is_vacated)
    }
}
