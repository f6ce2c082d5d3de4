//! What the checker has to look at after a write.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::dependency::{dependencies, implying_owners};
use super::excerpt::MAX_RECORDS;
use super::mail::is_spf_policy;
use super::records::named_host;
use super::targets::{ACME_LABEL, has_label};
use super::{Set, is_reverse, spf, text_of};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::read_stored;
use crate::zone::alias::ADDRESS_TYPES;
use crate::zone::recordset::Recordset;

/// The recordsets of one write that are checked.
pub const MAX_CHANGES: usize = 10_000;
/// The warnings, and the notes, that the reply to one write lists.
pub const MAX_WARNINGS: usize = 100;
/// The types that give a name its addresses.
pub(super) const ADDRESS_SOURCES: [RecordType; 4] =
    [RecordType::A, RecordType::Aaaa, RecordType::ALIAS, RecordType::Cname];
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
pub struct Changed {
    name: Name,
    kind: RecordType,
    ttl: Option<Ttl>,
    records: Vec<String>,
    description: Option<String>,
}

impl Changed {
    pub fn of(set: &Recordset, is_deleted: bool) -> Self {
        let records = if is_deleted { Vec::new() } else { set.records.clone() };
        Self {
            name: set.name.clone(),
            kind: set.kind,
            ttl: set.ttl,
            records,
            description: set.description.clone(),
        }
    }

    /// A recordset that a plan would write.
    pub(crate) const fn planned(
        name: Name,
        kind: RecordType,
        records: Vec<String>,
        description: Option<String>,
    ) -> Self {
        Self { name, kind, ttl: None, records, description }
    }

    pub fn parse(&self) -> Set {
        Set {
            ttl: self.ttl,
            description: self.description.clone(),
            ..Set::read(self.name.clone(), self.kind, &self.records)
        }
    }
}

/// A recordset before and after a write.
#[derive(Debug)]
pub struct Edit {
    /// Of a type other than TXT, only the first few dozen records.
    pub(super) before: Vec<RData>,
    pub after: Set,
}

impl Edit {
    pub fn new(before: &[String], after: Set) -> Self {
        let kept = if after.kind == RecordType::Txt { usize::MAX } else { MAX_RECORDS };
        let before = before.iter().take(kept).filter_map(|text| read_stored(after.kind, text).ok());
        Self { before: before.collect(), after }
    }

    pub fn unchanged(after: Set) -> Self {
        Self { before: after.records.clone(), after }
    }

    /// Whether a single call asks for the check against its zone.
    pub fn needs_zone(&self, apex: &Name) -> bool {
        !self.after.records.is_empty() && self.after.needs_zone(apex)
            || !Reach::of(apex, std::slice::from_ref(self)).is_empty()
    }

    /// Whether the recordset is gone, or the SPF policy among its texts.
    fn is_removal(&self) -> bool {
        !self.before.is_empty() && self.after.records.is_empty()
            || has_policy(&self.before) && !has_policy(&self.after.records)
    }

    /// Whether an SPF policy gains a term that also costs the policies which include it a lookup.
    fn adds_lookup(&self) -> bool {
        has_policy(&self.before) && !lookup_terms(&self.after.records).is_subset(&lookup_terms(&self.before))
    }

    /// The types of the records that can be affected.
    fn affected_types(&self, apex: &Name) -> &'static [RecordType] {
        let Self { before, after } = self;
        let gives_addresses = ADDRESS_SOURCES.contains(&after.kind);
        let is_cut = matches!(after.kind, RecordType::Ns | RecordType::DNAME);
        match after.kind {
            // A CNAME may point to these names while they do not exist.
            _ if has_label(&after.name, ACME_LABEL) => &[],
            RecordType::Ptr if is_reverse(apex) => &[],
            _ if self.is_removal() && !gives_addresses && !is_cut => &[RecordType::Cname, RecordType::Txt],
            _ if self.is_removal() => &DEPENDENT_TYPES,
            RecordType::Cname if before.is_empty() => &[RecordType::Mx, RecordType::Ns, RecordType::Srv],
            RecordType::Ns if !before.is_empty() && *before != after.records => &[RecordType::DS],
            RecordType::Mx if !before.is_empty() && *before != after.records => &[RecordType::Txt],
            RecordType::Txt if self.adds_lookup() => &[RecordType::Txt],
            _ if gives_addresses
                && before.iter().take(MAX_RECORDS).any(|data| !after.records.contains(data)) =>
            {
                &[RecordType::Mx, RecordType::Txt, RecordType::Https, RecordType::Svcb]
            }
            _ => &[],
        }
    }
}

fn has_policy(records: &[RData]) -> bool {
    records.iter().any(is_spf_policy)
}

fn lookup_terms(records: &[RData]) -> HashSet<String> {
    let mut terms = HashSet::new();
    for text in records.iter().filter_map(text_of) {
        terms.extend(spf::lookups(&text).into_iter().map(spf::mechanism));
    }
    terms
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
pub struct Reach {
    /// The names whose answers have changed.
    pub names: HashSet<Name>,
    /// The names below which the answers have changed, because of a wildcard, a delegation or a DNAME.
    pub subtrees: HashSet<Name>,
    /// The types of the records that can have such a name in their data.
    pub kinds: Vec<RecordType>,
    /// The owners of the records that can be affected without naming anything.
    pub owners: Vec<Name>,
    /// The new delegations.
    pub cuts: HashSet<Name>,
    /// Only a removal or a further SPF lookup can break the records of other zones.
    pub crosses_zones: bool,
}

impl Reach {
    pub fn of(apex: &Name, edits: &[Edit]) -> Self {
        let mut reach = Self::default();
        let mut kinds: HashSet<RecordType> = HashSet::new();
        for edit in edits {
            let Set { name, kind, records, .. } = &edit.after;
            let is_delegation = *kind == RecordType::Ns && name != apex;
            if is_delegation && edit.before.is_empty() && !records.is_empty() {
                reach.cuts.insert(name.clone());
            }
            let affected = edit.affected_types(apex);
            if affected.is_empty() {
                continue;
            }
            kinds.extend(affected);
            reach.crosses_zones |= edit.is_removal() || edit.adds_lookup();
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

    /// The reach of the deletion of the whole zone `apex`.
    pub fn of_zone(apex: &Name) -> Self {
        Self {
            names: HashSet::from([apex.clone()]),
            subtrees: HashSet::from([apex.clone()]),
            kinds: DEPENDENT_TYPES.to_vec(),
            crosses_zones: true,
            ..Self::default()
        }
    }

    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && self.cuts.is_empty()
    }

    /// Whether a name is at or below a new delegation.
    pub fn is_cut_off(&self, name: &Name) -> bool {
        !self.cuts.is_empty()
            && (self.cuts.contains(name) || name.ancestors().any(|above| self.cuts.contains(&above)))
    }

    /// Whether a recordset is below a new delegation, or depends on a name whose answer has changed.
    pub fn concerns(&self, set: &Set) -> bool {
        let is_changed = |name: &Name| {
            self.names.contains(name) || name.ancestors().any(|above| self.subtrees.contains(&above))
        };
        self.is_cut_off(&set.name)
            || set
                .records
                .iter()
                .flat_map(|data| dependencies(&set.name, data))
                .any(|one| is_changed(&one.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The types that are searched after an edit in the zone `apex`, and where else the search looks.
    fn searched(apex: &str, subject: &str, before: &str, after: &str) -> String {
        let (label, kind) = subject.split_once(' ').unwrap();
        let name = Name::parse(format!("{label}.{apex}").trim_start_matches("@.")).unwrap();
        let records = |text: &str| Vec::from_iter(text.split_terminator(" | ").map(str::to_owned));
        let kind = RecordType::from_uppercase(kind).unwrap();
        let edit = Edit::new(&records(before), Set::read(name, kind, &records(after)));
        let reach = Reach::of(&Name::parse(apex).unwrap(), &[edit]);
        let mut words = Vec::from_iter(reach.kinds.iter().map(ToString::to_string));
        words.extend((!reach.owners.is_empty()).then(|| String::from("owners")));
        words.extend(reach.crosses_zones.then(|| String::from("zones")));
        words.join(" ")
    }

    #[test]
    fn search_is_as_narrow_as_the_edit_allows() {
        let all = "MX NS SRV CNAME ALIAS TXT HTTPS SVCB owners zones";
        let texts = "CNAME TXT owners zones";
        // The recordset, its records before and after, and the search.
        #[rustfmt::skip]
        let cases = [
            ("vm A", "", "192.0.2.1", ""),
            ("vm.dev A", "192.0.2.1", "192.0.2.2", "MX TXT HTTPS SVCB owners"),
            ("vm A", "192.0.2.1", "", all),
            ("vm CNAME", "a.example.", "", all),
            ("vm CNAME", "", "a.example.", "MX NS SRV"),
            ("vm TXT", "owner=a", "", texts),
            ("lab NS", "a.example.", "b.example.", "owners"),
            ("spf TXT", r#""v=spf1 mx""#, "", texts),
            ("spf TXT", r#""v=spf1 mx""#, r#""v=spf1 mx a""#, "TXT owners zones"),
            ("spf TXT", r#""v=spf1 mx a""#, r#""v=spf1 mx ip4:192.0.2.1""#, ""),
            ("s._domainkey TXT", "p=", "", texts),
            ("_acme-challenge TXT", "token", "", ""),
        ];
        for (subject, before, after, expected) in cases {
            assert_eq!(
                searched("example.org.", subject, before, after),
                expected,
                "{subject}: {before} to {after}"
            );
        }
        assert_eq!(searched("2.0.192.in-addr.arpa.", "1 PTR", "a.example.", ""), "");
    }
}
