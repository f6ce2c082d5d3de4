//! A deployment split over a broker, with traces and metrics.

use std::net::SocketAddr;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::client::Client as _;
use crate::support::collector::Collector;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};

/// Each process has its services and its position as its host name.
pub(crate) struct Observed {
    pub(crate) parts: Vec<Part>,
    pub(crate) collector: Collector,
    pub(crate) dns: SocketAddr,
    pub(crate) folder: TempDir,
    pub(crate) api: SocketAddr,
}

impl Observed {
    /// `processes` has the services and the further settings of each.
    pub(crate) async fn start(processes: &[(&str, String)]) -> Self {
        let (folder, collector, api, dns) =
            (tempfile::tempdir().unwrap(), Collector::start(), free_port(), free_port());
        let pool = json!({
            "name": "default",
            "ns_records": [{"hostname": "ns1.example.net.", "priority": 1}],
            "nameservers": [{"host": "127.0.0.1", "port": dns.port()}],
            "targets": [{"type": "native"}],
        });
        let place = folder.path().display();
        std::fs::write(folder.path().join("pools.yaml"), json!([pool]).to_string()).unwrap();
        let common = format!(
            "database.url = \"{}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\n\
             transport.amqp.exchange_prefix = \"{}\"\napi.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\n\
             pools.file = \"{place}/pools.yaml\"\nheartbeat.interval = \"1s\"\nmetrics.database_interval = \"1s\"\n\
             alias.resolvers = [\"{dns}\"]\n{}",
            Postgres::shared().database().await,
            Rabbit::shared().url(),
            unique_prefix(),
            collector.setting(),
        );
        let start = |(n, (services, more)): (usize, &(&str, String))| {
            let own =
                format!("node.host = \"{services}-{n}\"\ncoordinator.state_path = \"{place}/state-{n}\"\n");
            Part::start(folder.path(), &format!("p{n}"), services, &format!("{common}{own}{more}"))
        };
        let mut parts: Vec<Part> = processes.iter().enumerate().map(start).collect();
        parts.iter_mut().for_each(Part::until_ready);
        Self { parts, collector, dns, folder, api }
    }

    /// Returns the zone's path.
    pub(crate) fn create_zone(&self, zone: &Value) -> String {
        format!("/v2/zones/{}", self.post("/v2/zones", zone)["id"].as_str().unwrap())
    }

    pub(crate) fn post(&self, path: &str, body: &Value) -> Value {
        self.api.post(path, body).is(202).body
    }
}

#[tokio::test]
async fn one_trace_crosses_the_broker() {
    let cluster =
        Observed::start(&["api", "central", "worker", "mdns"].map(|name| (name, String::new()))).await;
    cluster.create_zone(&json!({"name": "example.org.", "email": "admin@example.org"}));
    let to_worker = ["POST /v2/zones", "central/create_zone", "worker/publish_zone", "propagate zone"];
    let host = |path: &[&str]| cluster.collector.until_path(path).attributes["host.name"].clone();
    let below = |name| host(&[&to_worker[..], &[name]].concat());
    assert_eq!([host(&to_worker[..1]), host(&to_worker[..2])], ["api-0", "central-1"]);
    let hosts = ["mdns/zone_published", "poll SOA", "central/zone_reported"].map(below);
    assert_eq!(hosts, ["mdns-3", "worker-2", "central-1"]);
}
