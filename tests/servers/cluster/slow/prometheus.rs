//! Prometheus accepts the shipped alert rules, scrapes a cluster, and runs the queries of the rules and the dashboard.

use std::fs::File;
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ordain_net::http::encoded;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::cluster::observed::Observed;
use crate::support::client::Client as _;
use crate::support::http::try_request;
use crate::support::metrics::{Scrape, shipped, shipped_names, shipped_queries};
use crate::support::ports::free_port;
use crate::support::wait::LIMIT;

struct Prometheus {
    process: Child,
    address: SocketAddr,
}

impl Prometheus {
    fn scraping(cluster: &Observed) -> Self {
        let (folder, address) = (cluster.folder.path(), free_port());
        let targets: Vec<_> = cluster.parts.iter().map(|part| part.health().to_string()).collect();
        let config = json!({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [shipped("alerts.yaml")],
            "scrape_configs": [{"job_name": "ordain", "static_configs": [{"targets": targets}]}],
        });
        std::fs::write(folder.join("prometheus.yaml"), config.to_string()).unwrap();
        let process = Command::new("prometheus")
            .args(["--config.file=prometheus.yaml", "--storage.tsdb.path=tsdb"])
            .arg(format!("--web.listen-address={address}"))
            .current_dir(folder)
            .stderr(File::create(folder.join("prometheus.log")).unwrap())
            .spawn()
            .unwrap();
        Self { process, address }
    }

    /// The number of series in the result, or `None` if the query fails.
    fn count(&self, query: &str) -> Option<usize> {
        let answer: Value =
            try_request(self.address, "GET", &format!("/api/v1/query?query={}", encoded(query)), "")?.body;
        answer["data"]["result"].as_array().map(Vec::len)
    }

    fn until(&self, query: &str, series: usize) {
        let deadline = Instant::now() + LIMIT;
        while self.count(query) != Some(series) {
            assert!(Instant::now() < deadline, "{query} gives {:?} series, not {series}", self.count(query));
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn promtool(arguments: &[&str], input: Stdio) {
    let output =
        Command::new("promtool").args(arguments).current_dir(shipped("")).stdin(input).output().unwrap();
    let said = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&said));
}

#[test]
fn alert_rules_are_valid_and_each_has_a_passing_case() {
    promtool(&["check", "rules", "alerts.yaml"], Stdio::null());
    promtool(&["test", "rules", "alerts_test.yaml"], Stdio::null());
    let [rules, cases] =
        ["alerts.yaml", "alerts_test.yaml"].map(|file| std::fs::read_to_string(shipped(file)).unwrap());
    for alert in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(cases.contains(&format!("alertname: {alert}\n")), "{alert} has no case");
    }
}

#[tokio::test]
async fn prometheus_scrapes_a_cluster() {
    let peers = [free_port(), free_port(), free_port()].map(|at| at.to_string());
    let raft = |listen: &String| {
        format!(
            "coordinator.kind = \"raft\"\ncoordinator.raft.listen = \"{listen}\"\ncoordinator.raft.peers = {peers:?}\n\
             coordinator.raft.secret = \"the secret of these tests\"\nproducer.service_status.time_threshold = \"5s\"\n"
        )
    };
    let mut processes = vec![("api,mdns", String::new()), ("worker,sink", String::new())];
    processes.extend(peers.iter().map(|listen| ("central,producer", raft(listen))));
    for (_, settings) in &mut processes {
        settings.push_str(crate::support::server::LOOPBACK_MASTERS);
    }
    let mut cluster = Observed::start(&processes).await;
    let prometheus = Prometheus::scraping(&cluster);
    let zone = cluster.create_zone(&json!({"name": "example.org.", "email": "admin@example.org"}));
    let alias = json!({"name": "example.org.", "type": "ALIAS", "records": ["app.example.com."]});
    cluster.post(&format!("{zone}/recordsets"), &alias);
    let signed = cluster.create_zone(&json!({"name": "signed.example.", "email": "admin@example.org"}));
    cluster.api.put(&format!("{signed}/dnssec"), json!({"enabled": true})).is(200);
    cluster.create_zone(
        &json!({"name": "example.net.", "type": "SECONDARY", "masters": [cluster.dns.to_string()]}),
    );

    prometheus.until("up == 1", 5);
    prometheus.until("ordain_zones{status=\"ACTIVE\"} == 2", 3);
    prometheus.until("ordain_raft_is_leader == 1", 1);
    prometheus.until("sum(ordain_producer_shards) == 4096", 1);
    for name in shipped_names() {
        prometheus.until(&format!("count({name})"), 1);
    }
    for query in shipped_queries() {
        let query = query.replace("$job", "ordain").replace("$__rate_interval", "1m");
        assert!(prometheus.count(&query).is_some(), "{query}");
    }
    for part in &cluster.parts {
        let file = cluster.folder.path().join("scrape.txt");
        std::fs::write(&file, Scrape::of(part.health()).text).unwrap();
        promtool(&["check", "metrics"], File::open(file).unwrap().into());
    }

    cluster.parts[1].kill();
    prometheus.until("ALERTS{alertname=\"OrdainProcessDown\"}", 1);
    prometheus.until("ALERTS{alertname=\"OrdainServiceMissing\", service=\"worker\"}", 1);
}
