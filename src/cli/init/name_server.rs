//! A name server's name and addresses, from a flag or from the terminal, and which addresses this host has.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use anyhow::{Context as _, ensure};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::hostname::parse_international;
use ordain_domain::dns::name::Name;
use serde::{Deserialize, Serialize};

use super::prompt;

/// Keeps the name and the addresses within the 255 characters of a pool's attribute, for most names.
const MAX_ADDRESSES: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(in crate::cli) struct NameServer {
    pub(super) name: Name,
    /// Never empty.
    pub(super) addresses: Vec<IpAddr>,
}

impl NameServer {
    /// The name without its final dot.
    pub(super) fn host(&self) -> &str {
        host_of(&self.name)
    }

    pub(super) fn joined_addresses(&self, separator: &str) -> String {
        Vec::from_iter(self.addresses.iter().map(IpAddr::to_string)).join(separator)
    }

    /// Its first address in the family of `other`.
    pub(super) fn address_like(&self, other: IpAddr) -> anyhow::Result<IpAddr> {
        let found = self.addresses.iter().copied().find(|ip| ip.is_ipv4() == other.is_ipv4());
        found.with_context(|| format!("{} has no address of the same IP version as {other}", self.host()))
    }
}

impl FromStr for NameServer {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, list) =
            text.split_once('=').ok_or("expected NAME=ADDRESS, such as ns1.example.org=192.0.2.53")?;
        Ok(Self { name: host_name(name)?, addresses: addresses(list)? })
    }
}

impl TryFrom<String> for NameServer {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

/// The form that `--ns` takes.
impl From<NameServer> for String {
    fn from(server: NameServer) -> Self {
        format!("{}={}", server.host(), server.joined_addresses(","))
    }
}

/// A name without its final dot.
pub(super) fn host_of(name: &Name) -> &str {
    name.as_str().trim_end_matches('.')
}

pub(super) fn host_name(text: &str) -> Result<Name, String> {
    let relative = text.strip_suffix('.').unwrap_or(text).to_lowercase();
    let name = parse_international(&format!("{relative}."), "name").ok();
    name.filter(|name| name.label_count() > 1 && relative.parse::<IpAddr>().is_err())
        .ok_or_else(|| format!("{text:?} is not a full host name, such as ns1.example.org"))
}

fn addresses(list: &str) -> Result<Vec<IpAddr>, String> {
    let words = list.split([',', ' ']).filter(|word| !word.is_empty());
    let found: Vec<IpAddr> = words.map(address).collect::<Result<_, _>>()?;
    if (1..=MAX_ADDRESSES).contains(&found.len()) {
        Ok(found)
    } else {
        Err(format!("a name server needs 1 to {MAX_ADDRESSES} addresses"))
    }
}

pub(super) fn address(text: &str) -> Result<IpAddr, String> {
    let ip = text.parse::<IpAddr>().map_err(|_| format!("{text:?} is not an IP address"))?.to_canonical();
    let is_special = match ip {
        IpAddr::V4(ip) => ip.is_broadcast() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    if is_special || ip.is_unspecified() || ip.is_multicast() {
        return Err(format!("{ip} is not an address at which other hosts can reach a server"));
    }
    Ok(ip)
}

/// Parses an IP address with an optional port.
pub(super) fn dns_address(text: &str) -> Result<SocketAddr, String> {
    let at = HostPort::parse_master(text).map_err(|error| error.to_string())?;
    Ok(SocketAddr::new(address(&at.host)?, at.port))
}

pub(super) fn expect_distinct(servers: &[NameServer]) -> anyhow::Result<()> {
    let mut names = BTreeSet::new();
    for server in servers {
        ensure!(names.insert(server.name.key()), "the name server {} is given twice", server.host());
    }
    Ok(())
}

/// Asks for this host and, with `several`, for further name servers. An invalid answer repeats its question.
pub(super) fn ask(several: bool) -> anyhow::Result<Vec<NameServer>> {
    let mut servers = Vec::new();
    let mut next = Some(until_valid("Name of this name server, such as ns1.example.org: ", host_name)?);
    while let Some(name) = next.take() {
        let question = format!("Public IP addresses of {}: ", name.as_str().trim_end_matches('.'));
        servers.push(NameServer { name, addresses: until_valid(&question, addresses)? });
        if several {
            let optional = |text: &str| (!text.is_empty()).then(|| host_name(text)).transpose();
            next = until_valid("Name of a further name server, or Enter for none: ", optional)?;
        }
    }
    Ok(servers)
}

fn until_valid<T>(question: &str, parse: impl Fn(&str) -> Result<T, String>) -> anyhow::Result<T> {
    loop {
        match parse(&prompt(question)?) {
            Ok(answer) => return Ok(answer),
            Err(problem) => crate::cli::warn(problem),
        }
    }
}

/// The addresses of this host's interfaces.
pub(super) struct LocalAddresses(Vec<IpAddr>);

impl LocalAddresses {
    pub(super) fn read() -> anyhow::Result<Self> {
        let interfaces = nix::ifaddrs::getifaddrs().context("failed to list this host's addresses")?;
        let addresses = interfaces.filter_map(|interface| {
            let address = interface.address?;
            let v4 = address.as_sockaddr_in().map(|at| IpAddr::V4(at.ip()));
            v4.or_else(|| address.as_sockaddr_in6().map(|at| IpAddr::V6(at.ip())))
        });
        Ok(Self(addresses.collect()))
    }

    pub(super) fn has(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || self.0.contains(&ip)
    }

    /// Where to listen for these public addresses. One that this host lacks is translated on the way, so its family
    /// gets the wildcard. That is not the default, because a local resolver often has port 53 on loopback.
    pub(super) fn listeners(&self, public: &[IpAddr], port: u16) -> Vec<SocketAddr> {
        let listener = |ip: &IpAddr| {
            let mut family = public.iter().filter(|other| other.is_ipv4() == ip.is_ipv4());
            let host = match ip {
                _ if family.all(|other| self.has(*other)) => *ip,
                IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
            };
            SocketAddr::new(host, port)
        };
        BTreeSet::from_iter(public.iter().map(listener)).into_iter().collect()
    }
}

/// Where this host reaches its own listener.
pub(in crate::cli) fn from_here(listener: SocketAddr) -> SocketAddr {
    let host = match listener.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(host, listener.port())
}
