//! Turns what people type for a zone or a record into domain names: relative and international names, networks and
//! addresses.
//!
//! Invariant: an ASCII name with a final dot is never changed.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::{Context as _, bail, ensure};
use ipnet::IpNet;
use ordain::domain::dns::hostname::parse_zone_name;
use ordain::domain::dns::idna::from_typed;
use ordain::domain::dns::name::Name;
use ordain::domain::dns::rdata::parse_seconds;
use ordain::domain::zone::typed;

use super::absolute;
use super::output::printable;

const IPV4_SUFFIX: &str = "in-addr.arpa.";
const IPV6_SUFFIX: &str = "ip6.arpa.";

/// Converts the international labels of a name or pattern.
pub(super) fn ascii(text: &str) -> anyhow::Result<String> {
    from_typed(text).with_context(|| format!("{} is not a valid international name", printable(text)))
}

/// The absolute name of a zone that is given by its name, or by the network of a reverse zone.
pub(super) fn zone(text: &str) -> anyhow::Result<String> {
    let is_numeric = text.bytes().all(|b| b.is_ascii_digit() || b == b'.' || b == b'/');
    if text.contains('/') && !text.ends_with('.') && (is_numeric || text.contains(':')) {
        let invalid =
            || format!("{} is not a network such as 192.0.2.0/24 or 2001:db8::/32", printable(text));
        return reverse_zone(text.parse().ok().with_context(invalid)?);
    }
    Ok(absolute(&ascii(text)?))
}

/// Like [`zone`], for a zone that need not exist.
pub(in crate::cli) fn new_zone(text: &str) -> anyhow::Result<Name> {
    ensure!(
        text.parse::<IpAddr>().is_err(),
        "{text} is an address; for a reverse zone give its network, such as 192.0.2.0/24"
    );
    parse_zone_name(&zone(text)?, "name").map_err(|error| anyhow::anyhow!(printable(&error.explain())))
}

/// The default contact of a zone. The domain of an address cannot have the slash of an RFC 2317 zone.
pub(super) fn hostmaster(zone: &Name) -> String {
    let domain = zone.ancestors().find(|name| !name.as_str().contains('/'));
    let domain = domain.as_ref().filter(|_| zone.as_str().contains('/')).unwrap_or(zone);
    format!("hostmaster@{}", domain.as_str().trim_end_matches('.'))
}

/// Converts the international name in an email address.
pub(super) fn email(text: &str) -> anyhow::Result<String> {
    match text.rsplit_once('@') {
        Some((local, domain)) => Ok(format!("{local}@{}", ascii(domain)?)),
        None => Ok(text.to_owned()),
    }
}

/// Completes the data of a record in `zone`. An unknown type is left for the API to refuse.
pub(super) fn record(kind: &str, data: &str, zone: &str) -> anyhow::Result<String> {
    let Ok(kind) = kind.parse() else { return Ok(data.to_owned()) };
    typed::record(kind, data, zone)
        .with_context(|| format!("{} has no valid international name", printable(data)))
}

/// Seconds, as a number or with units as in `1h30m`.
pub(super) fn seconds(text: &str) -> Result<u32, String> {
    let seconds = text.parse().ok().or_else(|| parse_seconds(text));
    seconds.ok_or_else(|| String::from("expected seconds, or units as in 90s, 5m, 1h30m, 1d or 1w"))
}

/// The absolute name of a recordset in `zone`. `kind` is its type, if that is known.
pub(super) fn owner(text: &str, kind: Option<&str>, zone: &str) -> anyhow::Result<String> {
    let is_in = |name: &str, suffix: &str| {
        format!(".{}", name.to_ascii_lowercase()).ends_with(&format!(".{}", suffix.to_ascii_lowercase()))
    };
    let is_ipv6_zone = is_in(zone, IPV6_SUFFIX);
    // In an IPv6 zone, 1.0.0.0 is four hexadecimal digits. Block lists have address-like names in forward zones.
    let is_nibbles = is_ipv6_zone && text.split('.').all(|label| label.len() == 1);
    let is_reverse = is_ipv6_zone || is_in(zone, IPV4_SUFFIX);
    if let Some(address) = host_address(text).filter(|_| !is_nibbles && (is_reverse || kind == Some("PTR"))) {
        let name = match address {
            IpAddr::V4(address) => in_classless_zone(address, zone),
            IpAddr::V6(_) => None,
        };
        let name = name.unwrap_or_else(|| reverse_name(address, usize::MAX));
        ensure!(
            is_in(&name, zone),
            "the address {address} does not belong to the zone {zone}; its name is {name}"
        );
        return Ok(name);
    }
    let is_almost_address = !is_nibbles && !is_in(&absolute(text), zone) && is_almost_address(text, zone);
    ensure!(
        !(is_reverse && is_almost_address) || text.ends_with('.'),
        "{} is not the address of a host, such as 192.0.2.7 or 2001:db8::7; if you mean a name, write all of it",
        printable(text)
    );
    let name = typed::name(text)
        .with_context(|| format!("{} is not a valid international name", printable(text)))?;
    Ok(match name.as_str() {
        "@" => zone.to_owned(),
        _ if name.ends_with('.') => name,
        _ if is_in(&absolute(&name), zone) => absolute(&name),
        _ => format!("{name}.{zone}"),
    })
}

/// Whether a relative name in a reverse zone looks like an address or its last octet, and is no name of a host there.
fn is_almost_address(text: &str, zone: &str) -> bool {
    let is_number = |label: &&str| !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_digit());
    let (labels, numbers) = (text.split('.').count(), text.split('.').take_while(is_number).count());
    let is_octet = text.parse::<u8>().is_ok_and(|octet| octet.to_string() == text);
    let octets = Vec::from_iter(zone.split('.').filter(is_number));
    // With three labels, it may be a name in a classless zone (RFC 2317), unless it starts as the zone's addresses do.
    let is_long = labels > 3 || text.split('.').next() == octets.last().copied();
    text.contains(':')
        || numbers >= 3 && is_long && labels + octets.len() > 4
        || labels == 1 && numbers == 1 && !is_octet
}

/// An address, also with the prefix length that `ip address` prints. `None` for a whole network.
fn host_address(text: &str) -> Option<IpAddr> {
    let is_host = |net: &IpNet| net.prefix_len() == net.max_prefix_len() || net.addr() != net.network();
    let (address, _) = text.split_once('/').unwrap_or((text, ""));
    address.parse().ok().filter(|_| address == text || text.parse().is_ok_and(|net| is_host(&net)))
}

/// The reverse name of the first `labels` octets of an IPv4 address, or hexadecimal digits of an IPv6 address.
fn reverse_name(address: IpAddr, labels: usize) -> String {
    let (parts, suffix): (Vec<String>, _) = match address {
        IpAddr::V4(address) => (address.octets().iter().map(u8::to_string).collect(), IPV4_SUFFIX),
        IpAddr::V6(address) => {
            (format!("{:032x}", address.to_bits()).chars().map(String::from).collect(), IPV6_SUFFIX)
        }
    };
    parts.iter().take(labels).fold(suffix.to_owned(), |name, part| format!("{part}.{name}"))
}

fn reverse_zone(network: IpNet) -> anyhow::Result<String> {
    ensure!(network == network.trunc(), "{network} has host bits; its network is {}", network.trunc());
    let (address, length) = (network.addr(), network.prefix_len());
    let label_bits = if address.is_ipv4() { 8 } else { 4 };
    match address {
        _ if length % label_bits == 0 => Ok(reverse_name(address, usize::from(length / label_bits))),
        IpAddr::V4(first) if length > 24 => {
            let [.., last] = first.octets();
            Ok(format!("{last}/{length}.{}", reverse_name(address, 3)))
        }
        _ => {
            let longer = length.next_multiple_of(label_bits);
            let last = IpNet::new(network.broadcast(), longer)?.trunc();
            bail!(
                "a reverse zone ends at a multiple of {label_bits} bits, so {network} takes {} zones: \
                 {address}/{longer} to {last}",
                1_u32 << (longer - length)
            )
        }
    }
}

/// The name of an address in a zone for part of a /24 (RFC 2317), whose first label is `FIRST/LENGTH`, `FIRST-LENGTH`
/// or `FIRST-LAST`. `None` if the zone is not one, or does not cover the address.
fn in_classless_zone(address: Ipv4Addr, zone: &str) -> Option<String> {
    let (range, parent) = zone.split_once('.')?;
    let (first, second) = range.split_once(['/', '-'])?;
    let (first, second): (u32, u32) = (first.parse::<u8>().ok()?.into(), second.parse::<u8>().ok()?.into());
    let [.., host] = address.octets().map(u32::from);
    let is_in_prefix = (25..=32).contains(&second) && (first..first + (1 << (32 - second))).contains(&host);
    let is_covered = is_in_prefix || range.contains('-') && (first..=second).contains(&host);
    (is_covered && parent.eq_ignore_ascii_case(&reverse_name(address.into(), 3)))
        .then(|| format!("{host}.{zone}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(result: anyhow::Result<String>) -> String {
        result.unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn zones_are_named_by_networks_and_international_names() {
        for (text, expected) in [
            ("10.0.0.0/8", "10.in-addr.arpa."),
            ("192.0.2.0/24", "2.0.192.in-addr.arpa."),
            ("198.51.100.64/26", "64/26.100.51.198.in-addr.arpa."),
            ("64/26.100.51.198.in-addr.arpa", "64/26.100.51.198.in-addr.arpa."),
            ("2001:db8:a::/48", "a.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa."),
            ("BÜCHER。Example", "xn--bcher-kva.Example."),
            ("192.0.2.5/24", "192.0.2.5/24 has host bits; its network is 192.0.2.0/24"),
            ("192.0.2/24", "192.0.2/24 is not a network such as 192.0.2.0/24 or 2001:db8::/32"),
            ("☃.example", "☃.example is not a valid international name"),
        ] {
            assert_eq!(outcome(zone(text)), expected);
        }
        assert!(outcome(zone("10.1.4.0/22")).ends_with("takes 4 zones: 10.1.4.0/24 to 10.1.7.0/24"));
        assert!(outcome(zone("2001:db8::/29")).ends_with("takes 8 zones: 2001:db8::/32 to 2001:dbf::/32"));
    }

    #[test]
    fn owners_are_completed_once() {
        for (text, zone, expected) in [
            ("www", "example.org.", "www.example.org."),
            ("www.Example.org", "example.org.", "www.Example.org."),
            ("example.org", "example.org.", "example.org."),
            ("myexample.org", "example.org.", "myexample.org.example.org."),
            ("example.org.example.org.", "example.org.", "example.org.example.org."),
            ("*.bücher.example", "xn--bcher-kva.example.", "*.xn--bcher-kva.example."),
            ("2.0.0.127", "list.example.", "2.0.0.127.list.example."),
            ("26", "2.0.192.in-addr.arpa.", "26.2.0.192.in-addr.arpa."),
            ("192.0.2.26", "0.192.in-addr.arpa.", "26.2.0.192.in-addr.arpa."),
            ("192.0.2.70", "64/26.2.0.192.in-addr.arpa.", "70.64/26.2.0.192.in-addr.arpa."),
            ("192.0.2.70", "64-127.2.0.192.in-addr.arpa.", "70.64-127.2.0.192.in-addr.arpa."),
            ("192.0.2.7/32", "2.0.192.in-addr.arpa.", "7.2.0.192.in-addr.arpa."),
            ("192.0.2.7/24", "2.0.192.in-addr.arpa.", "7.2.0.192.in-addr.arpa."),
            ("7.0/26", "2.0.192.in-addr.arpa.", "7.0/26.2.0.192.in-addr.arpa."),
            ("Büro._ipp._tcp", "example.org.", "B\\195\\188ro._ipp._tcp.example.org."),
            ("1.0.0.0", "2.ip6.arpa.", "1.0.0.0.2.ip6.arpa."),
        ] {
            assert_eq!(outcome(owner(text, None, zone)), expected);
        }
        for text in [
            "026",
            "256",
            "192.0.2",
            "192.0.2.1-5",
            "192.0.2.007",
            "192.0.2.256",
            "192.0.2.0/24",
            "2001:db8:::1",
        ] {
            assert!(
                outcome(owner(text, None, "2.0.192.in-addr.arpa.")).contains("not the address"),
                "{text}"
            );
        }
        assert_eq!(owner("129.128.2", None, "0.192.in-addr.arpa.").unwrap(), "129.128.2.0.192.in-addr.arpa.");
        let name = owner("2001:db8::1a", None, "8.b.d.0.1.0.0.2.ip6.arpa.").unwrap();
        assert_eq!(name, format!("a.1.{}8.b.d.0.1.0.0.2.ip6.arpa.", "0.".repeat(22)));
        for zone in ["3.0.192.in-addr.arpa.", "64/26.2.0.192.in-addr.arpa.", "2.ip6.arpa.", "example.org."] {
            assert!(outcome(owner("192.0.2.26", Some("PTR"), zone)).contains("does not belong"), "{zone}");
        }
    }
}
