//! Compares the answers on which a record depends, before and after a change.
//!
//! Invariant: a remark is about what the change has done. A mistake that was there before is left to the check of the
//! whole zone.

use std::collections::HashSet;

use super::changes::ADDRESS_SOURCES;
use super::dependency::{Dependency, dependencies};
use super::mail::is_spf_policy;
use super::spf_lookups::check_includes;
use super::targets::{Lack, Zone, may_be_absent};
use super::{Code, Excerpt, Set, Site, Warning, named_host, spf, warning};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::lookup::Located;
use crate::zone::mention::{Mention, Role, mentions};

/// The dependencies of one recordset that are compared.
const MAX_COMPARED: usize = 128;
/// The hosts of the SPF term `mx` that a receiver looks up (RFC 7208, section 4.6.4).
const MAX_MAIL_SERVERS: usize = 10;

/// Where a recordset stands in relation to a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// The change has written it, so [`super::in_zone`] reports what it lacks.
    Changed,
    SameZone,
    OtherZone,
}

/// The remarks about a recordset that the change in `excerpt` causes. `site` is the zone of that change.
pub fn check(site: &Site, set: &Set, place: Place, excerpt: &Excerpt) -> Vec<Warning> {
    compare(site, set, place, excerpt, false)
}

/// Like [`check`], for a merge. Its records come from a provider, so a new address is another host's.
pub fn check_merged(site: &Site, set: &Set, place: Place, excerpt: &Excerpt) -> Vec<Warning> {
    compare(site, set, place, excerpt, true)
}

fn compare(site: &Site, set: &Set, place: Place, excerpt: &Excerpt, is_merge: bool) -> Vec<Warning> {
    let earlier = excerpt.before();
    let is_foreign = place == Place::OtherZone;
    let before = Zone { site, contents: &earlier, is_foreign };
    let after = Zone { site, contents: excerpt, is_foreign };
    if !is_foreign && let Some(hidden) = after.hidden(set) {
        let is_new = place == Place::SameZone && before.hidden(set).is_none();
        return set.unsilenced(Vec::from_iter(is_new.then_some(hidden)));
    }
    let comparison = Comparison { before, after, set, place, is_merge };
    let mut found = Vec::new();
    let all = set.records.iter().enumerate().flat_map(|(index, data)| {
        dependencies(&set.name, data).into_iter().map(move |dependency| (index, data, dependency))
    });
    // All addresses of a recordset would get the same remark, and so would all DS records.
    let mut all = all.filter(|(index, _, dependency)| {
        *index == 0 || !matches!(dependency.role, Role::OtherFamily | Role::Secured)
    });
    for (index, data, dependency) in all.by_ref().take(MAX_COMPARED) {
        if !may_be_absent(&site.apex, &set.name, &dependency) {
            found.extend(comparison.remark(data, &dependency).map(|remark| remark.at(index, data)));
        }
    }
    if all.next().is_some() {
        found.push(set.unchecked());
    }
    if place != Place::Changed && check_includes(site, set, &earlier).is_empty() {
        found.extend(check_includes(site, set, excerpt));
    }
    set.unsilenced(found)
}

/// The addresses or the mail servers of a name. A host name also stands for the addresses behind a CNAME or an ALIAS.
#[derive(Default)]
struct Answer {
    values: Vec<Mention>,
    is_from_wildcard: bool,
}

impl Answer {
    /// `None` if the zone does not answer for the name.
    fn of(zone: &Zone<'_>, role: Role, name: &Name) -> Option<Self> {
        let owner = match zone.locate(name)? {
            Located::Owner(owner) => owner,
            Located::Nowhere => return Some(Self::default()),
            Located::Cut(_) => return None,
        };
        let kinds: &[RecordType] = match role {
            Role::MailSenders | Role::MailPolicy => &[RecordType::Mx],
            _ => &ADDRESS_SOURCES,
        };
        let records = kinds.iter().flat_map(|kind| zone.contents.records(&owner, *kind));
        let values = records.flat_map(|data| mentions(&data)).map(|(_, value)| value).collect();
        Some(Self { values, is_from_wildcard: owner != *name })
    }

    fn without(&self, other: &Self) -> Vec<Mention> {
        self.values.iter().filter(|value| !other.values.contains(value)).cloned().collect()
    }
}

struct Comparison<'a> {
    before: Zone<'a>,
    after: Zone<'a>,
    set: &'a Set,
    place: Place,
    /// The new records come from a provider, so an address that replaces another is not the same host's.
    is_merge: bool,
}

impl Comparison<'_> {
    fn remark(&self, data: &RData, dependency: &Dependency) -> Option<Warning> {
        let Some(lack) = self.after.lack(self.set, data, dependency) else {
            return self.altered(data, dependency);
        };
        let is_new =
            self.place != Place::Changed && self.before.lack(self.set, data, dependency) != Some(lack);
        is_new.then(|| self.after.warning(self.set, &dependency.name, lack))
    }

    /// The remark for a name that still has an answer, but another one.
    fn altered(&self, data: &RData, dependency: &Dependency) -> Option<Warning> {
        let set = self.set;
        let (role, name) = (dependency.role, &dependency.name);
        if role == Role::Secured {
            return self.stale_ds();
        }
        let old = Answer::of(&self.before, role, name)?;
        let new = Answer::of(&self.after, role, name)?;
        let removed = old.without(&new);
        let added = new.without(&old);
        // A host that moves gets one new address for each old one, and keeps its services.
        let is_one_for_one = removed.len() == added.len()
            && removed.iter().all(|old| added.iter().any(|new| old.is_like(new)));
        let is_other_host = self.is_merge || !added.is_empty() && !is_one_for_one;
        let falls_to_wildcard =
            new.is_from_wildcard && !old.is_from_wildcard && (old.values.is_empty() || !removed.is_empty());
        // A record that the change itself has written is meant for the new answer.
        let is_kept =
            self.place != Place::Changed || self.before.contents.records(&set.name, set.kind).contains(data);
        let is_mail_server = set.kind == RecordType::Mx && is_kept;
        let is_target = matches!(role, Role::Canonical | Role::Host | Role::Target | Role::Policy)
            || dependency.is_named_sender(&set.name);
        let (code, harm, correction) = match role {
            _ if is_target && falls_to_wildcard && is_kept => (
                Code::FallsToWildcard,
                format!("{name} has no records left, so a wildcard answers for it"),
                "restore them, or correct this record",
            ),
            Role::MailPolicy if is_kept && !old.values.is_empty() && !added.is_empty() => (
                Code::StaleMtaSts,
                format!("senders refuse to deliver to {} unless the MTA-STS policy lists it", listed(&added)),
                "add it to the policy first, and then change the policy's id",
            ),
            _ if removed.is_empty() => return None,
            Role::Canonical if new.values.is_empty() && is_kept => {
                return Some(self.after.warning(set, name, Lack::Address));
            }
            Role::Service => {
                let hint =
                    removed.iter().find(|value| mentions(data).contains(&(Role::Hint, (*value).clone())))?;
                (
                    Code::StaleHint,
                    format!("{name} no longer has the hinted address {hint}"),
                    "correct the hint",
                )
            }
            Role::Sender if is_other_host && !is_lenient(data) && !self.allows(data, &removed) => (
                Code::MovesMail,
                format!(
                    "the SPF term a follows {name}, so mail from {} is no longer allowed",
                    listed(&removed)
                ),
                "if that server sends mail, name it with ip4: or ip6:",
            ),
            Role::Host if is_mail_server && is_other_host && *name == self.after.site.apex => (
                Code::MovesMail,
                format!(
                    "the target is the zone's own name, so incoming mail goes to {}",
                    listed(&new.values)
                ),
                "give the mail server a name of its own first",
            ),
            Role::Sender | Role::MailSenders => (
                Code::FollowsChange,
                format!("through {name}, the SPF policy now allows {}", listed(&new.values)),
                "check that it still allows every server that sends mail",
            ),
            Role::Host if is_mail_server && self.policy_stays_behind(&removed, &added) => (
                Code::FollowsChange,
                format!(
                    "incoming mail now goes to {}, but the SPF policy still allows {} instead",
                    listed(&added),
                    listed(&removed)
                ),
                "correct the policy if that server also sends mail",
            ),
            Role::Host if is_mail_server => (
                Code::FollowsChange,
                format!("incoming mail now goes to {}", listed(&new.values)),
                "check that the server there accepts it",
            ),
            Role::OtherFamily if self.place == Place::SameZone && !added.is_empty() => (
                Code::OtherFamily,
                String::from("it stays, although the name's address of the other family changes"),
                "change it too if it is the old host's",
            ),
            _ => return None,
        };
        Some(set.warning(code, harm, correction))
    }

    /// The warning for DS records that stay while all name servers of their delegation change.
    fn stale_ds(&self) -> Option<Warning> {
        let servers = |zone: &Zone<'_>| -> HashSet<Name> {
            zone.contents.records(&self.set.name, RecordType::Ns).iter().filter_map(named_host).collect()
        };
        let old = servers(&self.before);
        let new = servers(&self.after);
        let has_moved = !old.is_empty() && !new.is_empty() && old.is_disjoint(&new);
        (has_moved && self.place == Place::SameZone).then(|| {
            self.set.warning(
                Code::StaleDs,
                "all name servers of the delegation change, so its names fail unless those sign with the same key",
                "replace or delete the DS records",
            )
        })
    }

    /// Whether the SPF policy at the recordset's name allows the `removed` addresses of a server, but not the `added` ones.
    fn policy_stays_behind(&self, removed: &[Mention], added: &[Mention]) -> bool {
        let texts = self.after.contents.records(&self.set.name, RecordType::Txt);
        let policy = texts.iter().find(|text| is_spf_policy(text));
        policy.is_some_and(|policy| self.allows(policy, removed) && !self.allows(policy, added))
    }

    /// Whether the SPF policy `data` still allows all `servers` after the change, as far as this zone tells.
    fn allows(&self, data: &RData, servers: &[Mention]) -> bool {
        let values = |role: Role, name: &Name| Answer::of(&self.after, role, name).unwrap_or_default().values;
        let terms = |policy: &RData| Vec::from_iter(mentions(policy).into_iter().map(|(_, value)| value));
        let mut allowed = terms(data);
        for Dependency { role, name } in dependencies(&self.set.name, data) {
            match role {
                Role::Sender => allowed.extend(values(role, &name)),
                Role::MailSenders => {
                    for server in values(role, &name).iter().take(MAX_MAIL_SERVERS) {
                        if let Mention::Host(host) = server {
                            allowed.extend(values(Role::Sender, host));
                        }
                    }
                }
                _ => {
                    let texts = self.after.contents.records(&name, RecordType::Txt);
                    allowed.extend(texts.iter().filter(|text| is_spf_policy(text)).take(1).flat_map(terms));
                }
            }
        }
        servers.iter().all(|server| allowed.iter().any(|value| server.matches(value).is_some()))
    }
}

/// Whether an SPF policy asks receivers not to reject other senders. Without `all`, another policy usually decides that.
fn is_lenient(policy: &RData) -> bool {
    let terms = spf::terms_of(policy).unwrap_or_default();
    terms.iter().any(|term| term.starts_with(['~', '?']) && spf::mechanism(term) == "all")
}

fn listed(values: &[Mention]) -> String {
    // The target of a null MX record is no server.
    let servers =
        Vec::from_iter(values.iter().filter(|value| !matches!(value, Mention::Host(host) if host.is_root())));
    if servers.is_empty() { String::from("no server") } else { warning::listed(&servers) }
}
