//! The hosts of a cluster, and the file `hosts.toml` that lists them. Only commands read that file.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use anyhow::{Context as _, anyhow, bail, ensure};
use ordain_domain::dns::name::Name;
use serde::{Deserialize, Serialize};

use crate::cli::init::name_server::{self, NameServer};
use crate::cli::{default_files, read_text};

const RAFT_PORT: u16 = 9005;
/// Raft takes no more voters.
const MAX_HOSTS: usize = 5;
const TO_CHANGE: &str =
    "to give a listed host a new address, run `ordain pool change-address OLD NEW` on every host that runs";

/// The value of `--peer`.
#[derive(Debug, Clone)]
pub(in crate::cli) struct PrivateAddress {
    name: Name,
    raft: SocketAddr,
}

impl FromStr for PrivateAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, address) =
            text.split_once('=').ok_or("expected NAME=ADDRESS, such as ns1.example.org=10.0.0.1")?;
        let raft = match address.parse::<SocketAddr>() {
            Ok(_) => name_server::dns_address(address)?,
            Err(_) => SocketAddr::new(name_server::address(address)?, RAFT_PORT),
        };
        Ok(Self { name: name_server::host_name(name)?, raft })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Host {
    #[serde(rename = "ns")]
    pub(super) server: NameServer,
    /// Where the other hosts reach this host's Raft node. They query its name server at the same IP address.
    pub(super) raft: SocketAddr,
}

impl Host {
    pub(super) fn name(&self) -> &str {
        self.server.host()
    }

    /// Its private address, or else its first public one in the family of `other`.
    pub(super) fn address_like(&self, other: IpAddr, is_private: bool) -> Option<IpAddr> {
        if is_private { Some(self.raft.ip()) } else { self.server.address_like(other).ok() }
    }

    /// The public addresses, and the private one.
    pub(super) fn addresses(&self) -> BTreeSet<IpAddr> {
        self.server.addresses.iter().copied().chain([self.raft.ip()]).collect()
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::cli::init) struct Hosts {
    #[serde(rename = "hosts")]
    pub(super) all: Vec<Host>,
}

impl Hosts {
    pub(super) fn new(servers: &[NameServer], private: &[PrivateAddress]) -> anyhow::Result<Self> {
        name_server::expect_distinct(servers)?;
        for PrivateAddress { name, .. } in private {
            let is_listed = servers.iter().any(|server| server.name == *name);
            ensure!(is_listed, "--peer names {name}, which is not among the given name servers; {TO_CHANGE}");
        }
        let mut hosts = Self::default();
        for server in servers {
            let public = server.addresses.first().context("a name server has no address")?;
            let raft = match private.iter().find(|one| one.name == server.name) {
                Some(private) => private.raft,
                None => SocketAddr::new(*public, RAFT_PORT),
            };
            hosts.add(Host { server: server.clone(), raft })?;
        }
        Ok(hosts)
    }

    pub(in crate::cli::init) fn file_beside(config: &Path) -> PathBuf {
        config.with_file_name(crate::cli::unit_files::HOSTS_FILE)
    }

    pub(super) fn read_beside(config: &Path) -> anyhow::Result<Self> {
        let file = Self::file_beside(config);
        ensure!(
            default_files::may_exist(&file),
            "{} does not exist, so this host was not set up by `ordain init --cluster` or `--join`",
            file.display()
        );
        toml::from_str(&read_text(&file)?).with_context(|| format!("{} is invalid", file.display()))
    }

    pub(super) fn to_text(&self) -> anyhow::Result<String> {
        let header =
            "# The hosts of the cluster. `ordain cluster add-host` and `remove-host` change this file.";
        Ok(format!("{header}\n\n{}", toml::to_string(self)?))
    }

    /// Adds a host, unless it is listed already.
    pub(super) fn add(&mut self, new: Host) -> anyhow::Result<()> {
        if self.all.contains(&new) {
            return Ok(());
        }
        for known in &self.all {
            let name = known.name();
            ensure!(
                name != new.name(),
                "{name} is listed with other addresses: {}, and --peer {}; {TO_CHANGE}",
                known.server.joined_addresses(","),
                known.raft
            );
            let ip = known.raft.ip();
            ensure!(ip != new.raft.ip(), "{name} and {} have the same address, {ip}", new.name());
        }
        ensure!(self.all.len() < MAX_HOSTS, "a cluster has at most {MAX_HOSTS} hosts");
        self.all.push(new);
        Ok(())
    }

    pub(super) fn addresses(&self) -> BTreeSet<IpAddr> {
        self.all.iter().flat_map(Host::addresses).collect()
    }

    /// Finds the host on which this command runs, and checks that it has its private address.
    pub(super) fn own(
        &self,
        named: Option<&Name>,
        is_local: impl Fn(IpAddr) -> bool,
    ) -> anyhow::Result<&Host> {
        let host = self.find(named, &is_local)?;
        let ip = host.raft.ip();
        ensure!(
            is_local(ip) || host.server.addresses.contains(&ip),
            "this host lacks {ip}, the private address of {}; {TO_CHANGE}",
            host.name()
        );
        Ok(host)
    }

    /// Finds a host by the value of `--as`, or else by its addresses.
    fn find(&self, named: Option<&Name>, is_local: impl Fn(IpAddr) -> bool) -> anyhow::Result<&Host> {
        let here = Vec::from_iter(self.all.iter().filter(|host| host.addresses().into_iter().any(&is_local)));
        let listed = Vec::from_iter(self.all.iter().map(|host| String::from(host.server.clone()))).join(" ");
        let Some(name) = named else {
            return match here.as_slice() {
                [only] => Ok(only),
                [] => Err(anyhow!(
                    "this host is not listed: it has no address of {listed}. Behind NAT, list private addresses with \
                     --peer, or use --as NAME if the hosts reach each other's public ones. A further host needs \
                     `ordain cluster join-file FILE --add NAME=ADDRESS`; {TO_CHANGE}"
                )),
                _ => {
                    Err(anyhow!("this host has the addresses of several of {listed}; name it with --as NAME"))
                }
            };
        };
        let host = self.all.iter().find(|host| host.server.name == *name);
        let host = host.with_context(|| format!("{name} is not listed; the hosts are {listed}"))?;
        if let Some(other) = here.first()
            && !here.contains(&host)
        {
            bail!("--as names {}, but this host has the address of {}", host.name(), other.name());
        }
        Ok(host)
    }
}
