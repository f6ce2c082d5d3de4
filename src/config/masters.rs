//! The keys of `[worker.xfr]` that decide which masters are reached, and how.

use std::net::IpAddr;
use std::path::PathBuf;

use super::parse::network::Network;
use super::parse::reader::Section;

/// The port of DNS over TLS (RFC 7858).
const TLS_PORT: u16 = 853;

/// The further keys of `[worker.xfr]`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MastersConfig {
    /// The addresses that masters may have; `None` allows all.
    pub allow_masters: Option<Vec<Network>>,
    /// Masters on these ports are reached over TLS only.
    pub tls_ports: Vec<u16>,
    /// PEM authorities for the masters' certificates, instead of the system's.
    pub tls_ca_file: Option<PathBuf>,
}

impl Default for MastersConfig {
    fn default() -> Self {
        Self { allow_masters: None, tls_ports: vec![TLS_PORT], tls_ca_file: None }
    }
}

impl MastersConfig {
    /// True if a master may have this address.
    #[must_use]
    pub fn allows(&self, address: IpAddr) -> bool {
        self.allow_masters.as_ref().is_none_or(|blocks| blocks.iter().any(|block| block.contains(address)))
    }

    pub(super) fn read(s: &mut Section<'_>) -> Self {
        Self {
            allow_masters: s.optional(
                "allow_masters",
                &"192.0.2.0/24".parse().into_iter().collect(),
                "CIDR blocks in which the masters of secondary zones must lie. Central refuses other masters, \
                 and workers do not connect to them, so set it for both. Unset allows all, an empty list none.",
            ),
            tls_ports: s.get(
                "tls_ports",
                Self::default().tls_ports,
                "Masters on these ports are reached over TLS only (RFC 9103).",
            ),
            tls_ca_file: s.optional(
                "tls_ca_file",
                &PathBuf::from("/etc/ordain/masters-ca.pem"),
                "PEM authorities for the certificates of those masters, instead of the system's.",
            ),
        }
    }
}
