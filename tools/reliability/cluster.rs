//! The cluster under test: `scripts/cluster` in its own folder, with a proxy between each service and the broker.
//!
//! Invariants: [`Cluster::down`] stops exactly what was started. The script bounds every command.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::Context as _;

use crate::wire::Wire;

pub(crate) const SERVICES: [&str; 13] = [
    "api1",
    "api2",
    "central1",
    "central2",
    "worker1",
    "worker2",
    "mdns1",
    "mdns2",
    "producer1",
    "producer2",
    "producer3",
    "sink1",
    "sink2",
];
/// The nodes of a three-node broker. A single broker is the first.
pub(crate) const NODES: [&str; 3] = ["rabbitmq", "rabbitmq2", "rabbitmq3"];

/// The binary under test.
pub(crate) fn program() -> anyhow::Result<PathBuf> {
    let path = std::env::var_os("ORDAIN_BIN").context("set ORDAIN_BIN, or run scripts/reliability")?;
    // As in `scripts/cluster`, a relative path starts at the project's root.
    Ok(Path::new(env!("CARGO_MANIFEST_DIR")).join(path))
}

#[derive(Debug)]
pub(crate) struct Cluster {
    folder: PathBuf,
    ports: BTreeMap<String, u16>,
    wires: BTreeMap<&'static str, Wire>,
    three_brokers: bool,
}

impl Cluster {
    /// Starts a cluster in `folder`. Without `wired`, services connect to the broker directly, as they must
    /// with `three_brokers`.
    pub(crate) async fn up(folder: &Path, wired: bool, three_brokers: bool) -> anyhow::Result<Self> {
        let mut wires = BTreeMap::new();
        for service in SERVICES.into_iter().filter(|_| wired) {
            wires.insert(service, Wire::new().await?);
        }
        let mut cluster = Self { folder: folder.to_owned(), ports: BTreeMap::new(), wires, three_brokers };
        std::fs::create_dir_all(folder)?;
        // The proxies need the broker's port, so allocate the ports first.
        if three_brokers {
            std::fs::write(folder.join("three-brokers"), "")?;
        }
        cluster.script(&["ports"]).await?;
        let text = std::fs::read_to_string(folder.join("ports"))?;
        for line in text.lines() {
            let (role, port) = line.split_once('=').context("a line without a port")?;
            cluster.ports.insert(role.to_owned(), port.parse()?);
        }
        let broker = cluster.address("rabbitmq")?;
        for wire in cluster.wires.values() {
            wire.lead_to(broker);
        }
        cluster.script(&["up"]).await?;
        Ok(cluster)
    }

    /// Stops the cluster and removes its folder, unless `keep` is set.
    pub(crate) async fn down(folder: &Path, keep: bool) -> anyhow::Result<()> {
        let arguments: &[&str] = if keep { &["down"] } else { &["down", "--purge"] };
        run(folder, arguments, "").await
    }

    /// The listen address of a component.
    pub(crate) fn address(&self, role: &str) -> anyhow::Result<SocketAddr> {
        let port = *self.ports.get(role).with_context(|| format!("no port for {role}"))?;
        Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
    }

    /// The addresses of the broker's nodes.
    pub(crate) fn brokers(&self) -> anyhow::Result<Vec<SocketAddr>> {
        NODES.iter().take(if self.three_brokers { 3 } else { 1 }).map(|node| self.address(node)).collect()
    }

    /// The proxy between a service and the broker.
    pub(crate) fn wire(&self, service: &str) -> anyhow::Result<&Wire> {
        self.wires.get(service).with_context(|| format!("no wire of {service}"))
    }

    /// The pid that a component's supervisor last recorded.
    pub(crate) fn pid(&self, name: &str) -> Option<u32> {
        let text = std::fs::read_to_string(self.folder.join(format!("{name}.pid"))).ok()?;
        text.trim().parse().ok()
    }

    /// A memory field of a component's `/proc/PID/status`, such as `VmRSS:`, in MiB.
    pub(crate) fn memory(&self, name: &str, field: &str) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid(name)?)).ok()?;
        let line = status.lines().find_map(|line| line.strip_prefix(field))?;
        let kibibytes: u64 = line.split_whitespace().next()?.parse().ok()?;
        Some(kibibytes / 1024)
    }

    pub(crate) async fn signal(&self, name: &str, signal: &str) -> anyhow::Result<()> {
        let pid = self.pid(name).with_context(|| format!("{name} does not run"))?;
        let (signal, pid) = (format!("-{signal}"), pid.to_string());
        let status =
            tokio::task::spawn_blocking(move || Command::new("kill").args([signal, pid]).status()).await??;
        anyhow::ensure!(status.success(), "{name} cannot be signalled");
        Ok(())
    }

    /// Runs a command of the script.
    pub(crate) async fn script(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let wires: Vec<_> = self.wires.iter().map(|(name, wire)| format!("{name}={}", wire.port())).collect();
        run(&self.folder, arguments, &wires.join(" ")).await
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }
}

async fn run(folder: &Path, arguments: &[&str], wires: &str) -> anyhow::Result<()> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/cluster");
    let description = format!("scripts/cluster {}", arguments.join(" "));
    let mut command = Command::new(script);
    command.args(arguments).env("ORDAIN_CLUSTER_DIR", folder).env("ORDAIN_CLUSTER_WIRES", wires);
    command.stdin(Stdio::null()).stdout(Stdio::null());
    let status = tokio::task::spawn_blocking(move || command.status()).await??;
    anyhow::ensure!(status.success(), "{description} failed");
    Ok(())
}
