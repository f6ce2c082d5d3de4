//! The changes that make a configuration that of a cluster's host.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use data_encoding::HEXLOWER;
use ipnet::IpNet;
use ordain::internal::deployment::host_setup;
use ordain_config::BrokerUrl;

use super::dns_port;
use super::hosts::{Host, Hosts};
use crate::cli::config_file::ConfigFile;
use crate::cli::init::name_server::LocalAddresses;
use crate::cli::init::{Init, absolute};
use crate::cli::{archive, read, unit_files, warn};

const DATABASE_URL: &str = "database.url";
/// The lists of listen addresses, other than those of plain DNS and Raft.
const LISTENERS: [&str; 5] =
    ["api.listen", "health.listen", "mdns.tls.listen_tls", "mdns.tls.listen_https", "mdns.tls.listen_quic"];
/// The certificates and keys of one host. A join file leaves them out.
const OWN_FILES: [&str; 8] = [
    "api.tls_cert_file",
    "api.tls_key_file",
    "mdns.tls.cert_file",
    "mdns.tls.key_file",
    "coordinator.raft.cert_file",
    "coordinator.raft.key_file",
    "transport.amqp.cert_file",
    "transport.amqp.key_file",
];

impl ConfigFile {
    /// Reads a configuration, with the keys that the service gets from the file `environment` beside it.
    pub(super) fn read_with_environment(file: &Path) -> anyhow::Result<Self> {
        Self::parse(&read(file)?)?.with_environment_beside(file)
    }

    pub(super) fn with_environment_beside(mut self, file: &Path) -> anyhow::Result<Self> {
        let variables = unit_files::variables_beside(file)
            .with_context(|| format!("cannot read the file `environment` beside {}", file.display()))?;
        for (name, value) in variables {
            let key = name.trim_start_matches("ORDAIN__").to_lowercase().replace("__", ".");
            self.set(&key, value.as_str())?;
        }
        Ok(self)
    }

    /// The configured certificates and keys that belong to one host, each with its configuration key.
    pub(super) fn own_files(&self) -> impl Iterator<Item = (&str, &str)> {
        OWN_FILES.into_iter().filter_map(|key| Some((key, self.string(key)?)))
    }

    pub(super) fn database_ca_file(&self) -> Option<PathBuf> {
        host_setup::database_ca_file(self.string(DATABASE_URL)?)
    }

    /// Leaves a URL that names the file already as the operator wrote it.
    fn set_database_ca_file(&mut self, file: &Path) -> anyhow::Result<()> {
        if self.database_ca_file().as_deref() == Some(file) {
            return Ok(());
        }
        let url = self.string(DATABASE_URL).context("the configuration has no [database] url")?;
        let url = host_setup::with_database_ca_file(url, file);
        self.set(DATABASE_URL, url)
    }

    /// The service has another working directory, and a join file takes only absolute paths without `..`.
    fn make_ca_file_absolute(&mut self) -> anyhow::Result<()> {
        let Some(given) = self.database_ca_file() else { return Ok(()) };
        let mut file = absolute(&given)?;
        if !archive::is_plain(&file) {
            file = file
                .canonicalize()
                .with_context(|| format!("cannot find sslrootcert {}", given.display()))?;
        }
        self.set_database_ca_file(&file)
    }

    /// Returns a copy whose files are elsewhere. `moved` replaces the paths in a text.
    pub(super) fn with_paths(&self, moved: impl Fn(&str) -> String) -> anyhow::Result<Self> {
        let mut copy = Self::parse(&moved(&self.text()))?;
        // The URL may have its path in percent-encoding, which a replacement in the text misses.
        if let Some(file) = self.database_ca_file() {
            copy.set_database_ca_file(Path::new(&moved(&file.to_string_lossy())))?;
        }
        Ok(copy)
    }

    /// For a cluster whose database alone keeps the pools.
    pub(super) fn remove_pool_file(&mut self) {
        self.remove_key("pools", "file");
    }

    /// Turns the configuration of a single server into the one that all hosts of a new cluster share.
    pub(super) fn share(&mut self, database: &str, brokers: &[String], hosts: &Hosts) -> anyhow::Result<()> {
        let secret = || HEXLOWER.encode(&rand::random::<[u8; 16]>());
        self.set(DATABASE_URL, database)?;
        self.make_ca_file_absolute()?;
        if self.strings("mdns.cookie_secrets").is_empty() {
            self.set_list("mdns.cookie_secrets", [secret()])?;
        }
        self.set("coordinator.kind", "raft")?;
        self.set("coordinator.raft.secret", secret())?;
        self.set("worker.threshold_percentage", 50)?;
        self.set("worker.threshold_wait", "3s")?;
        self.comment(
            "worker.threshold_percentage",
            "A change is ACTIVE once all name servers have it or, after the wait, at least half of them.",
        )?;
        self.set("transport.kind", if brokers.is_empty() { "in-process" } else { "amqp" })?;
        if !brokers.is_empty() {
            let mut nodes = 0;
            for url in brokers {
                nodes +=
                    BrokerUrl::parse_list(url).map_err(|why| anyhow!("invalid broker URL: {why}"))?.len();
            }
            self.set_list("transport.amqp.urls", brokers)?;
            self.set("transport.amqp.quorum_queues", nodes > 1)?;
        }
        self.change_hosts(&Hosts::default(), hosts)
    }

    /// Lists the `new` hosts in place of the `old` ones. Addresses that an operator has added stay.
    pub(super) fn change_hosts(&mut self, old: &Hosts, new: &Hosts) -> anyhow::Result<()> {
        self.set_list("coordinator.raft.peers", new.all.iter().map(|host| host.raft))?;
        let network = |ip: &IpAddr| IpNet::from(*ip).to_string();
        let retired = Vec::from_iter(old.addresses().difference(&new.addresses()).map(network));
        let added = Vec::from_iter(new.addresses().difference(&old.addresses()).map(network));
        self.change_list("mdns.rate_limit.exempt", &retired, &added)?;
        // A container's engine may forward anyone's requests from its host's address.
        let may_transfer = if crate::cli::default_files::is_image() { &[] } else { added.as_slice() };
        self.change_list("mdns.allow_transfer", &retired, may_transfer)?;
        Ok(())
    }

    /// Drops what belongs to the host that wrote the configuration, in favour of the host `own`.
    pub(super) fn move_to(&mut self, own: &Host, hosts: &Hosts, init: &Init) -> anyhow::Result<()> {
        let local = LocalAddresses::read()?;
        for key in LISTENERS {
            let mut moved = Vec::new();
            for text in self.strings(key) {
                let at = ordain_config::listen_address(&text).map_err(|why| anyhow!("{key}: {why}"))?;
                let is_public = hosts.all.iter().any(|host| host.server.addresses.contains(&at.ip()));
                if at.ip().is_loopback() || at.ip().is_unspecified() {
                    moved.push(at);
                } else if is_public {
                    moved.extend(local.listeners(&[own.server.address_like(at.ip())?], at.port()));
                } else {
                    moved.extend(local.listeners(&[own.raft.ip()], at.port()));
                }
            }
            if !moved.is_empty() {
                self.set_list(key, moved)?;
            }
        }
        let addresses = Vec::from_iter(own.addresses());
        self.set_list("mdns.listen", local.listeners(&addresses, dns_port(&self.settings()?)?))?;
        for key in ["coordinator.raft.name", "mdns.nsid"] {
            if self.has(key) {
                self.set(key, own.name())?;
            }
        }
        self.set("coordinator.state_path", init.data_dir.join("coordinator").display().to_string())
    }

    /// Sets this host's name and addresses, and applies the command's options.
    pub(super) fn identify_as(&mut self, own: &Host, init: &Init) -> anyhow::Result<()> {
        let local = LocalAddresses::read()?;
        for public in own.server.addresses.iter().filter(|ip| !local.has(**ip)) {
            warn(format_args!("this host lacks {public}, so NAT must lead that address here"));
        }
        let polled = SocketAddr::new(own.raft.ip(), dns_port(&self.settings()?)?);
        let mut dns = if init.dns.is_empty() { self.settings()?.mdns.listen } else { init.dns.clone() };
        let port = polled.port();
        ensure!(
            dns.first().is_some_and(|at| at.port() == port),
            "--dns must have the cluster's port, {port}"
        );
        let is_wildcard = |at: &SocketAddr| at.ip().is_unspecified() && at.is_ipv4() == polled.is_ipv4();
        if local.has(polled.ip()) && !dns.contains(&polled) && !dns.iter().any(is_wildcard) {
            dns.push(polled);
        }
        self.set_list("mdns.listen", dns)?;
        for listener in local.listeners(&[own.raft.ip()], own.raft.port()) {
            self.set("coordinator.raft.listen", listener.to_string())?;
        }
        self.set("coordinator.raft.advertise", own.raft.to_string())?;
        self.set("node.host", own.name())?;
        for (key, address) in [("api.listen", init.api), ("health.listen", init.health)] {
            if let Some(address) = address {
                self.set_list(key, [address])?;
            }
        }
        for (key, file) in [("api.tls_cert_file", &init.tls_cert), ("api.tls_key_file", &init.tls_key)] {
            if let Some(file) = file {
                self.set(key, absolute(file)?.display().to_string())?;
            }
        }
        if !init.resolvers.is_empty() {
            self.set_list("delegation.resolvers", &init.resolvers)?;
        }
        Ok(())
    }
}
