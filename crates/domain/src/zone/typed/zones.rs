//! Completes the name of a zone: a relative or international name, or the network of a reverse zone.

use std::net::IpAddr;

use ipnet::IpNet;

use super::reverse_name;
use crate::dns::hostname::parse_zone_name;
use crate::dns::idna::from_typed;
use crate::dns::name::Name;

/// The absolute name of a zone, or a pattern for such names.
///
/// # Errors
/// Returns a sentence for a network that no single zone fits, and for a label without an `xn--` form.
pub fn zone(text: &str) -> Result<String, String> {
    let is_numeric = text.bytes().all(|b| b.is_ascii_digit() || b == b'.' || b == b'/');
    if text.contains('/') && !text.ends_with('.') && (is_numeric || text.contains(':')) {
        let invalid = |_| format!("{text} is not a network such as 192.0.2.0/24 or 2001:db8::/32");
        return reverse_zone(text.parse().map_err(invalid)?);
    }
    let name =
        from_typed(text).map_err(|error| format!("{text} is not a valid international name: {error}"))?;
    Ok(format!("{}.", name.strip_suffix('.').unwrap_or(&name)))
}

/// Like [`zone`], for a zone that need not exist.
///
/// # Errors
/// Also returns a sentence for an address, and for a name that no zone can have.
pub fn new_zone(text: &str) -> Result<Name, String> {
    if text.parse::<IpAddr>().is_ok() {
        return Err(format!(
            "{text} is an address; for a reverse zone give its network, such as 192.0.2.0/24"
        ));
    }
    parse_zone_name(&zone(text)?, "name").map_err(|error| error.explain())
}

/// The default contact of a zone. The domain of an address cannot have the slash of an RFC 2317 zone.
#[must_use]
pub fn hostmaster(zone: &Name) -> String {
    let domain = zone.ancestors().find(|name| !name.as_str().contains('/'));
    let domain = domain.as_ref().filter(|_| zone.as_str().contains('/')).unwrap_or(zone);
    format!("hostmaster@{}", domain.as_str().trim_end_matches('.'))
}

fn reverse_zone(network: IpNet) -> Result<String, String> {
    if network != network.trunc() {
        return Err(format!("{network} has host bits; its network is {}", network.trunc()));
    }
    let address = network.addr();
    let length = network.prefix_len();
    let label_bits = if address.is_ipv4() { 8 } else { 4 };
    match address {
        _ if length.is_multiple_of(label_bits) => Ok(reverse_name(address, usize::from(length / label_bits))),
        IpAddr::V4(first) if length > 24 => {
            let [.., last] = first.octets();
            Ok(format!("{last}/{length}.{}", reverse_name(address, 3)))
        }
        _ => {
            let longer = length.next_multiple_of(label_bits);
            let last = IpNet::new(network.broadcast(), longer).map_err(|error| error.to_string())?.trunc();
            Err(format!(
                "a reverse zone ends at a multiple of {label_bits} bits, so {network} takes {} zones: \
                 {address}/{longer} to {last}",
                1_u32 << (longer - length)
            ))
        }
    }
}
