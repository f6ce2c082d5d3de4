//! Checks the name, the TTL and the data of one recordset, apart from the texts for mail servers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

use super::targets::target_of;
use super::warning::quoted;
use super::{Code, Set, Site, Warning};
use crate::dns::idna::from_typed;
use crate::dns::name::Name;
use crate::dns::rdata::{RData, unescape};
use crate::dns::record_type::RecordType;
use crate::zone::record_rules::check_content;

/// The type under which PowerDNS transfers an ALIAS.
const POWERDNS_ALIAS: RecordType = RecordType::Other(65401);
/// RFC 6895, section 3.1.
const PRIVATE_TYPES: RangeInclusive<u16> = 65_280..=65_534;
/// IANA's registry of CAA properties, without the reserved ones.
pub(in crate::zone) const CAA_TAGS: [&str; 7] =
    ["issue", "issuewild", "iodef", "issuemail", "issuevmc", "contactemail", "contactphone"];
/// A lower TTL on NS, MX or DS records lets no cache bridge an outage.
pub(super) const MIN_INFRASTRUCTURE_TTL: u32 = 30;

/// The hexadecimal digits of an IPv6 address, each of which is a label of its reverse name.
const IPV6_DIGITS: usize = 32;
/// The labels of the reverse zone of a /24 network.
const IPV4_ZONE_LABELS: usize = 5;
/// The starts of the SHA-256 and the SHA-512 digest of no input.
const EMPTY_DIGESTS: [&str; 2] = [" e3b0c44298fc1c149afbf4c8996fb924", " cf83e1357eefb8bdf1542850d66d8007"];

/// A code, the harm and the correction.
type Flaw = (Code, String, String);

pub(super) fn check(site: &Site, set: &Set, found: &mut Vec<Warning>) {
    let name = owner(site, &set.name).or_else(|| unreachable_ptr(site, set));
    let whole = [name, low_ttl(site, set), mixed_records(set), name_server(site, set)];
    found.extend(
        whole.into_iter().flatten().map(|(code, harm, correction)| set.warning(code, harm, correction)),
    );
    for (index, data) in set.records.iter().enumerate() {
        let flaw = named_host(data)
            .and_then(|host| target(site, set.kind, &host))
            .or_else(|| content(set, data))
            .or_else(|| empty_digest(set, data));
        found
            .extend(flaw.map(|(code, harm, correction)| set.warning(code, harm, correction).at(index, data)));
    }
}

/// Whether [`check`] already warns of a target, which then needs no second warning for not existing.
pub(super) fn is_malformed_target(site: &Site, kind: RecordType, name: &Name) -> bool {
    target(site, kind, name).is_some()
}

/// The target of a record.
pub(crate) fn named_host(data: &RData) -> Option<Name> {
    match data {
        RData::Ptr(name) => Some(name.clone()),
        RData::Svcb(service) | RData::Https(service) => Some(service.target.clone()),
        RData::Other(other) if [RecordType::ALIAS, RecordType::DNAME].contains(&other.record_type()) => {
            Name::from_wire(other.octets()).ok().map(|(name, _)| name)
        }
        _ => target_of(data).cloned(),
    }
}

/// The part of a name before the zone's, without the dot between them.
pub(super) fn relative<'a>(name: &'a Name, apex: &Name) -> Option<&'a str> {
    let length = name.as_str().len().checked_sub(apex.as_str().len() + 1)?;
    name.as_str().get(..length).filter(|_| name.is_below(apex))
}

/// The name that was probably meant, if `name` ends in the zone's name twice.
fn undoubled(name: &Name, apex: &Name) -> Option<Name> {
    // A zone such as `test.` may well have a host of its own name.
    let meant = Name::parse(&format!("{}.", relative(name, apex)?)).ok()?;
    (apex.label_count() > 1 && meant.is_within(apex)).then_some(meant)
}

fn is_under(name: &Name, suffix: &str) -> bool {
    Name::parse(suffix).is_ok_and(|suffix| name.is_below(&suffix))
}

pub fn is_reverse(apex: &Name) -> bool {
    is_under(apex, "in-addr.arpa.") || is_under(apex, "ip6.arpa.")
}

fn owner(site: &Site, name: &Name) -> Option<Flaw> {
    let part = relative(name, &site.apex)?;
    if let Some(meant) = undoubled(name, &site.apex) {
        let harm = format!("the name has the zone's name twice, so {meant} does not get these records");
        return Some((Code::MissingFinalDot, harm, format!("write {meant} with its final dot")));
    }
    let is_numeric = part.bytes().all(|b| b.is_ascii_digit() || b"./".contains(&b));
    let is_address = part.contains(':') && is_reverse(&site.apex)
        || is_numeric && part.split('.').count() >= 4 && is_under(&site.apex, "in-addr.arpa.");
    let harm = "the name starts with a whole address, so no reverse lookup finds it";
    is_address
        .then(|| (Code::AddressAsName, harm.to_owned(), "use the reverse name of the address".to_owned()))
}

fn unreachable_ptr(site: &Site, set: &Set) -> Option<Flaw> {
    // A wildcard answers for many addresses.
    let key = (set.kind == RecordType::Ptr && !set.name.is_wildcard()).then(|| set.name.key())?;
    let wanted = if let Some(digits) = key.strip_suffix(".ip6.arpa.") {
        let is_digit = |label: &str| matches!(label.as_bytes(), [digit] if digit.is_ascii_hexdigit());
        let is_whole = digits.split('.').count() == IPV6_DIGITS && digits.split('.').all(is_digit);
        // A label with an underscore starts a name of DNS-SD.
        (!is_whole && !digits.contains('_')).then(|| format!("{IPV6_DIGITS} single digits"))
    } else {
        let numbers = key.strip_suffix(".in-addr.arpa.")?;
        // CNAME records lead into the zones of RFC 2317, whose names are longer or have other characters.
        let is_plain = site.apex.label_count() <= IPV4_ZONE_LABELS
            && numbers.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        (is_plain && numbers.parse::<Ipv4Addr>().is_err()).then(|| String::from("four numbers from 0 to 255"))
    };
    let harm = format!("the name does not have {}, so no reverse lookup finds it", wanted?);
    Some((Code::UnreachablePtr, harm, "use the reverse name of the address".to_owned()))
}

/// A pipeline whose first command fails still prints a digest.
fn empty_digest(set: &Set, data: &RData) -> Option<Flaw> {
    let text = (set.kind == RecordType::Tlsa).then(|| data.to_string().to_ascii_lowercase())?;
    let harm = "the digest is that of no input, so no certificate matches";
    EMPTY_DIGESTS
        .iter()
        .any(|start| text.contains(start))
        .then(|| (Code::UnusableData, harm.to_owned(), "compute it again from the certificate".to_owned()))
}

fn target(site: &Site, kind: RecordType, name: &Name) -> Option<Flaw> {
    let text = name.as_str().trim_end_matches('.');
    let is_ipv6 = relative(name, &site.apex).unwrap_or(text).parse::<Ipv6Addr>().is_ok();
    if text.parse::<Ipv4Addr>().is_ok() || is_ipv6 {
        return Some(address_as_target());
    }
    // Only the classless reverse zones of RFC 2317 have a slash in their names, and it follows a number.
    let has_path = |label: &str| {
        label.split_once('/').is_some_and(|(before, _)| !before.ends_with(|c: char| c.is_ascii_digit()))
    };
    if kind != RecordType::Ptr && !is_reverse(&site.apex) && name.labels().any(has_path) {
        let harm = String::from("the target has the slash of a URL, and no host has such a name");
        return Some((Code::CopyingLeftover, harm, String::from("write only the host name")));
    }
    let in_reverse_zone =
        || relative(name, &site.apex).filter(|_| kind == RecordType::Ptr && is_reverse(&site.apex));
    let meant = undoubled(name, &site.apex).map(|meant| meant.to_string());
    if let Some(meant) = meant.or_else(|| in_reverse_zone().map(|host| format!("{host}."))) {
        let harm = String::from(
            "the zone's name was appended to the target, which is surely another name than was meant",
        );
        return Some((Code::MissingFinalDot, harm, format!("write {meant} with its final dot")));
    }
    // The instance names of DNS-SD, to which PTR records point, are UTF-8 by design.
    let is_instance = name.labels().nth(1).is_some_and(|label| label.starts_with('_'));
    let octets = unescape(name.as_str()).ok().filter(|octets| !octets.is_ascii() && !is_instance)?;
    let ascii = String::from_utf8(octets).ok().and_then(|typed| from_typed(&typed).ok());
    let ascii = ascii.and_then(|text| Name::parse(&text).ok());
    let correction =
        ascii.map_or_else(|| String::from("write its xn-- form"), |name| format!("write {name}"));
    let harm = String::from("the target has non-ASCII octets, and no host is registered under such a name");
    Some((Code::NonAsciiTarget, harm, correction))
}

pub(super) fn address_as_target() -> Flaw {
    let correction = String::from("name a host that has this address in an A or AAAA record");
    (Code::AddressAsTarget, String::from("the target is an address, but is looked up as a name"), correction)
}

fn content(set: &Set, data: &RData) -> Option<Flaw> {
    match data {
        RData::Caa(caa) if !CAA_TAGS.iter().any(|known| caa.tag.eq_ignore_ascii_case(known)) => {
            let effect = if caa.flags >= 128 {
                "no authority may issue a certificate"
            } else {
                "it restricts nothing"
            };
            let harm = format!("{} is no registered CAA tag, so {effect}", quoted(&caa.tag));
            Some((Code::UnknownCaaTag, harm, String::from("write issue, issuewild or iodef")))
        }
        RData::Tlsa(tlsa)
            if [(tlsa.usage, 3), (tlsa.selector, 1), (tlsa.matching_type, 2)]
                .iter()
                .any(|(value, max)| (max + 1..u8::MAX).contains(value)) =>
        {
            let correction = String::from("usage is 0 to 3, selector 0 or 1, and matching type 0 to 2");
            Some((
                Code::UnusableData,
                String::from("clients skip a TLSA record with unknown numbers"),
                correction,
            ))
        }
        RData::Other(other) if other.record_type() == POWERDNS_ALIAS => {
            let (target, _) =
                Name::from_wire(other.octets()).ok().filter(|(_, used)| *used == other.octets().len())?;
            let harm = String::from(
                "this is how PowerDNS transfers an ALIAS, and here it gives the name no address",
            );
            Some((Code::PowerdnsAlias, harm, format!("replace it by {} ALIAS {target}", set.name)))
        }
        RData::Other(other) if PRIVATE_TYPES.contains(&other.record_type().number()) => {
            let harm = String::from(
                "the type is private to one product, like LUA of PowerDNS, and has no effect here",
            );
            Some((Code::PrivateType, harm, String::from("replace it by the records that it stood for")))
        }
        _ => {
            let rule = check_content(Some(&set.name), data).err()?;
            Some((Code::UnusableData, String::from("clients fail on this record, or skip it"), rule))
        }
    }
}

/// Records that exclude the others of their recordset.
fn mixed_records(set: &Set) -> Option<Flaw> {
    let has_others = set.records.len() > 1;
    set.records.iter().find_map(|data| match data {
        RData::Mx(mx) if mx.exchange.is_root() && (has_others || mx.preference != 0) => {
            let harm = String::from("senders disagree on whether the domain takes mail");
            Some((Code::NullMx, harm, String::from("to refuse mail, have only the record 0 .")))
        }
        RData::Svcb(service) | RData::Https(service) if service.priority == 0 && has_others => {
            let harm = String::from("clients follow one record of priority 0, and ignore all others");
            Some((Code::UnusableData, harm, String::from("keep either that record or the others")))
        }
        _ => None,
    })
}

fn low_ttl(site: &Site, set: &Set) -> Option<Flaw> {
    // A zone whose own TTL is as low has that on purpose, and so has the short-lived challenge of a certificate.
    let seconds = set.ttl.filter(|ttl| site.ttl.is_none_or(|own| ttl.seconds() < own.seconds()))?.seconds();
    let is_challenge =
        set.name.labels().next().is_some_and(|label| label.eq_ignore_ascii_case("_acme-challenge"));
    let is_infrastructure = matches!(set.kind, RecordType::Ns | RecordType::Mx | RecordType::DS);
    let note = if seconds == 1 { " (in an export of Cloudflare, 1 means automatic)" } else { "" };
    (!is_challenge && seconds < if is_infrastructure { MIN_INFRASTRUCTURE_TTL } else { 1 }).then(|| {
        let harm = format!("with a TTL of {seconds} s, no cache bridges an outage{note}");
        (Code::LowTtl, harm, String::from("use at least 60, or the zone's TTL"))
    })
}

/// An address of one of the pool's name servers that the pool does not list.
fn name_server(site: &Site, set: &Set) -> Option<Flaw> {
    if site.name_servers.is_empty() {
        return None;
    }
    let listed = site.name_servers.get(&set.name.key())?;
    let mut addresses = set.records.iter().filter_map(|data| match data {
        RData::A(address) => Some(IpAddr::V4(*address)),
        RData::Aaaa(address) => Some(IpAddr::V6(*address)),
        _ => None,
    });
    let other = addresses.find(|address| !listed.contains(address))?;
    let listed = Vec::from_iter(listed.iter().map(IpAddr::to_string)).join(", ");
    let harm =
        format!("resolvers are sent to {other} for every zone of this name server, which is at {listed}");
    Some((
        Code::NameServerAddress,
        harm,
        String::from("delete the recordset, and the pool's addresses take its place"),
    ))
}
