//! Counts the lookups of an SPF policy through the policies that it includes or redirects to.
//!
//! Invariants:
//! - The count is a lower bound. A policy that is outside the given zones, missing or named by a macro adds nothing to the one
//!   lookup of its term.
//! - The walk ends at the first lookup beyond the limit, so it reads at most that many policies.

use super::spf::{self, MAX_LOOKUPS};
use super::targets::Zone;
use super::{Code, Contents, Set, Site, Warning, text_of};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::lookup::Located;

/// CNAME records that are followed to an included policy.
const MAX_CNAMES: usize = 3;
/// After this many octets of other names' texts, no more are read for one policy.
const MAX_OCTETS: usize = 16 * 1024;

/// The warning for a policy that fails only because of the policies that it includes.
pub(super) fn check_includes(site: &Site, set: &Set, contents: &dyn Contents) -> Vec<Warning> {
    check_across(set, &[Zone { site, contents, is_foreign: false }])
}

/// Like [`check_includes`], for included policies in any of `zones`.
pub(super) fn check_across(set: &Set, zones: &[Zone<'_>]) -> Vec<Warning> {
    let Some((index, data, text)) = only_policy(&set.records).filter(|_| set.kind == RecordType::Txt) else {
        return Vec::new();
    };
    if matches!(spf::flaw(&text, &set.name), Some((Code::InvalidSpf | Code::SpfLookups, ..))) {
        return Vec::new();
    }
    let mut walk = Walk { zones, path: vec![set.name.clone()], lookups: 0, octets: 0 };
    let warning = match walk.policy(&text) {
        Ok(()) => return Vec::new(),
        Err(Failure::Loop { from, to }) => set.warning(
            Code::InvalidSpf,
            format!("the SPF policy of {from} leads back to that of {to}, so receivers fail"),
            "remove one include: or redirect= of the loop",
        ),
        Err(Failure::TooManyLookups) => set.warning(
            Code::SpfLookups,
            format!(
                "with the policies that it includes, the SPF policy needs more than {MAX_LOOKUPS} lookups, so \
                 receivers give up"
            ),
            "replace some terms by ip4: and ip6:, here or in those policies",
        ),
    };
    vec![warning.at(index, data)]
}

/// The policy among a name's records, with its index and its text. Receivers use none of several.
fn only_policy(records: &[RData]) -> Option<(usize, &RData, String)> {
    let texts = records.iter().enumerate().filter_map(|(index, data)| Some((index, data, text_of(data)?)));
    let mut policies = texts.filter(|(_, _, text)| spf::terms(text).is_some());
    let first = policies.next()?;
    policies.next().is_none().then_some(first)
}

fn target(term: &str) -> Option<Name> {
    let domain = spf::included(term).filter(|domain| !domain.contains('%'))?;
    Name::parse(&format!("{domain}.")).ok()
}

enum Failure {
    Loop { from: Name, to: Name },
    TooManyLookups,
}

/// The evaluation for a sender that no term matches.
struct Walk<'a> {
    zones: &'a [Zone<'a>],
    /// The owners of the policies that are being evaluated, outermost first.
    path: Vec<Name>,
    lookups: usize,
    octets: usize,
}

impl<'a> Walk<'a> {
    fn policy(&mut self, text: &str) -> Result<(), Failure> {
        for term in spf::lookups(text) {
            self.lookups += 1;
            if self.lookups > MAX_LOOKUPS {
                return Err(Failure::TooManyLookups);
            }
            if let Some((owner, contents)) = target(term).and_then(|name| self.owner_of(name)) {
                self.include(owner, contents)?;
            }
        }
        Ok(())
    }

    fn include(&mut self, owner: Name, contents: &dyn Contents) -> Result<(), Failure> {
        if let Some(from) = self.path.last().filter(|_| self.path.contains(&owner)) {
            return Err(Failure::Loop { from: from.clone(), to: owner });
        }
        if self.octets > MAX_OCTETS {
            return Ok(());
        }
        let records = contents.records(&owner, RecordType::Txt);
        self.octets += records.iter().filter_map(text_of).map(|text| text.len()).sum::<usize>();
        if let Some((_, _, text)) = only_policy(&records) {
            self.path.push(owner);
            self.policy(&text)?;
            self.path.pop();
        }
        Ok(())
    }

    /// The owner whose TXT records answer for a name, after wildcards and CNAME records, and the contents of its zone.
    fn owner_of(&self, mut name: Name) -> Option<(Name, &'a dyn Contents)> {
        for _ in 0..=MAX_CNAMES {
            let enclosing = self.zones.iter().filter(|zone| name.is_within(&zone.site.apex));
            let zone = enclosing.max_by_key(|zone| zone.site.apex.label_count())?;
            let Located::Owner(owner) = zone.locate(&name)? else { return None };
            match zone.contents.records(&owner, RecordType::Cname).pop() {
                Some(RData::Cname(next)) => name = next,
                _ => return Some((owner, zone.contents)),
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zone::lookup::Owners;

    struct Sets(Vec<Set>);

    impl Owners for Sets {
        fn exists(&self, name: &Name) -> bool {
            self.0.iter().any(|set| set.name == *name)
        }

        fn has(&self, name: &Name, kind: RecordType) -> bool {
            !self.records(name, kind).is_empty()
        }

        fn is_child_zone(&self, _: &Name) -> bool {
            false
        }
    }

    impl Contents for Sets {
        fn records(&self, name: &Name, kind: RecordType) -> Vec<RData> {
            let sets = self.0.iter().filter(|set| set.name == *name && set.kind == kind);
            sets.flat_map(|set| set.records.clone()).collect()
        }
    }

    /// Reads `OWNER TERMS`, `OWNER CNAME TARGET` or `OWNER NS TARGET`. `@` is the zone, and `FIVE` five lookups.
    fn set(line: &str) -> Set {
        let line = line.replace('@', "example.org.").replace("FIVE", "a mx ptr a:a.example exists:b.example");
        let (owner, rest) = line.split_once(' ').unwrap();
        let (kind, record) = match rest.split_once(' ') {
            Some(("CNAME", target)) => (RecordType::Cname, target.to_owned()),
            Some(("NS", target)) => (RecordType::Ns, target.to_owned()),
            _ => (RecordType::Txt, format!("\"v=spf1 {rest}\"")),
        };
        Set::read(Name::parse(owner).unwrap(), kind, &[record])
    }

    #[test]
    fn lookups_are_counted_through_the_policies_of_the_zone() {
        let too_many = Some((Code::SpfLookups, "more than 10 lookups"));
        let looping = |harm| Some((Code::InvalidSpf, harm));
        for (lines, expected) in [
            ("@ include:a.@ a a a a -all | a.@ FIVE -all", None),
            ("@ include:a.@ FIVE -all | a.@ FIVE -all", too_many),
            ("@ FIVE redirect=A.example.org | a.@ include:b.@ | b.@ a a a a", too_many),
            ("@ include:a.@ include:a.@ | a.@ FIVE", too_many),
            ("@ include:a.@ include:b.@ | a.@ include:b.@ | b.@ mx", None),
            ("@ FIVE include:a.@ | a.@ CNAME b.@ | b.@ FIVE", too_many),
            ("@ FIVE include:a.@ | *.@ FIVE", too_many),
            ("@ FIVE include:%{l}.@ | *.@ FIVE", None),
            ("@ FIVE include:a.@ | a.@ FIVE | a.@ NS ns.example.", None),
            ("@ FIVE include:a.@ | a.@ CNAME a.@", None),
            ("@ FIVE include:a.@ | a.@ -all FIVE", None),
            ("@ FIVE redirect=a.@ -all | a.@ FIVE", None),
            ("@ FIVE include:missing.@ include:other.example", None),
            (
                "@ include:a.@ | a.@ redirect=@",
                looping("of a.example.org. leads back to that of example.org."),
            ),
            ("@ include:a.@ | a.@ include:b.@ | b.@ include:a.@", looping("of b.example.org. leads back")),
            // The check of the recordset by itself warns of these.
            ("@ FIVE FIVE include:a.@ | a.@ mx", None),
            ("@ include:@", None),
        ] {
            let zone = Sets(lines.split(" | ").map(set).collect());
            let site = Site::new(Name::parse("example.org.").unwrap(), None);
            match (check_includes(&site, &zone.0[0], &zone).as_slice(), expected) {
                ([], None) => {}
                ([found], Some((code, harm))) if found.code == code.as_str() && found.harm.contains(harm) => {
                }
                (found, _) => panic!("{lines}: {found:?}"),
            }
        }
    }
}
