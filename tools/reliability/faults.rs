//! Injects and clears faults.
//!
//! Invariants: only a restore is done by hand; a killed process is restarted by its supervisor. A quiet period
//! follows each fault and is attributed to it.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::StdRng;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::{Cluster, NODES, SERVICES};
use crate::load::Load;
use crate::nova::Nova;
use crate::report::Injected;
use crate::{patroni, restore};

const PARTITION: Duration = Duration::from_secs(30);
const FREEZE: Duration = Duration::from_secs(60);
const BROKER_DOWNTIME: Duration = Duration::from_secs(8);
/// How long one node of a broker cluster stays down, and the time after which writes must succeed without it.
pub(crate) const NODE_DOWNTIME: Duration = Duration::from_secs(30);
pub(crate) const NODE_FAILOVER: Duration = Duration::from_secs(15);
/// With one mdns frozen, the limit for the 99th percentile from POST to ACTIVE.
pub(crate) const FROZEN_MDNS_LIMIT: Duration = Duration::from_secs(10);
const RESTART_LIMIT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// SIGKILL for an instance of a service.
    Kill(&'static str),
    /// SIGTERM for an instance, which drains.
    Drain(&'static str),
    /// SIGKILL for the broker, which returns with its data.
    Broker,
    /// SIGKILL for the broker, which returns empty.
    BrokerEmptied,
    /// SIGKILL or SIGTERM for one node of a three-node broker.
    Node { index: usize, graceful: bool },
    /// PostgreSQL crashes.
    Postgres,
    /// PostgreSQL is backed up, and restored a little later.
    Restore,
    /// An instance is partitioned from the broker.
    Partition(&'static str),
    /// SIGSTOP for an instance.
    Stop(&'static str),
    /// A fault of the database hosts under Patroni.
    Patroni { name: &'static str, title: &'static str },
}

const NAMES: [&str; 6] = ["api", "central", "worker", "mdns", "producer", "sink"];

impl Kind {
    /// From names such as `kill-api`, `broker`, `partition-worker`.
    pub(crate) fn parse(name: &str) -> anyhow::Result<Self> {
        if let Some((name, title)) = patroni::FAULTS.into_iter().find(|(known, _)| *known == name) {
            return Ok(Self::Patroni { name, title });
        }
        let service = |wanted: &str| {
            NAMES.into_iter().find(|name| *name == wanted).with_context(|| format!("no service {wanted}"))
        };
        Ok(match name.split_once('-') {
            None if name == "broker" => Self::Broker,
            None if name == "postgres" => Self::Postgres,
            None if name == "restore" => Self::Restore,
            Some(("broker", "emptied")) => Self::BrokerEmptied,
            Some((how @ ("kill" | "drain"), of @ ("node1" | "node2" | "node3"))) => Self::Node {
                index: of.trim_start_matches("node").parse::<usize>()? - 1,
                graceful: how == "drain",
            },
            Some(("drain", of)) => Self::Drain(service(of)?),
            Some(("kill", of)) => Self::Kill(service(of)?),
            Some(("partition", of)) => Self::Partition(service(of)?),
            Some(("stop", of)) => Self::Stop(service(of)?),
            _ => anyhow::bail!("no fault {name}"),
        })
    }

    /// Everything, in an order that spreads the long ones.
    pub(crate) fn all() -> Vec<Self> {
        // First, because the full transfers after a restore would hide what earlier faults left wrong on the servers.
        let mut all = vec![Self::Restore];
        all.extend(NAMES.into_iter().map(Self::Kill));
        all.extend([Self::Broker, Self::Postgres, Self::BrokerEmptied]);
        for name in NAMES {
            all.extend([Self::Partition(name), Self::Kill(name), Self::Drain(name), Self::Stop(name)]);
        }
        all.extend([Self::Broker, Self::Postgres, Self::BrokerEmptied]);
        all.extend(NAMES.into_iter().map(Self::Kill));
        all.extend([Self::Broker, Self::Postgres, Self::BrokerEmptied]);
        all
    }

    /// Each node of a three-node broker killed in turn, and then stopped in turn.
    pub(crate) fn all_nodes() -> Vec<Self> {
        [false, true]
            .into_iter()
            .flat_map(|graceful| (0..3).map(move |index| Self::Node { index, graceful }))
            .collect()
    }

    /// Each fault of the database hosts, three times.
    pub(crate) fn all_patroni() -> Vec<Self> {
        // Each fault is repeated at once. Patroni before 3.1.1 demotes the primary after a loss of etcd if the leader
        // has changed since an earlier one; see docs/reference/cluster.md.
        patroni::FAULTS.into_iter().flat_map(|(name, title)| [Self::Patroni { name, title }; 3]).collect()
    }

    /// The fault's row title in the report.
    fn title(self) -> String {
        match self {
            Self::Kill(name) => format!("`kill -9` of {}", one(name)),
            Self::Drain(name) => format!("{} ended with SIGTERM", one(name)),
            Self::Broker => String::from("RabbitMQ killed, restarted after 8 s with its data"),
            Self::BrokerEmptied => String::from("RabbitMQ killed, restarted after 8 s without its data"),
            Self::Node { graceful: false, .. } => {
                String::from("one of three RabbitMQ nodes killed, down for 30 s")
            }
            Self::Node { graceful: true, .. } => {
                String::from("one of three RabbitMQ nodes stopped, down for 30 s")
            }
            Self::Postgres => String::from("PostgreSQL restarted as after a crash"),
            Self::Restore => String::from("PostgreSQL dumped, and restored from the dump 5 s later"),
            Self::Partition(name) => format!("30 s partition between RabbitMQ and {}", one(name)),
            Self::Stop(name) => format!("{} stopped with SIGSTOP for 60 s", one(name)),
            Self::Patroni { title, .. } => String::from(title),
        }
    }

    /// The quiet period after the fault.
    const fn aftermath(self) -> Duration {
        Duration::from_secs(match self {
            Self::Patroni { .. } => 5,
            Self::Restore => 10,
            Self::Kill(_) | Self::Drain(_) | Self::Node { .. } => 15,
            Self::Postgres => 20,
            Self::Broker | Self::BrokerEmptied | Self::Partition(_) | Self::Stop(_) => 25,
        })
    }

    /// Injects the fault, clears it and waits.
    pub(crate) async fn inject(
        self,
        cluster: &Cluster,
        load: &Load,
        nova: &Nova,
        random: &mut StdRng,
    ) -> anyhow::Result<Injected> {
        let mut pick = |name: &str| {
            let some: Vec<_> = SERVICES.into_iter().filter(|service| service.starts_with(name)).collect();
            some[random.random_range(0..some.len())]
        };
        let victim = match self {
            Self::Kill(name) | Self::Drain(name) | Self::Partition(name) | Self::Stop(name) => pick(name),
            Self::Broker | Self::BrokerEmptied => "rabbitmq",
            Self::Node { index, .. } => NODES[index],
            Self::Postgres | Self::Restore | Self::Patroni { .. } => "postgres",
        };
        let loses_data = matches!(self, Self::BrokerEmptied | Self::Restore);
        let applied = if loses_data { nova.catch_up().await } else { 0 };
        let at = load.now();
        match self {
            Self::Kill(_) => restart(cluster, victim, "KILL").await?,
            Self::Drain(_) => restart(cluster, victim, "TERM").await?,
            // Immediate shutdown, which needs crash recovery.
            Self::Postgres => restart(cluster, victim, "QUIT").await?,
            Self::Restore => restore::back_up_and_restore(cluster, load, nova, applied).await?,
            Self::Broker | Self::BrokerEmptied => {
                cluster.script(&["kill", victim]).await?;
                if self == Self::BrokerEmptied {
                    nova.doubt_since(applied);
                }
                sleep(BROKER_DOWNTIME).await;
                if self == Self::BrokerEmptied {
                    std::fs::remove_dir_all(cluster.folder().join("rabbitmq/data"))?;
                }
                cluster.script(&["start", victim]).await?;
                await_greeting(cluster.address(victim)?).await?;
            }
            Self::Node { graceful, .. } => {
                let end = [if graceful { "stop" } else { "kill" }, victim];
                tokio::join!(cluster.script(&end), sleep(NODE_DOWNTIME)).0?;
                cluster.script(&["start", victim]).await?;
                await_greeting(cluster.address(victim)?).await?;
            }
            Self::Partition(_) => {
                cluster.wire(victim)?.set_open(false);
                sleep(PARTITION).await;
                cluster.wire(victim)?.set_open(true);
            }
            Self::Stop(_) => {
                cluster.signal(victim, "STOP").await?;
                sleep(FREEZE).await;
                cluster.signal(victim, "CONT").await?;
            }
            // Returns at the promotion, or when a standby is synchronous again.
            Self::Patroni { name, .. } => cluster.script(&["fault", name]).await?,
        }
        let undone = load.now();
        if matches!(self, Self::Patroni { .. }) {
            cluster.script(&["recover"]).await?;
        }
        sleep(self.aftermath()).await;
        Ok(Injected { title: self.title(), victim, at, undone, until: load.now() })
    }
}

fn one(name: &str) -> String {
    if name == "api" { String::from("an api") } else { format!("one {name}") }
}

/// Waits until the broker responds to the AMQP protocol header.
async fn await_greeting(broker: SocketAddr) -> anyhow::Result<()> {
    let since = Instant::now();
    let greeted = || async {
        let mut stream = TcpStream::connect(broker).await?;
        stream.write_all(b"AMQP\0\0\x09\x01").await?;
        stream.read_u8().await
    };
    while !matches!(timeout(Duration::from_secs(5), greeted()).await, Ok(Ok(_))) {
        anyhow::ensure!(since.elapsed() < RESTART_LIMIT, "the broker does not start");
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Signals a process and waits until its supervisor has restarted it.
async fn restart(cluster: &Cluster, name: &str, signal: &str) -> anyhow::Result<()> {
    let before = cluster.pid(name);
    cluster.signal(name, signal).await?;
    let since = Instant::now();
    while cluster.pid(name).is_none_or(|pid| Some(pid) == before) {
        anyhow::ensure!(since.elapsed() < RESTART_LIMIT, "{name} was not restarted");
        sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}
