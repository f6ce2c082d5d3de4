//! Neutron floating IPs and their PTR records.
//!
//! Invariants: each address has one reverse name, and a zone that is created for it covers a /24 for IPv4 or a /64
//! for IPv6 (RFC 1035, section 3.5; RFC 3596, section 2.5).

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

use super::status::{Action, Status};
use crate::dns::name::{Name, NameError};
use crate::dns::ttl::Ttl;
use crate::ids::{FloatingIpId, ZoneId};

/// Labels of an IPv4 reverse name below its zone.
const V4_HOST_LABELS: usize = 1;
/// Labels of an IPv6 reverse name below its zone.
const V6_HOST_LABELS: usize = 16;

/// An IPv4 or IPv6 address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Bits", into = "Bits")]
pub struct Address(IpAddr);

/// The serialized form of `Address`.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Address")]
struct Bits {
    is_v6: bool,
    high: u64,
    low: u64,
}

impl From<Bits> for Address {
    fn from(Bits { is_v6, high, low }: Bits) -> Self {
        let all = u128::from(high) << 64 | u128::from(low);
        Self(if is_v6 {
            IpAddr::V6(Ipv6Addr::from_bits(all))
        } else {
            IpAddr::V4(Ipv4Addr::from_bits(u32::try_from(low).unwrap_or_default()))
        })
    }
}

impl From<Address> for Bits {
    fn from(address: Address) -> Self {
        match address.0 {
            IpAddr::V4(v4) => Self { is_v6: false, high: 0, low: v4.to_bits().into() },
            IpAddr::V6(v6) => {
                let all = v6.to_bits();
                Self { is_v6: true, high: (all >> 64) as u64, low: all as u64 }
            }
        }
    }
}

impl From<IpAddr> for Address {
    fn from(address: IpAddr) -> Self {
        Self(address)
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Address {
    /// Returns the owner name of the address's PTR record.
    ///
    /// # Errors
    /// Does not fail in practice: reverse names are always valid.
    pub fn ptr_name(self) -> Result<Name, NameError> {
        Name::parse(&self.name_without(0))
    }

    /// Returns the name of the reverse zone of the address's /24 or /64.
    ///
    /// # Errors
    /// Does not fail in practice: reverse names are always valid.
    pub fn zone_name(self) -> Result<Name, NameError> {
        Name::parse(&self.name_without(match self.0 {
            IpAddr::V4(_) => V4_HOST_LABELS,
            IpAddr::V6(_) => V6_HOST_LABELS,
        }))
    }

    fn name_without(self, labels: usize) -> String {
        let (mut parts, root): (Vec<String>, _) = match self.0 {
            IpAddr::V4(v4) => (v4.octets().iter().map(u8::to_string).collect(), "in-addr.arpa."),
            IpAddr::V6(v6) => {
                let nibbles = v6.octets().into_iter().flat_map(|octet| [octet >> 4, octet & 15]);
                (nibbles.map(|nibble| format!("{nibble:x}")).collect(), "ip6.arpa.")
            }
        };
        parts.truncate(parts.len().saturating_sub(labels));
        parts.reverse();
        parts.push(root.to_owned());
        parts.join(".")
    }
}

/// A floating IP as reported by Neutron.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FloatingIp {
    pub region: String,
    pub id: FloatingIpId,
    pub address: Address,
}

/// The PTR record of a floating IP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ptr {
    pub zone_id: ZoneId,
    /// The target host name.
    pub ptrdname: String,
    /// The effective TTL: the recordset's, or else the zone's.
    pub ttl: Ttl,
    pub description: Option<String>,
    pub action: Action,
    pub status: Status,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> (String, String) {
        let address = Address::from(text.parse::<IpAddr>().unwrap());
        (address.ptr_name().unwrap().as_str().to_owned(), address.zone_name().unwrap().as_str().to_owned())
    }

    #[test]
    fn builds_reverse_names() {
        let owned = |(name, zone): (&str, &str)| (name.to_owned(), zone.to_owned());
        assert_eq!(names("203.0.113.40"), owned(("40.113.0.203.in-addr.arpa.", "113.0.203.in-addr.arpa.")));
        // The example of RFC 3596, section 2.5.
        assert_eq!(
            names("4321:0:1:2:3:4:567:89ab"),
            owned((
                "b.a.9.8.7.6.5.0.4.0.0.0.3.0.0.0.2.0.0.0.1.0.0.0.0.0.0.0.1.2.3.4.ip6.arpa.",
                "2.0.0.0.1.0.0.0.0.0.0.0.1.2.3.4.ip6.arpa."
            ))
        );
    }

    #[test]
    fn address_round_trips_through_serde() {
        for text in ["203.0.113.40", "255.255.255.255", "::", "2001:db8::15", "::ffff:203.0.113.40"] {
            let address = Address::from(text.parse::<IpAddr>().unwrap());
            let json = serde_json::to_string(&address).unwrap();
            assert_eq!(serde_json::from_str::<Address>(&json).unwrap(), address);
            assert_eq!(address.to_string(), text);
        }
    }
}
