//! The keys of `[worker.xfr]` that decide which masters are reached, and how.

use std::net::IpAddr;
use std::path::PathBuf;

use crate::config::parse::network::Network;
use crate::config::parse::section::section;

/// The port of DNS over TLS (RFC 7858).
const TLS_PORT: u16 = 853;

section! {
    /// The further keys of `[worker.xfr]`.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct MastersConfig {
        /// CIDR blocks in which the masters of secondary zones must lie. Central refuses other masters, and
        /// workers do not connect to them, so set it for both. Unset allows all but loopback, link-local and the
        /// deployment's own addresses, which need a block of at most a /8, or a /32 in IPv6.
        pub allow_masters: Option<Vec<Network>> = optional(Vec::from_iter("192.0.2.0/24".parse::<Network>()));
        /// Masters on these ports are reached over TLS only (RFC 9103).
        pub tls_ports: Vec<u16> = get(vec![TLS_PORT]);
        /// PEM authorities for the certificates of those masters, instead of the system's.
        pub tls_ca_file: Option<PathBuf> = optional("/etc/ordain/masters-ca.pem");
    }
    impl Default;
}

impl MastersConfig {
    /// True if `allow_masters` is unset, or has a block with this address.
    pub(crate) fn lists(&self, address: IpAddr) -> bool {
        self.allow_masters.as_ref().is_none_or(|blocks| blocks.iter().any(|block| block.contains(address)))
    }
}
