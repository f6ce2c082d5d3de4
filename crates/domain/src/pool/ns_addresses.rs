//! The addresses of a pool's name servers, for the zones that contain their names.
//!
//! A pool lists them in attributes such as `ns_addresses_1: "ns1.example.org. 192.0.2.53 2001:db8::53"`.
//!
//! If a change deletes or empties the zone's last own A, AAAA or ALIAS recordset at such a name, the managed records
//! take its place under the same serial. The change's response and its dry run do not list them. Deleting a CNAME or
//! a delegation there adds no addresses.
//!
//! Invariants: a name at which the zone's owner has put an address or an alias is left alone. A name that leaves the
//! pool keeps its addresses as ordinary recordsets, because resolvers and the parent zone may still use it. If
//! the name returns, the pool takes back those that the owner has not changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::IpAddr;

use super::Pool;
use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::service::problems::servers::RELOAD;
use crate::suggestion::suggest;
use crate::time::Timestamp;
use crate::zone::Zone;
use crate::zone::managed::Write;
use crate::zone::ownership::{give_to_pool, is_open_to_pool, release_from_pool};
use crate::zone::recordset::Recordset;

const ATTRIBUTE_PREFIX: &str = "ns_addresses_";
pub const KINDS: [RecordType; 2] = [RecordType::A, RecordType::Aaaa];

pub fn is_attribute(key: &str) -> bool {
    key.starts_with(ATTRIBUTE_PREFIX)
}

/// Parses an attribute's value: an absolute name and at least one address, separated by spaces.
pub fn parse(value: &str) -> Option<(Name, BTreeSet<IpAddr>)> {
    let mut words = value.split_whitespace();
    let name = Name::parse(words.next()?).ok()?;
    let addresses: BTreeSet<IpAddr> = words.map(|word| word.parse().ok()).collect::<Option<_>>()?;
    (!addresses.is_empty()).then_some((name, addresses))
}

/// The addresses that the pool lists for each name of its NS set, by the name's key.
pub fn listed(pool: &Pool) -> BTreeMap<String, BTreeSet<IpAddr>> {
    listed_in(&pool.attributes, &Vec::from_iter(pool.ns_records.iter().map(|ns| ns.hostname.clone())))
}

/// The addresses that a pool's `attributes` list for each of these `names`, by the name's key.
pub fn listed_in(
    attributes: &BTreeMap<String, String>,
    names: &[Name],
) -> BTreeMap<String, BTreeSet<IpAddr>> {
    let values = attributes.iter().filter(|(key, _)| is_attribute(key));
    let mut found: BTreeMap<String, BTreeSet<IpAddr>> = BTreeMap::new();
    for (name, addresses) in values.filter_map(|(_, value)| parse(value)) {
        if names.contains(&name) {
            found.entry(name.key()).or_default().extend(addresses);
        }
    }
    found
}

fn is_at(name: &Name, listed: &BTreeMap<String, BTreeSet<IpAddr>>, at: &HostPort) -> bool {
    match at.host.parse() {
        Ok(address) => listed.get(&name.key()).is_some_and(|addresses| addresses.contains(&address)),
        Err(_) => name.as_str().trim_end_matches('.').eq_ignore_ascii_case(at.host.trim_end_matches('.')),
    }
}

/// The name in the pool's NS records that is that of the server `at`, or is listed with its address.
pub(crate) fn listed_name<'p>(pool: &'p Pool, at: &HostPort) -> Option<&'p Name> {
    let listed = listed(pool);
    pool.ns_in_order().into_iter().map(|ns| &ns.hostname).find(|name| is_at(name, &listed, at))
}

/// The name that the pool's NS records give the server `at`, as far as the pool shows it.
pub fn name_of<'p>(pool: &'p Pool, at: &HostPort) -> Option<&'p Name> {
    let by_address = |at: &HostPort| listed_name(pool, at);
    if let Some(name) = by_address(at) {
        return Some(name);
    }
    // The built-in server has the first name. It may be polled on loopback, or on one address behind a NAT.
    let (built_in, others): (Vec<_>, Vec<_>) =
        pool.targets.iter().partition(|target| target.driver == "native");
    let first = &pool.ns_in_order().into_iter().next().filter(|_| !built_in.is_empty())?.hostname;
    let may_be_first = |at: &HostPort| {
        by_address(at).is_none_or(|name| name == first)
            && others.iter().all(|target| target.notify_at() != *at)
    };
    let is_loopback = at.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    let candidates = pool.nameservers.iter().filter(|server| may_be_first(&server.at)).count();
    (may_be_first(at) && (is_loopback || candidates == 1)).then_some(first)
}

/// A finding for each name server in the NS records that the pool neither polls nor notifies. There is none if the pool
/// polls a server without a known name, which may be that one.
pub fn not_joined(pool: &Pool) -> Vec<Finding> {
    let polled = || pool.nameservers.iter().map(|server| &server.at);
    let Some(named) = polled().map(|at| name_of(pool, at)).collect::<Option<Vec<_>>>() else {
        return Vec::new();
    };
    let (listed, mut found) = (listed(pool), Vec::new());
    for name in pool.ns_records.iter().map(|ns| &ns.hostname) {
        let mut known = polled().chain(pool.also_notifies.iter().map(|other| &other.at));
        if !listed.contains_key(&name.key())
            || named.contains(&name)
            || known.any(|at| is_at(name, &listed, at))
        {
            continue;
        }
        let problem = format!(
            "{name} is in the NS records of the pool {}, but has not joined it, so it may serve old data or none",
            pool.name
        );
        let fix = format!(
            "join it with `ordain pool add-server`; or, in the pool file, list a secondary that you set up by \
             hand under `nameservers`, or remove the name, and {RELOAD}"
        );
        found.push(Finding::new(Check::NsNames, problem, fix).about(format!("{} {name}", pool.name)));
    }
    found
}

/// The command that gives a name server an address. It replaces a CNAME, beside which the API would refuse one.
pub fn adding_address(zone: &Name, name: &Name) -> String {
    suggest("ordain record set {} {} A ADDRESS --replace", &[zone, name])
}

pub fn lacks_address(zone: &Name, name: &Name) -> Finding {
    let problem = format!("the name server {name} has no A or AAAA record in the zone {zone}");
    let command = adding_address(zone, name);
    let fix = format!("have the zone's owner run `{command}`, for an IPv6 address with AAAA");
    Finding::new(Check::NsNames, problem, fix).about(format!("{zone} {name}"))
}

pub fn in_deleted_zone(zone: &Name, name: &Name) -> Finding {
    let problem = format!("the name server {name} has no address, because the zone {zone} is deleted");
    let undelete = suggest("ordain zone undelete {}", &[zone]);
    let check = suggest("ordain zone delegation {}", &[zone]);
    let fix = format!(
        "have the zone's owner run `{undelete}`. If the domain has moved to other servers, then run `{check}`, and \
         delete the zone again"
    );
    Finding::new(Check::NsNames, problem, fix).about(format!("{zone} {name}"))
}

/// Says how the addresses that a zone has for a name server differ from those that the pool lists, if it has others.
pub fn mismatch(served: &BTreeSet<IpAddr>, listed: &BTreeSet<IpAddr>) -> Option<String> {
    let list = |all: &BTreeSet<IpAddr>| Vec::from_iter(all.iter().map(IpAddr::to_string)).join(", ");
    (!served.is_subset(listed))
        .then(|| format!("has the address {} in this zone, but is at {}", list(served), list(listed)))
}

/// The remedy for a name server's recordset of this `kind` that has other addresses than the pool's. It deletes the
/// recordset only if the pool has no such address, because the pool adds none beside the owner's other recordset.
pub fn correction(zone: &Name, name: &Name, kind: RecordType, listed: &BTreeSet<IpAddr>) -> String {
    let of_kind = listed.iter().filter(|ip| ip.is_ipv4() == (kind == RecordType::A));
    let subject: [&dyn Display; 3] = [zone, name, &kind];
    let right = Vec::from_iter(of_kind.map(|ip| ip as &dyn Display));
    let command = if right.is_empty() {
        suggest("ordain record delete {} {} {}", &subject)
    } else {
        suggest("ordain record set {} {} {} {}", &[subject.as_slice(), right.as_slice()].concat())
    };
    format!("run `{command}`, or correct `ns_addresses` of the pool")
}

/// What a zone has at a name server's name.
#[derive(Debug)]
pub struct Host {
    pub name: Name,
    pub kinds: Vec<RecordType>,
    /// Its A and AAAA recordsets. They may be left out if none of them can be the pool's or empty.
    pub sets: Vec<Recordset>,
}

impl Host {
    fn pools_set(&self, kind: RecordType) -> Option<&Recordset> {
        self.sets.iter().find(|set| set.kind == kind && is_open_to_pool(set))
    }

    /// A recordset without records gives no address, so the pool may take it over.
    fn empty_set(&self, kind: RecordType) -> Option<&Recordset> {
        self.sets.iter().find(|set| set.kind == kind && set.records.is_empty())
    }

    fn is_owners(&self) -> bool {
        let gives_address = |kind: &&RecordType| {
            KINDS.contains(kind) || matches!(**kind, RecordType::Cname | RecordType::ALIAS)
        };
        self.kinds
            .iter()
            .filter(gives_address)
            .any(|kind| self.pools_set(*kind).is_none() && self.empty_set(*kind).is_none())
    }

    /// The writes that give the name the pool's `addresses`, which are `None` if the pool has none for it.
    pub fn plan(&self, zone: &Zone, addresses: Option<&BTreeSet<IpAddr>>, now: Timestamp) -> Vec<Write> {
        let write = |kind: RecordType| {
            let before = self.pools_set(kind).cloned();
            let Some(addresses) = addresses else {
                let after = before.clone().map(release_from_pool);
                return Write { before, after };
            };
            let of_kind = addresses.iter().filter(|ip| ip.is_ipv4() == (kind == RecordType::A));
            let records: Vec<String> = of_kind.map(ToString::to_string).collect();
            let is_needed = !records.is_empty() && !self.is_owners();
            let before = before.or_else(|| self.empty_set(kind).filter(|_| is_needed).cloned());
            let new = || is_needed.then(|| Recordset::managed(zone, self.name.clone(), kind, now));
            let base = before.clone().or_else(new).filter(|_| !records.is_empty());
            let after = base
                .map(|set| give_to_pool(Recordset { records, project_id: zone.project_id.clone(), ..set }));
            Write { before, after }
        };
        KINDS.into_iter().map(write).filter(|write| write.before != write.after).collect()
    }

    /// A finding for each of the owner's recordsets that has an address which is not among the pool's `addresses`.
    /// The pool's own recordsets are left out, because they follow the pool.
    pub fn outdated(&self, zone: &Name, addresses: &BTreeSet<IpAddr>) -> Vec<Finding> {
        let finding = |set: &Recordset| {
            let served = set.records.iter().filter_map(|text| text.parse().ok()).collect();
            let (name, kind, problem) = (&self.name, set.kind, mismatch(&served, addresses)?);
            Some(
                Finding::new(
                    Check::NsNames,
                    format!("the name server {name} is in the zone {zone}, and {problem}"),
                    correction(zone, name, kind, addresses),
                )
                .about(format!("{zone} {name} {kind}")),
            )
        };
        self.sets.iter().filter(|set| self.pools_set(set.kind).is_none()).filter_map(finding).collect()
    }

    /// A sentence for the zone's owner, if resolvers would not find the server under this name.
    pub fn warning(&self, addresses: Option<&BTreeSet<IpAddr>>) -> Option<String> {
        let records = self.sets.iter().flat_map(|set| &set.records);
        let served: BTreeSet<IpAddr> = records.filter_map(|text| text.parse().ok()).collect();
        let problem = match () {
            () if self.kinds.contains(&RecordType::Cname) => {
                String::from("is a CNAME, which resolvers do not follow for a name server")
            }
            () if served.is_empty() => String::from("has no A or AAAA record in this zone; add its address"),
            () => mismatch(&served, addresses?)?,
        };
        Some(format!("the name server {} {problem}", self.name))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::ids::{NameserverId, NsRecordId, PoolId, TargetId};
    use crate::pool::{Nameserver, NsRecord, Target};

    /// A pool with the names ns1 and ns2, at 192.0.2.1 and 192.0.2.2.
    pub(crate) fn pool(driver: &str, polled: &[&str]) -> Pool {
        let name = |number: u16| Name::parse(&format!("ns{number}.example.org.")).unwrap();
        let server = |host: &&str| Nameserver {
            id: NameserverId::random(),
            at: HostPort::new(*host, 53),
            tsigkey_id: None,
        };
        Pool {
            id: PoolId::random(),
            project_id: None,
            name: String::from("default"),
            description: None,
            attributes: [1, 2]
                .map(|n| (format!("ns_addresses_{n}"), format!("{} 192.0.2.{n}", name(n))))
                .into(),
            ns_records: [1, 2]
                .map(|n| NsRecord { id: NsRecordId::random(), hostname: name(n), priority: n })
                .into(),
            nameservers: polled.iter().map(server).collect(),
            targets: vec![Target {
                id: TargetId::random(),
                driver: driver.to_owned(),
                description: None,
                masters: Vec::new(),
                options: BTreeMap::new(),
                tsigkey_id: None,
            }],
            also_notifies: Vec::new(),
            version: 1,
            created_at: Timestamp::default(),
            updated_at: None,
        }
    }

    #[test]
    fn name_has_not_joined_only_if_no_polled_server_can_be_it() {
        for (driver, polled, is_missing) in [
            ("native", &["192.0.2.1"][..], true),
            ("native", &["127.0.0.1", "::1"], true),
            ("native", &["10.0.0.1"], true),
            ("native", &["10.0.0.1", "192.0.2.2"], false),
            ("native", &["127.0.0.1", "ns2.example.org"], false),
            ("native", &["192.0.2.1", "10.0.0.2"], false),
            ("native", &["127.0.0.1", "10.0.0.2"], false),
            ("native", &["10.0.0.1", "10.0.0.2"], false),
            ("bind9", &["192.0.2.1"], true),
            ("bind9", &["10.0.0.1"], false),
        ] {
            let found: Vec<_> =
                not_joined(&pool(driver, polled)).into_iter().map(|one| one.subject).collect();
            assert_eq!(
                found,
                Vec::from_iter(is_missing.then_some("default ns2.example.org.")),
                "{driver} {polled:?}"
            );
        }
    }
}
