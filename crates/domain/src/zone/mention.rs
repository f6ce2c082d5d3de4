//! Finds and rewrites the addresses and host names in record data: targets, SVCB hints and the terms of SPF policies.
//!
//! Invariants:
//! - Values are compared as parsed data, so spelling never matters and no value matches a part of another.
//! - Searching, rewriting and the zone checker visit the same places.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

use super::check::spf;
use crate::dns::idna::from_typed;
use crate::dns::name::Name;
use crate::dns::rdata::{RData, SvcKey, Svcb, Text};
use crate::dns::record_type::RecordType;

/// What a record points to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mention {
    Address(IpAddr),
    Host(Name),
    /// An SPF term for several addresses.
    Network(IpNet),
}

/// How a record has a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Match {
    /// Only as one of a network's addresses.
    InNetwork,
    Exact,
}

/// What a record uses a value for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// An address, or a name of which the record needs no certain answer.
    Value,
    /// A copy of an address of the [`Self::Service`].
    Hint,
    /// The target of a CNAME.
    Canonical,
    /// The target of an MX, NS or SRV record, which needs addresses of its own.
    Host,
    /// The target of an ALIAS, which may also be a CNAME.
    Target,
    /// The target of an SVCB or HTTPS record, or the host of an MTA-STS policy.
    Service,
    /// The SPF terms `include:` and `redirect=`.
    Policy,
    /// The SPF term `a`.
    Sender,
    /// The SPF term `mx`.
    MailSenders,
    /// The domain whose mail servers an MTA-STS policy lists.
    MailPolicy,
    /// The zone that an NS record delegates.
    Delegation,
    /// The delegation that a DS record secures.
    Secured,
    /// The owner of an address, whose IPv4 and IPv6 addresses usually change together.
    OtherFamily,
}

/// Returns the replacement for a value, or `None` to keep it.
type Substitute<'a> = dyn FnMut(Role, &Mention) -> Option<Mention> + 'a;

impl Mention {
    /// Reads an address, or a full host name with or without its final dot.
    pub fn parse(text: &str) -> Result<Self, String> {
        if let Ok(address) = text.parse() {
            return Ok(Self::Address(address));
        }
        let is_host = |name: &String| {
            let last_label = name.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
            name.contains('.')
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
                && !last_label.bytes().all(|byte| byte.is_ascii_digit())
        };
        let name = from_typed(text).ok().filter(is_host);
        name.as_deref()
            .and_then(Self::host)
            .ok_or_else(|| format!("'{text}' is neither an IP address nor a full host name"))
    }

    fn host(text: &str) -> Option<Self> {
        Name::parse(&format!("{}.", text.strip_suffix('.').unwrap_or(text))).ok().map(Self::Host)
    }

    /// Whether `other` can stand wherever this value does.
    pub const fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Address(one), Self::Address(other)) => one.is_ipv4() == other.is_ipv4(),
            (Self::Host(_), Self::Host(_)) => true,
            _ => false,
        }
    }

    /// Frequent types whose records never have this value, so that a search need not read them.
    pub const fn absent_from(&self) -> &'static [RecordType] {
        use RecordType::{A, Aaaa, Cname, Mx, Ns, Ptr, Soa, Srv};
        match self {
            Self::Address(IpAddr::V4(_)) => &[Aaaa, Cname, Mx, Ns, Ptr, Soa, Srv],
            Self::Address(IpAddr::V6(_)) => &[A, Cname, Mx, Ns, Ptr, Soa, Srv],
            Self::Host(_) | Self::Network(_) => &[A, Aaaa, Soa],
        }
    }

    pub fn find_in(&self, data: &RData) -> Option<Match> {
        mentions(data).iter().filter_map(|(_, seen)| self.matches(seen)).max()
    }

    /// How the value `seen` in a record stands for this one.
    pub fn matches(&self, seen: &Self) -> Option<Match> {
        match (seen, self) {
            (Self::Network(network), Self::Address(address)) => {
                network.contains(address).then_some(Match::InNetwork)
            }
            _ => (seen == self).then_some(Match::Exact),
        }
    }
}

/// Prints a host name without its final dot, as SPF policies have it.
impl fmt::Display for Mention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Host(name) => f.write_str(name.as_str().trim_end_matches('.')),
            Self::Network(network) => network.fmt(f),
        }
    }
}

/// The values in a record. The root stands for the owner in a service binding, and in the SPF terms `a` and `mx`.
pub(crate) fn mentions(data: &RData) -> Vec<(Role, Mention)> {
    let mut found = Vec::new();
    rewrite(data, &mut |role, seen| {
        found.push((role, seen.clone()));
        None
    });
    found
}

/// Offers each value in a record to `substitute`. Returns the new data, or `None` if nothing has changed.
pub(crate) fn rewrite(data: &RData, substitute: &mut Substitute<'_>) -> Option<RData> {
    let mut new = data.clone();
    match &mut new {
        RData::A(address) => *address = rewrite_octets(Role::Value, address.octets(), substitute).into(),
        RData::Aaaa(address) => *address = rewrite_octets(Role::Value, address.octets(), substitute).into(),
        RData::Cname(name) => rewrite_name(Role::Canonical, name, substitute),
        RData::Ns(name) => rewrite_name(Role::Host, name, substitute),
        RData::Ptr(name) => rewrite_name(Role::Value, name, substitute),
        RData::Mx(mx) => rewrite_name(Role::Host, &mut mx.exchange, substitute),
        RData::Srv(srv) => rewrite_name(Role::Host, &mut srv.target, substitute),
        RData::Naptr(naptr) => rewrite_name(Role::Value, &mut naptr.replacement, substitute),
        RData::Svcb(service) | RData::Https(service) => {
            // In alias mode, the root says that there is no service (RFC 9460, section 2.5.1).
            let is_absent = service.priority == 0 && service.target.is_root();
            rewrite_name(
                if is_absent { Role::Value } else { Role::Service },
                &mut service.target,
                substitute,
            );
            rewrite_hints::<4>(service, SvcKey::IPV4HINT, substitute);
            rewrite_hints::<16>(service, SvcKey::IPV6HINT, substitute);
        }
        RData::Txt(text) | RData::Spf(text) => *text = rewrite_policy(&spf::terms_of(data)?, substitute)?,
        RData::Other(other) if [RecordType::ALIAS, RecordType::DNAME].contains(&other.record_type()) => {
            let role = if data.record_type() == RecordType::ALIAS { Role::Target } else { Role::Value };
            let (mut name, _) = Name::from_wire(other.octets()).ok()?;
            rewrite_name(role, &mut name, substitute);
            new = RData::from_wire(data.record_type(), &name.to_wire()).ok()?;
        }
        _ => {}
    }
    (new != *data).then_some(new)
}

fn rewrite_name(role: Role, name: &mut Name, substitute: &mut Substitute<'_>) {
    if let Some(Mention::Host(new)) = substitute(role, &Mention::Host(name.clone())) {
        *name = new;
    }
}

fn rewrite_octets<const N: usize>(role: Role, old: [u8; N], substitute: &mut Substitute<'_>) -> [u8; N]
where
    IpAddr: From<[u8; N]>,
{
    match substitute(role, &Mention::Address(old.into())) {
        Some(Mention::Address(IpAddr::V4(new))) => new.octets().as_slice().try_into().unwrap_or(old),
        Some(Mention::Address(IpAddr::V6(new))) => new.octets().as_slice().try_into().unwrap_or(old),
        _ => old,
    }
}

fn rewrite_hints<const N: usize>(service: &mut Svcb, key: SvcKey, substitute: &mut Substitute<'_>)
where
    IpAddr: From<[u8; N]>,
{
    let Some(value) = service.param_mut(key) else { return };
    let (old, _) = value.as_chunks::<N>();
    let new: Vec<_> = old.iter().map(|hint| rewrite_octets(Role::Hint, *hint, substitute)).collect();
    if new != old {
        *value = distinct(new, |hint| *hint).concat();
    }
}

fn rewrite_policy(old: &[String], substitute: &mut Substitute<'_>) -> Option<Text> {
    let new: Vec<_> =
        old.iter().map(|term| rewrite_term(term, substitute).unwrap_or_else(|| term.clone())).collect();
    (new != old).then(|| spf::policy(&distinct(new, |term| spf::mechanism(term))))
}

/// Keeps the term's qualifier and prefix lengths.
fn rewrite_term(term: &str, substitute: &mut Substitute<'_>) -> Option<String> {
    let role = match spf::mechanism(term).split([':', '=', '/']).next()? {
        "a" => Role::Sender,
        "mx" => Role::MailSenders,
        "include" | "redirect" => Role::Policy,
        _ => Role::Value,
    };
    let Some(separator) = term.find([':', '=']) else {
        // The term means the owner, and has no value that could be replaced.
        if matches!(role, Role::Sender | Role::MailSenders) {
            substitute(role, &Mention::Host(Name::root()));
        }
        return None;
    };
    let (head, argument) = term.split_at_checked(separator + 1)?;
    let (value, lengths) = argument.split_at_checked(argument.find('/').unwrap_or(argument.len()))?;
    let old = match spf::mechanism(head).as_str() {
        "ip4:" | "ip6:" => match argument.parse::<IpNet>() {
            Ok(network) if network.prefix_len() < network.max_prefix_len() => Mention::Network(network),
            _ => Mention::Address(value.parse().ok()?),
        },
        "a:" | "mx:" | "ptr:" | "include:" | "exists:" | "redirect=" | "exp=" => Mention::host(value)?,
        _ => return None,
    };
    substitute(role, &old).map(|new| format!("{head}{new}{lengths}"))
}

/// Keeps the first item of each key, since a replacement can repeat a value that was there already.
pub(super) fn distinct<T, K: Eq + std::hash::Hash>(mut items: Vec<T>, key: impl Fn(&T) -> K) -> Vec<T> {
    let mut seen = std::collections::HashSet::new();
    items.retain(|item| seen.insert(key(item)));
    items
}
