//! A split deployment of the previous release is replaced process by process while a client writes.
//!
//! There are two each of api, central, mdns and worker, and three producers with Raft. One of each kind is replaced
//! first, so that both builds call each other over RabbitMQ and share PostgreSQL and the Raft cluster.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::writer::{Acknowledged, WRITES_PER_ZONE, Writer};
use crate::compat::fixture::dig;
use crate::support::client::Client as _;
use crate::support::part::{Part, Surroundings, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::releases::previous_binary;
use crate::support::wait::eventually;

/// Service and instance number, in the order of replacement.
const PROCESSES: [(&str, usize); 11] = [
    ("central", 0),
    ("api", 0),
    ("worker", 0),
    ("mdns", 0),
    ("producer", 0),
    // Central stays mixed until late, so that new callers keep meeting an old one.
    ("producer", 1),
    ("api", 1),
    ("worker", 1),
    ("mdns", 1),
    ("central", 1),
    ("producer", 2),
];

struct Fleet {
    parts: Vec<Part>,
    apis: [SocketAddr; 2],
    name_servers: [SocketAddr; 2],
}

impl Fleet {
    async fn start(folder: &Path, binary: &str) -> Self {
        let (apis, name_servers) = ([free_port(), free_port()], [free_port(), free_port()]);
        let peers = [0; 3].map(|_| free_port().to_string());
        let [first, second] = name_servers.map(|at| format!("{{host: 127.0.0.1, port: {}}}", at.port()));
        let pools = format!(
            "- name: default\n  ns_records: [{{hostname: ns.example.net., priority: 1}}]\n  \
             nameservers: [{first}, {second}]\n  targets: [{{type: native}}]\n"
        );
        std::fs::write(folder.join("pools.yaml"), pools).unwrap();
        let (broker, database) = (Rabbit::shared().url(), Postgres::shared().database().await);
        let (folder_name, prefix) = (folder.display(), unique_prefix());
        let common = format!(
            "transport.kind = \"amqp\"\ntransport.amqp.urls = [\"{broker}\"]\n\
             transport.amqp.exchange_prefix = \"{prefix}\"\ndatabase.url = \"{database}\"\n\
             database.pool_size = 4\ncentral.quotas.zones = -1\nproducer.recovery.retry_first = \"1s\"\n"
        );
        let start = |(service, n): (&str, usize)| {
            let own = match service {
                "api" => format!("api.listen = [\"{}\"]\napi.drain_delay = \"0s\"", apis[n]),
                "mdns" => format!("mdns.listen = [\"{}\"]", name_servers[n]),
                "central" => format!("pools.file = \"{folder_name}/pools.yaml\""),
                "producer" => format!(
                    "coordinator.kind = \"raft\"\ncoordinator.state_path = \"{folder_name}/raft{n}\"\n\
                     coordinator.raft.listen = \"{}\"\ncoordinator.raft.peers = {peers:?}\n\
                     coordinator.raft.secret = \"the secret of this test\"",
                    peers[n]
                ),
                _ => String::new(),
            };
            let name = format!("{service}{n}");
            let settings = format!("node.host = \"{name}\"\n{common}{own}\n");
            let surroundings =
                Surroundings { program: Some(binary.to_owned()), ..Surroundings::of_unit(folder, &name) };
            let mut part = Part::start_in(folder, &name, service, &settings, surroundings);
            if name == "central0" {
                // It creates the pool; otherwise the first mdns would create one of its own.
                part.until_ready();
            }
            part
        };
        let mut parts: Vec<Part> = PROCESSES.into_iter().map(start).collect();
        parts.iter_mut().for_each(Part::until_ready);
        Self { parts, apis, name_servers }
    }

    fn replace(&mut self, index: usize) {
        let part = &mut self.parts[index];
        part.stop();
        part.set_program(program());
        part.start_again();
        part.until_ready();
    }

    /// Waits until three producers share all shards, and returns the cluster's id and incarnation.
    async fn until_cluster_is_whole(&self, binary: &str) -> (Value, Value) {
        let (config, mut status) = (self.parts.last().unwrap().config(), Value::Null);
        eventually(async || {
            let mut command = Command::new(binary);
            let output =
                command.args(["cluster", "status", "--json", "--config"]).arg(&config).output().unwrap();
            status = serde_json::from_slice::<Value>(&output.stdout).unwrap_or_default()["status"].take();
            let mut groups = status["groups"].as_array().into_iter().flatten();
            let producers = groups.find(|group| group["group"] == "producer");
            let members = producers.map_or(&[][..], |group| group["members"].as_array().unwrap());
            let shards: u64 = members.iter().map(|member| member["shards"].as_u64().unwrap()).sum();
            if (members.len(), shards) == (3, 4096) { Ok(()) } else { Err(format!("{output:?}")) }
        })
        .await;
        (status["cluster"].take(), status["incarnation"].take())
    }

    /// Waits until the fleet as it is now has published a new zone for which no request failed, through either API.
    async fn until_writes_are_published(&self, writer: &Writer) {
        let before = writer.acknowledged();
        eventually(async || {
            let mut new = writer.acknowledged();
            new.retain(|id, (_, names)| !before.contains_key(id) && names.len() == WRITES_PER_ZONE - 1);
            if new.is_empty() {
                Err("no zone was written without a failed request".to_owned())
            } else {
                Ok(())
            }
        })
        .await;
        let mut new = writer.acknowledged();
        new.retain(|id, _| !before.contains_key(id));
        self.until_served(&new).await;
    }

    async fn until_served(&self, acknowledged: &Acknowledged) {
        for (zone, names) in acknowledged.values() {
            for server in self.name_servers {
                eventually(async || {
                    let lines = dig(server, &[zone, "AXFR"]);
                    let served: BTreeSet<_> =
                        lines.iter().filter_map(|line| line.split(' ').next()).collect();
                    let missing = names.iter().chain([zone]).find(|name| !served.contains(name.as_str()));
                    missing.map_or(Ok(()), |name| Err(format!("{server} does not serve {name}")))
                })
                .await;
            }
        }
    }
}

#[tokio::test]
async fn rolling_upgrade_under_writes_loses_nothing() {
    let previous = previous_binary();
    let folder = tempfile::tempdir().unwrap();
    let mut fleet = Fleet::start(folder.path(), &previous).await;
    let cluster = fleet.until_cluster_is_whole(&previous).await;
    let writer = Writer::start(fleet.apis);
    fleet.until_writes_are_published(&writer).await;

    for (index, (service, n)) in PROCESSES.into_iter().enumerate() {
        println!("replacing {service}{n}");
        fleet.replace(index);
        if service == "producer" {
            assert_eq!(fleet.until_cluster_is_whole(&program()).await, cluster);
        }
        fleet.until_writes_are_published(&writer).await;
    }

    let acknowledged = writer.finish();
    // Centrals log each mismatch, and each finding that lasts for a heartbeat.
    for log in fleet.parts.iter().map(Part::log) {
        let alarms = [
            "deployment is misconfigured",
            "deployment has a problem",
            "pool left unchanged",
            "the running central",
        ];
        assert!(!alarms.iter().any(|alarm| log.contains(alarm)), "{log}");
    }
    assert_eq!(fleet.apis[0].get("/v2/status/findings")["findings"], json!([]));
    eventually(async || {
        let page = fleet.apis[0].get("/v2/zones?limit=max").body;
        let lagging = page["zones"].as_array().unwrap().iter().find(|zone| zone["status"] != "ACTIVE");
        lagging.map_or(Ok(()), |zone| Err(zone.to_string()))
    })
    .await;
    for (id, (_, names)) in &acknowledged {
        let page = fleet.apis[0].get(&format!("/v2/zones/{id}/recordsets?type=TXT&limit=max")).body;
        let stored = page["recordsets"].as_array().unwrap();
        for name in names {
            assert!(
                stored.iter().any(|set| set["name"] == **name && set["status"] == "ACTIVE"),
                "{name}: {page}"
            );
        }
    }
    fleet.until_served(&acknowledged).await;
}
