//! Checks a recordset against the other names of its zone: what it depends on, and what hides it.

use std::collections::HashSet;
use std::net::Ipv4Addr;

use super::dependency::{Dependency, dependencies};
use super::mail::{is_dkim_name, is_spf_policy};
use super::records::{address_as_target, is_malformed_target, is_reverse, named_host, relative};
use super::{Code, Set, Site, Warning, neighbours, spf};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::alias::ADDRESS_TYPES;
use crate::zone::lookup::{self, Cut, Located, Owners};
use crate::zone::mention::Role;

/// CNAME records that are followed in search of a loop.
const MAX_CHAIN: usize = 8;
/// Targets with more labels below the apex are not judged, because each label costs several lookups.
pub(super) const MAX_TARGET_DEPTH: usize = 10;
/// The records below this label exist only while a certificate is being issued.
pub(super) const ACME_LABEL: &str = "_acme-challenge";
/// Top-level domains that are rarely labels within a zone.
const COMMON_TLDS: [&str; 4] = ["com", "net", "org", "io"];

/// Looks up the recordsets of a zone, with their records.
pub trait Contents: Owners {
    /// The A, AAAA, ALIAS, CNAME, MX, NS or TXT records of a name, or the first few dozen of them.
    fn records(&self, name: &Name, kind: RecordType) -> Vec<RData>;
}

/// The name that a CNAME, MX, NS or SRV record points to.
pub(crate) const fn target_of(data: &RData) -> Option<&Name> {
    match data {
        RData::Cname(name) | RData::Ns(name) => Some(name),
        RData::Mx(mx) => Some(&mx.exchange),
        RData::Srv(srv) => Some(&srv.target),
        _ => None,
    }
}

pub(super) fn check(site: &Site, set: &Set, contents: &dyn Contents) -> Vec<Warning> {
    let zone = Zone { site, contents, is_foreign: false };
    if set.records.is_empty() {
        return Vec::new();
    } else if let Some(hidden) = zone.hidden(set) {
        return vec![hidden];
    }
    let mut found = Vec::from_iter(zone.lacks_companion(set));
    found.extend(zone.hidden_wildcard(set));
    for (index, data) in set.records.iter().enumerate() {
        let target = named_host(data).filter(|_| set.kind != RecordType::Ptr);
        if target
            .as_ref()
            .is_some_and(|name| zone.can_judge(name) && is_malformed_target(site, set.kind, name))
        {
            continue;
        }
        let required = requirements(&set.name, data);
        let mut warnings = Vec::from_iter(required.iter().filter_map(|one| zone.unmet(set, data, one)));
        if let Some(target) = target.filter(|name| warnings.is_empty() && zone.can_judge(name)) {
            warnings.extend(zone.cname_loop(set, &target).or_else(|| zone.lacks_final_dot(set, &target)));
        }
        found.extend(warnings.into_iter().map(|warning| warning.at(index, data)));
    }
    found
}

/// The dependencies without which a record is a mistake. Healthy zones often lack the others, so those matter only when
/// a change takes them away.
pub(super) fn requirements(owner: &Name, data: &RData) -> Vec<Dependency> {
    let mut all = dependencies(owner, data);
    all.retain(|one| {
        matches!(one.role, Role::Canonical | Role::Host | Role::Target | Role::Policy | Role::Delegation)
            || one.is_named_sender(owner)
    });
    all
}

/// Whether a CNAME is meant to point to nothing at times. A reverse zone may point to the classless zones of RFC 2317
/// before they are delegated.
pub(super) fn may_be_absent(apex: &Name, owner: &Name, Dependency { role, name }: &Dependency) -> bool {
    *role == Role::Canonical
        && (has_label(owner, ACME_LABEL) || has_label(name, ACME_LABEL) || is_reverse(apex))
}

pub(crate) fn has_label(name: &Name, wanted: &str) -> bool {
    name.labels().any(|label| label.eq_ignore_ascii_case(wanted))
}

/// The terms of the SPF policies among some records, without `all`.
fn senders(records: &[RData]) -> HashSet<String> {
    let terms = records.iter().filter_map(spf::terms_of).flatten();
    terms.map(|term| spf::mechanism(&term)).filter(|term| term != "all").collect()
}

/// Whether the part of a name before the zone's looks like a whole domain.
pub(crate) fn ends_in_common_tld(name: &Name, apex: &Name) -> bool {
    let last = relative(name, apex).and_then(|typed| typed.rsplit_once('.'));
    last.is_some_and(|(_, last)| COMMON_TLDS.iter().any(|tld| last.eq_ignore_ascii_case(tld)))
}

impl Set {
    /// The owner without labels such as `s1._domainkey`. `None` for the apex, and if the recordset itself gives that
    /// name an address or delegates it.
    pub(super) fn host_without_address(&self, apex: &Name) -> Option<Name> {
        let own_labels = self.name.labels().take(self.name.label_count().saturating_sub(apex.label_count()));
        let service =
            own_labels.enumerate().filter(|(_, label)| label.starts_with('_')).map(|(at, _)| at).max();
        let host = match (service, self.kind) {
            (Some(at), _) => self.name.ancestors().nth(at),
            (None, RecordType::A | RecordType::Aaaa | RecordType::ALIAS | RecordType::Cname) => None,
            (None, RecordType::Ns | RecordType::DS | RecordType::Ptr) => None,
            (None, _) => Some(self.name.clone()),
        };
        host.filter(|host| host != apex)
    }
}

/// What a zone lacks for a dependency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lack {
    Name,
    Address,
    /// The name is a CNAME, where it needs addresses of its own.
    OwnAddress,
    Glue,
    Policy,
    /// The name in an SPF term `a:` has no address.
    Sender,
    /// The name in an SPF term `mx:` has no MX record.
    MailSenders,
    /// A DS record has no NS records beside it.
    Delegation,
    /// A delegation leads to the pool, which has no such zone.
    ChildZone,
    /// A delegation names a server that the hosted zone does not.
    Server,
}

/// The zone that answers for a dependency.
pub(super) struct Zone<'a> {
    pub(super) site: &'a Site,
    pub(super) contents: &'a dyn Contents,
    /// The dependent recordset is in another zone.
    pub(super) is_foreign: bool,
}

impl Zone<'_> {
    fn can_judge(&self, target: &Name) -> bool {
        target.is_within(&self.site.apex)
            && target.label_count() <= self.site.apex.label_count() + MAX_TARGET_DEPTH
    }

    fn cut(&self, name: &Name) -> Option<Cut> {
        lookup::cut(&self.site.apex, name, self.contents)
    }

    /// `None` for a name that is not judged.
    pub(super) fn locate(&self, name: &Name) -> Option<Located> {
        self.can_judge(name).then(|| lookup::locate(&self.site.apex, name, self.contents))
    }

    fn has_address(&self, name: &Name) -> bool {
        ADDRESS_TYPES.into_iter().chain([RecordType::ALIAS]).any(|kind| self.contents.has(name, kind))
    }

    pub(super) fn hidden(&self, set: &Set) -> Option<Warning> {
        match self.cut(&set.name)? {
            Cut::Dname(dname) => {
                let harm = format!("it is not served, because it is below the DNAME record at {dname}");
                Some(set.warning(Code::BelowDname, harm, "delete one of the two"))
            }
            Cut::Delegation(cut) => {
                let belongs_here = set.name == cut && matches!(set.kind, RecordType::Ns | RecordType::DS);
                let names_it = |owner: &Name| {
                    self.contents
                        .records(owner, RecordType::Ns)
                        .iter()
                        .any(|data| target_of(data) == Some(&set.name))
                };
                let is_glue =
                    || ADDRESS_TYPES.contains(&set.kind) && (names_it(&cut) || names_it(&self.site.apex));
                (!belongs_here && !is_glue()).then(|| {
                    let harm = format!("resolvers never see it, because NS records delegate {cut}");
                    set.warning(Code::BelowDelegation, harm, "move it to the delegated zone, or delete it")
                })
            }
            Cut::ChildZone => neighbours::hidden_by(self.site.neighbour_of(&set.name)?.0, set),
        }
    }

    /// A wildcard does not answer for a name that has any record, or any name below it (RFC 4592, section 2.2).
    fn hidden_wildcard(&self, set: &Set) -> Option<Warning> {
        let apex = &self.site.apex;
        let host = set.host_without_address(apex).filter(|host| self.can_judge(host))?;
        if self.resolves(&host) || self.is_mail_domain(&host) {
            return None;
        }
        for parent in host.ancestors().take_while(|parent| parent.is_within(apex)) {
            let wildcard = lookup::wildcard_below(&parent)?;
            if self.resolves(&wildcard) {
                let harm =
                    format!("because of it, {wildcard} does not answer for {host}, which has no address");
                return Some(set.warning(
                    Code::HidesWildcard,
                    harm,
                    format!("add addresses at {host} if it needs them"),
                ));
            }
            if self.contents.exists(&wildcard) || self.contents.exists(&parent) {
                break;
            }
        }
        None
    }

    /// Whether a name has mail servers and an SPF policy of its own, as a provider's name for bounces does.
    fn is_mail_domain(&self, name: &Name) -> bool {
        self.contents.has(name, RecordType::Mx)
            && self.contents.records(name, RecordType::Txt).iter().any(is_spf_policy)
    }

    fn resolves(&self, name: &Name) -> bool {
        self.has_address(name) || self.contents.has(name, RecordType::Cname)
    }

    /// A recordset that is of no use without another at its name.
    fn lacks_companion(&self, set: &Set) -> Option<Warning> {
        match set.kind {
            RecordType::DS if !self.contents.has(&set.name, RecordType::Ns) => {
                Some(self.warning(set, &set.name, Lack::Delegation))
            }
            RecordType::Spf => {
                let texts = self.contents.records(&set.name, RecordType::Txt);
                let (harm, correction) = if !texts.iter().any(is_spf_policy) {
                    ("find no policy in a TXT record", "publish the policy as TXT")
                } else if !senders(&set.records).is_subset(&senders(&texts)) {
                    ("the policy in the TXT record lacks some of its terms", "add them there")
                } else {
                    return None;
                };
                let harm = format!("receivers do not ask for this type, and {harm}");
                Some(set.warning(Code::SpfTypeOnly, harm, correction))
            }
            _ => None,
        }
    }

    /// What the zone lacks for one dependency of the record `data`.
    pub(super) fn lack(&self, set: &Set, data: &RData, dependency: &Dependency) -> Option<Lack> {
        let Dependency { role, name } = dependency;
        let located = self.locate(name)?;
        let delegates = set.kind == RecordType::Ns && !self.is_foreign && set.name != self.site.apex;
        let is_cname = |owner: &Name| self.contents.has(owner, RecordType::Cname);
        match (*role, located) {
            (Role::Host, _) if delegates && name.is_within(&set.name) => {
                (!self.has_address(name)).then_some(Lack::Glue)
            }
            (Role::Delegation, _) if delegates => {
                let is_pools = target_of(data).is_some_and(|server| self.site.pool_servers.contains(server));
                let is_hosted = self.contents.is_child_zone(name) || self.site.neighbours.contains_key(name);
                (is_pools && !is_hosted).then_some(Lack::ChildZone)
            }
            (Role::Delegation, _) if self.is_foreign && *name == self.site.apex => {
                (!self.contents.records(name, RecordType::Ns).contains(data)).then_some(Lack::Server)
            }
            (Role::Secured, _) => (!self.contents.has(name, RecordType::Ns)).then_some(Lack::Delegation),
            (_, Located::Cut(_)) => None,
            (Role::Canonical, Located::Nowhere) => Some(Lack::Name),
            (Role::Host, Located::Owner(owner)) if is_cname(&owner) => Some(Lack::OwnAddress),
            (Role::Host | Role::Target | Role::Service, Located::Owner(owner)) if self.resolves(&owner) => {
                None
            }
            (Role::Host | Role::Target | Role::Service, _) => Some(Lack::Address),
            (Role::Policy, Located::Owner(owner)) => {
                let has_policy = self.contents.records(&owner, RecordType::Txt).iter().any(is_spf_policy);
                (!has_policy && !is_cname(&owner)).then_some(Lack::Policy)
            }
            (Role::Policy, Located::Nowhere) => Some(Lack::Policy),
            (Role::Sender, Located::Owner(owner)) if self.resolves(&owner) => None,
            (Role::MailSenders, Located::Owner(owner))
                if self.contents.has(&owner, RecordType::Mx) || is_cname(&owner) =>
            {
                None
            }
            (Role::Sender, _) => dependency.is_named_sender(&set.name).then_some(Lack::Sender),
            (Role::MailSenders, _) => dependency.is_named_sender(&set.name).then_some(Lack::MailSenders),
            _ => None,
        }
    }

    /// The warning for one of the [`requirements`] that the zone does not meet, whatever it held before.
    pub(super) fn unmet(&self, set: &Set, data: &RData, dependency: &Dependency) -> Option<Warning> {
        let name = &dependency.name;
        // Within a zone, the selector of the next DKIM key often gets its CNAME before the key is made.
        let awaits_key = dependency.role == Role::Canonical
            && !self.is_foreign
            && (is_dkim_name(&set.name) || is_dkim_name(name));
        if awaits_key || may_be_absent(&self.site.apex, &set.name, dependency) {
            return None;
        }
        Some(self.warning(set, name, self.lack(set, data, dependency)?))
    }

    pub(super) fn warning(&self, set: &Set, name: &Name, lack: Lack) -> Warning {
        match lack {
            Lack::Name => self.missing(set, name, Code::DanglingCname, "does not exist"),
            Lack::Address => self.missing(set, name, Code::TargetWithoutAddress, "has no A or AAAA record"),
            Lack::OwnAddress => {
                let harm = match set.kind {
                    RecordType::Ns => {
                        "the target is a CNAME, which resolvers do not follow for a name server"
                    }
                    _ => {
                        "the target is a CNAME, which is forbidden here, and which some clients do not follow"
                    }
                };
                set.warning(Code::TargetIsCname, harm, "name the host that has the addresses")
            }
            Lack::Glue => {
                let harm = "the name server is inside the delegated zone and has no address here, so resolvers cannot reach it";
                set.warning(Code::MissingGlue, harm, format!("add A or AAAA records at {name}"))
            }
            Lack::Policy => {
                let harm = format!("{name} has no SPF policy, so receivers fail on this one");
                set.warning(Code::MissingSpfPolicy, harm, "add a policy there, or remove the term")
            }
            Lack::Sender | Lack::MailSenders => {
                let kind = if lack == Lack::Sender { "A or AAAA" } else { "MX" };
                let harm = format!("{name} has no {kind} record, so its SPF term allows no server");
                set.warning(Code::MissingSpfHost, harm, "add one there, or remove the term")
            }
            Lack::Delegation => {
                let harm = "there are no NS records beside it, so it secures nothing";
                set.warning(Code::DsWithoutNs, harm, "add the NS records of the child zone, or delete it")
            }
            Lack::ChildZone => {
                let harm = "the name server is this service's, which has no such zone, so resolvers fail";
                set.warning(Code::WrongDelegation, harm, "create the zone, or delete the NS records")
            }
            Lack::Server => {
                let harm = format!("the zone {name} is hosted here, and does not have this name server");
                set.warning(Code::WrongDelegation, harm, "use the NS records of that zone")
            }
        }
    }

    fn cname_loop(&self, set: &Set, target: &Name) -> Option<Warning> {
        if set.kind != RecordType::Cname {
            return None;
        }
        let mut next = target.clone();
        for _ in 0..MAX_CHAIN {
            let Located::Owner(owner) = self.locate(&next)? else { return None };
            if owner == set.name {
                let harm = "the CNAME records lead back to this one, so resolvers fail";
                return Some(set.warning(Code::CnameLoop, harm, "point it to a name that has other records"));
            }
            next = self.contents.records(&owner, RecordType::Cname).first().and_then(target_of)?.clone();
        }
        None
    }

    /// A target that looks like a whole name or an address, even if a wildcard answers for it.
    fn lacks_final_dot(&self, set: &Set, target: &Name) -> Option<Warning> {
        let typed = relative(target, &self.site.apex)?;
        let is_whole = typed.parse::<Ipv4Addr>().is_ok() && !is_reverse(&self.site.apex)
            || ends_in_common_tld(target, &self.site.apex);
        (is_whole && !self.contents.exists(target) && self.cut(target).is_none())
            .then(|| self.missing(set, target, Code::MissingFinalDot, "has no records of its own"))
    }

    /// The warning for a target that is not there. A zone file makes such names of addresses and of names without a dot.
    fn missing(&self, set: &Set, target: &Name, code: Code, state: &str) -> Warning {
        if self.is_foreign {
            let harm = format!("the target {state} in the zone {}", self.site.apex);
            return set.warning(Code::MissingInOtherZone, harm, "add it there, or correct the target");
        }
        let typed = relative(target, &self.site.apex).unwrap_or_default();
        if typed.parse::<Ipv4Addr>().is_ok() {
            let (code, harm, correction) = address_as_target();
            return set.warning(code, harm, correction);
        }
        let correction = match typed.contains('.') {
            true => format!("add it, or write {typed}. with its final dot if that was meant"),
            false => String::from("add it, or correct the target"),
        };
        set.warning(code, format!("the target {state} in this zone"), correction)
    }
}
