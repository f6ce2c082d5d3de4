//! CIDR blocks such as `192.0.2.0/24` or `2001:db8::/32`, for allow lists.
//!
//! Invariants: the prefix is no longer than the address; host bits are ignored when matching. IPv4-mapped addresses and
//! blocks (`::ffff:192.0.2.0/120`) are treated as IPv4.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use ipnet::IpNet;
use serde_json::Value;

use super::setting::{Setting, expected};

/// A CIDR block. A bare address is a block with a full-length prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network(IpNet);

impl Network {
    /// The IPv4 and IPv6 loopback blocks.
    #[must_use]
    pub fn loopback() -> Vec<Self> {
        vec![
            Self(IpNet::new_assert(Ipv4Addr::new(127, 0, 0, 0).into(), 8)),
            Self(IpAddr::V6(Ipv6Addr::LOCALHOST).into()),
        ]
    }

    /// The blocks of all IPv4 and all IPv6 addresses.
    pub const fn everywhere() -> [Self; 2] {
        [
            Self(IpNet::new_assert(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0)),
            Self(IpNet::new_assert(IpAddr::V6(Ipv6Addr::UNSPECIFIED), 0)),
        ]
    }

    /// Returns true if the block contains the address. IPv4-mapped IPv6 addresses are treated as IPv4.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }

    pub fn has_every_address(&self) -> bool {
        self.0.prefix_len() == 0
    }

    /// Returns true if the block can belong to one organisation: at most an IPv4 /8, an IPv6 /32, or private.
    pub fn is_narrow(&self) -> bool {
        match self.0 {
            IpNet::V4(block) => block.prefix_len() >= 8,
            IpNet::V6(block) => block.prefix_len() >= 32 || block.network().is_unique_local(),
        }
    }
}

/// The string is not a CIDR block.
#[derive(Debug, thiserror::Error)]
#[error("expected a CIDR block such as \"192.0.2.0/24\"")]
pub struct NotANetwork;

impl FromStr for Network {
    type Err = NotANetwork;

    fn from_str(text: &str) -> Result<Self, NotANetwork> {
        // Not `IpNet::from_str`, which accepts leading zeros in an IPv4 address.
        let block = match text.split_once('/') {
            None => text.parse::<IpAddr>().ok().map(IpNet::from),
            Some((address, prefix)) => {
                let parts = address.parse().ok().zip(prefix.parse().ok());
                parts.and_then(|(address, prefix)| IpNet::new(address, prefix).ok())
            }
        };
        block.map(|block| Self(unmapped(block).unwrap_or(block))).ok_or(NotANetwork)
    }
}

/// The IPv4 form of a block that lies within `::ffff:0:0/96`.
fn unmapped(block: IpNet) -> Option<IpNet> {
    let IpNet::V6(block) = block else { return None };
    IpNet::new(block.addr().to_ipv4_mapped()?.into(), block.prefix_len().checked_sub(96)?).ok()
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Setting for Network {
    fn read(value: &Value) -> Result<Self, String> {
        let network = value.as_str().and_then(|text| text.parse().ok());
        network.ok_or_else(|| expected("a CIDR block such as \"192.0.2.0/24\"", value))
    }

    fn print(&self) -> String {
        format!("\"{self}\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(network: &str, address: &str) -> bool {
        network.parse::<Network>().unwrap().contains(address.parse().unwrap())
    }

    #[test]
    fn contains_matches_by_prefix() {
        assert!(contains("192.0.2.0/24", "192.0.2.255"));
        assert!(!contains("192.0.2.0/24", "192.0.3.0"));
        assert!(contains("0.0.0.0/0", "203.0.113.9"));
        assert!(!contains("0.0.0.0/0", "2001:db8::1"));
        assert!(contains("::/0", "2001:db8::1"));
        assert!(contains("2001:db8::/32", "2001:db8:ffff::1"));
        assert!(contains("127.0.0.1", "127.0.0.1"));
        assert!(!contains("127.0.0.1", "127.0.0.2"));
        assert!(contains("127.0.0.0/8", "::ffff:127.0.0.1"));
    }

    #[test]
    fn mapped_blocks_match_ipv4_clients() {
        assert!(contains("::ffff:127.0.0.0/104", "127.1.2.3"));
        assert!(contains("::ffff:127.0.0.0/104", "::ffff:127.0.0.1"));
        assert!(!contains("::ffff:127.0.0.0/104", "128.0.0.1"));
        assert!(contains("::ffff:192.0.2.1", "192.0.2.1"));
        assert!(!contains("::ffff:192.0.2.1", "192.0.2.2"));
        assert!(!contains("::ffff:192.0.2.1/64", "192.0.2.1"));
        assert!(!contains("::/0", "192.0.2.1"));
    }

    #[test]
    fn rejects_invalid_blocks() {
        for text in [
            "",
            "192.0.2.0/33",
            "::/129",
            "192.0.2/24",
            "192.0.2.0/",
            "192.0.2.0/-1",
            "192.0.02.0/24",
            "host/8",
        ] {
            assert!(text.parse::<Network>().is_err(), "{text}");
        }
    }
}
