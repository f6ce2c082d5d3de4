//! A split deployment of the previous release is replaced process by process while clients write and query.
//!
//! There are two each of api, central, mdns and worker, and three producers with Raft. One of each kind is replaced
//! first, so that both builds call each other over RabbitMQ and share PostgreSQL and the Raft cluster.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::resolver::Resolver;
use super::sites::{Kind, Site};
use super::writer::{Acknowledged, WRITES_PER_ZONE, Writer};
use crate::compat::fixture::dig;
use crate::support::bind::Bind;
use crate::support::client::Client as _;
use crate::support::part::{Part, program};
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
    site: Site,
}

impl Fleet {
    fn start(site: Site, binary: &str) -> Self {
        let start = |(service, n): (&str, usize)| {
            let mut part = site.start(binary, service, n);
            if (service, n) == ("central", 0) {
                site.create_pool(binary, &mut part);
            }
            part
        };
        let mut parts: Vec<Part> = PROCESSES.into_iter().map(start).collect();
        parts.iter_mut().for_each(Part::until_ready);
        Self { parts, site }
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
        let (producer, mut status) = (self.parts.last().unwrap(), Value::Null);
        eventually(async || {
            let output =
                self.site.command(binary, &["cluster", "status", "--json"], producer).output().unwrap();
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
    /// Returns what is new.
    async fn until_writes_are_published(&self, writer: &Writer) -> Acknowledged {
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
        new
    }

    async fn until_served(&self, acknowledged: &Acknowledged) {
        for (zone, names) in acknowledged.values() {
            for server in self.site.name_servers() {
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
    upgrade(Kind::Native).await;
}

#[tokio::test]
async fn rolling_upgrade_from_designate_conf_loses_nothing() {
    upgrade(Kind::Designate(Bind::start())).await;
}

async fn upgrade(kind: Kind) {
    let previous = previous_binary();
    let folder = tempfile::tempdir().unwrap();
    let mut fleet = Fleet::start(Site::new(kind, folder.path()).await, &previous);
    let cluster = fleet.until_cluster_is_whole(&previous).await;
    let writer = Writer::start(fleet.site.apis);
    let published = fleet.until_writes_are_published(&writer).await;
    let name = published.values().find_map(|(_, names)| names.first()).unwrap();
    let resolver = Resolver::start(fleet.site.name_servers(), name);

    for (index, (service, n)) in PROCESSES.into_iter().enumerate() {
        println!("replacing {service}{n}");
        fleet.replace(index);
        if service == "producer" {
            assert_eq!(fleet.until_cluster_is_whole(&program()).await, cluster);
        }
        fleet.until_writes_are_published(&writer).await;
    }

    resolver.finish();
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
    assert_eq!(fleet.site.apis[0].get("/v2/status/findings")["findings"], json!([]));
    eventually(async || {
        let page = fleet.site.apis[0].get("/v2/zones?limit=max").body;
        let lagging = page["zones"].as_array().unwrap().iter().find(|zone| zone["status"] != "ACTIVE");
        lagging.map_or(Ok(()), |zone| Err(zone.to_string()))
    })
    .await;
    for (id, (_, names)) in &acknowledged {
        let page = fleet.site.apis[0].get(&format!("/v2/zones/{id}/recordsets?type=TXT&limit=max")).body;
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
