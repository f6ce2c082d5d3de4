//! Completes the name of a recordset: a relative or international name, or an address in a reverse zone.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::IpNet;

use crate::dns::record_type::RecordType;

const IPV4_SUFFIX: &str = "in-addr.arpa.";
const IPV6_SUFFIX: &str = "ip6.arpa.";

/// The absolute name of a recordset in `zone`. `kind` is its type, if that is known.
///
/// # Errors
/// Returns a sentence for an address that is malformed or outside the zone, and for a label without an `xn--` form.
pub fn owner(text: &str, kind: Option<RecordType>, zone: &str) -> Result<String, String> {
    let absolute = |name: &str| format!("{}.", name.strip_suffix('.').unwrap_or(name));
    let is_in = |name: &str, suffix: &str| {
        format!(".{}", name.to_ascii_lowercase()).ends_with(&format!(".{}", suffix.to_ascii_lowercase()))
    };
    let is_ipv6_zone = is_in(zone, IPV6_SUFFIX);
    // In an IPv6 zone, 1.0.0.0 is four hexadecimal digits. Block lists have address-like names in forward zones.
    let is_nibbles = is_ipv6_zone && text.split('.').all(|label| label.len() == 1);
    let is_reverse = is_ipv6_zone || is_in(zone, IPV4_SUFFIX);
    if let Some(address) =
        host_address(text).filter(|_| !is_nibbles && (is_reverse || kind == Some(RecordType::Ptr)))
    {
        let name = match address {
            IpAddr::V4(address) => in_classless_zone(address, zone),
            IpAddr::V6(_) => None,
        };
        let name = name.unwrap_or_else(|| reverse_name(address, usize::MAX));
        if !is_in(&name, zone) {
            return Err(format!(
                "the address {address} does not belong to the zone {zone}; its name is {name}"
            ));
        }
        return Ok(name);
    }
    let is_almost_address = !is_nibbles && !is_in(&absolute(text), zone) && is_almost_address(text, zone);
    if is_reverse && is_almost_address && !text.ends_with('.') {
        return Err(format!(
            "{text} is not the address of a host, such as 192.0.2.7 or 2001:db8::7; if you mean a name, write all of it"
        ));
    }
    let name =
        super::name(text).map_err(|error| format!("{text} is not a valid international name: {error}"))?;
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
#[must_use]
pub fn reverse_name(address: IpAddr, labels: usize) -> String {
    let (parts, suffix): (Vec<String>, _) = match address {
        IpAddr::V4(address) => (address.octets().iter().map(u8::to_string).collect(), IPV4_SUFFIX),
        IpAddr::V6(address) => {
            (format!("{:032x}", address.to_bits()).chars().map(String::from).collect(), IPV6_SUFFIX)
        }
    };
    parts.iter().take(labels).fold(suffix.to_owned(), |name, part| format!("{part}.{name}"))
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
