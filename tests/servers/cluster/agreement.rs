//! Processes that disagree with their deployment: another database, clock, coordinator, policy, pool file or secrets key.

use std::net::SocketAddr;
use std::process::Command;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;
use tempfile::TempDir;

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::metrics::Scrape;
use crate::support::netns::other_time;
use crate::support::part::{Part, Surroundings, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::proxy::Wire;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::server::run;
use crate::support::wait::{eventually, until, until_async};

const ZONE: &str = "example.org.";

/// A correct deployment with one zone.
struct SplitServices {
    front: Part,
    central: Part,
    mdns: Part,
    plan: Plan,
}

struct Plan {
    folder: TempDir,
    prefix: String,
    database: String,
    api: SocketAddr,
    dns: SocketAddr,
}

impl Plan {
    fn settings(&self, name: &str, broker: &str, database: &str, more: &str) -> String {
        format!(
            "node.host = \"{name}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{broker}\"]\n\
             transport.amqp.exchange_prefix = \"{}\"\ndatabase.url = \"{database}\"\ndatabase.pool_size = 4\n\
             heartbeat.interval = \"1s\"\nmetrics.database_interval = \"1s\"\n{more}\n",
            self.prefix
        )
    }

    fn start_on(&self, database: &str, name: &str, services: &str, more: &str) -> Part {
        let settings = self.settings(name, &Rabbit::shared().url(), database, more);
        Part::start_unit(self.folder.path(), name, services, &settings)
    }

    fn start(&self, name: &str, services: &str, more: &str) -> Part {
        self.start_on(&self.database, name, services, more)
    }

    fn wrong_database(&self, name: &str) -> String {
        format!("sqlite:{}/{name}.db", self.folder.path().display())
    }

    /// Writes a pool file with this NS name, and returns the setting for it.
    fn pool_file(&self, name: &str, ns: &str) -> String {
        let file = self.folder.path().join(format!("{name}.yaml"));
        let text = format!(
            "- name: default\n  ns_records: [{{hostname: {ns}, priority: 1}}]\n  \
             nameservers: [{{host: 127.0.0.1, port: {}}}]\n  targets: [{{type: native}}]\n",
            self.dns.port()
        );
        std::fs::write(&file, text).unwrap();
        format!("pools.file = \"{}\"", file.display())
    }

    fn assert_lists_are_right(&self) {
        for _ in 0..12 {
            let list = self.api.get("/v2/zones").body;
            assert_eq!(list["metadata"]["total_count"], 1, "{list}");
        }
    }

    /// Waits until a finding of `check` contains `text`.
    fn until_finding(&self, check: &str, text: &str) {
        until(&format!("a finding with {text}"), || {
            let body = self.api.get("/v2/status/findings").body;
            let mut findings = body["findings"].as_array().into_iter().flatten();
            findings.any(|one| one["check"] == check && one["problem"].as_str().unwrap().contains(text))
        });
    }

    async fn until_no_findings(&self) {
        eventually(async || {
            let body = self.api.get("/v2/status/findings").body;
            if body["findings"] == json!([]) { Ok(()) } else { Err(body.to_string()) }
        })
        .await;
    }
}

impl SplitServices {
    async fn start(central_settings: &str) -> Self {
        let (folder, database) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
        let plan = Plan { folder, prefix: unique_prefix(), database, api: free_port(), dns: free_port() };
        let pools = plan.pool_file("central1", "old.example.org.");
        let mut central = plan.start("central1", "central", &format!("{pools}\n{central_settings}"));
        central.until_ready();
        let mut mdns =
            plan.start("mdns1", "mdns", &format!("mdns.listen = [\"{}\"]\n{central_settings}", plan.dns));
        let listen = format!("api.listen = [\"{}\"]\nproducer.recovery.interval = \"500ms\"", plan.api);
        let mut front = plan.start("front", "api,worker,producer", &listen);
        mdns.until_ready();
        front.until_ready();
        let zone = json!({"name": ZONE, "email": "admin@example.org"});
        plan.api.post("/v2/zones", &zone).is(202);
        until("the zone to be ACTIVE", || plan.api.get("/v2/zones")["zones"][0]["status"] == "ACTIVE");
        plan.until_no_findings().await;
        Self { front, central, mdns, plan }
    }
}

async fn ns_set(at: SocketAddr) -> Result<Vec<String>, ResponseCode> {
    answer(&HostPort::new(at.ip().to_string(), at.port()), ZONE, RecordType::NS, false).await
}

async fn until_ns_set(at: SocketAddr, name: &str) {
    let wanted = Ok(vec![name.to_owned()]);
    eventually(async || {
        let found = ns_set(at).await;
        if found == wanted { Ok(()) } else { Err(format!("{found:?}")) }
    })
    .await;
}

/// Asserts that `ordain doctor` fails with the configuration of `part`, and names `cause`.
fn assert_doctor_names(part: &Part, services: &str, cause: &str) {
    let mut command = Command::new(program());
    let output =
        command.args(["doctor", "--services", services, "--config"]).arg(part.config()).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(1) && text.contains(cause), "{cause}: {output:?}");
}

#[tokio::test]
async fn processes_on_a_wrong_database_or_a_copy_wait_even_while_the_right_central_restarts() {
    let SplitServices { front: _front, mut central, mut mdns, plan } = SplitServices::start("").await;
    central.stop();
    mdns.stop();
    let name = plan.database.rsplit('/').next().unwrap().split('?').next().unwrap();
    let copying = format!("CREATE DATABASE {name}_copy TEMPLATE {name}");
    Postgres::shared().client("postgres").await.batch_execute(&copying).await.unwrap();
    for part in [&mut central, &mut mdns] {
        part.start_again();
        part.until_ready();
    }

    let listen = format!("mdns.listen = [\"{}\"]", free_port());
    let mut misconfigured = [
        (plan.start_on(&plan.wrong_database("a"), "stray", "central", ""), "another database"),
        (plan.start_on(&plan.wrong_database("b"), "stray-mdns", "mdns", &listen), "another database"),
        (
            plan.start_on(&Postgres::shared().url(&format!("{name}_copy")), "copy", "central", ""),
            "a separate copy",
        ),
    ];
    for (part, cause) in &mut misconfigured {
        let health = part.until_health(|health| health.contains(*cause));
        assert!(health.contains("central on central1") && health.contains("[database] url"), "{health}");
        assert!(part.log().contains(*cause) && !part.log().contains("mounted"), "{}", part.log());
    }
    plan.assert_lists_are_right();
    plan.until_finding("health", "central on stray reports");
    assert_doctor_names(&misconfigured[0].0, "central", "another database");
    assert_doctor_names(&misconfigured[2].0, "central", "a separate copy");

    central.stop();
    mdns.until_health(|health| health.contains("central"));
    plan.api.get("/v2/zones").is(503);
    central.start_again();
    central.until_ready();
    until("the API to find central", || plan.api.get("/v2/zones")["zones"].is_array());
    plan.assert_lists_are_right();
    drop(misconfigured);
    // They were killed, so they are DOWN until an operator says that they are gone.
    plan.until_finding("instance", "central on stray is DOWN");
    until("the list to be cleaned", || {
        let config = plan.folder.path().join("central1.toml");
        run(&["service", "clean", "--config", config.to_str().unwrap()]).unwrap();
        plan.api.get("/v2/status/findings")["findings"] == json!([])
    });
    plan.until_no_findings().await;
}

#[tokio::test]
async fn central_on_an_empty_database_is_named_and_gives_way_although_it_started_first() {
    let SplitServices { front: _front, mut central, mut mdns, plan } = SplitServices::start("").await;
    central.stop();
    let mut misconfigured = plan.start_on(&plan.wrong_database("a"), "stray", "central", "");
    misconfigured.until_ready();
    let health = mdns.until_health(|health| health.contains("stop the central on stray"));
    assert!(health.contains(", 1 zone)") && health.contains("a.db"), "{health}");
    assert!(ns_set(plan.dns).await.is_ok(), "a misconfigured central must not take DNS down");
    plan.until_finding("health", "stop the central on stray");

    central.start_again();
    central.until_ready();
    misconfigured.until_health(|health| health.contains("another database"));
    mdns.until_ready();
    until("the API to find central", || plan.api.get("/v2/zones")["zones"].is_array());
    plan.assert_lists_are_right();
}

#[tokio::test]
async fn misconfigured_processes_that_started_without_the_broker_stop_serving_once_they_reach_it() {
    let site = SplitServices::start("").await;
    let (plan, wire) = (&site.plan, Wire::to(Rabbit::shared().address()));
    wire.cut();
    let broker = format!("amqp://guest:guest@{}/%2f", wire.address());
    let start = |name: &str, services: &str, more: &str| {
        let settings = plan.settings(name, &broker, &plan.wrong_database(name), more);
        let part = Part::start(plan.folder.path(), name, services, &settings);
        until("the misconfigured process to start", || part.log().contains("mounted"));
        part
    };
    let dns = free_port();
    let mut misconfigured = [
        start("a", "central", "transport.local = true"),
        start("b", "mdns", &format!("mdns.listen = [\"{dns}\"]")),
    ];
    assert_eq!(ns_set(dns).await, Err(ResponseCode::Refused));

    wire.mend();
    for part in &mut misconfigured {
        part.until_health(|health| health.contains("another database"));
    }
    assert_eq!(ns_set(dns).await, Err(ResponseCode::ServFail));
    until("the misconfigured process to be listed", || {
        plan.api.get("/v2/service_statuses?hostname=a")["service_statuses"][0]["status"] == "WARNING"
    });
    plan.assert_lists_are_right();
    assert_eq!(site.central.health_report().as_deref(), Some("OK"));
}

#[tokio::test]
async fn misconfigured_process_holds_back_its_api_too() {
    let site = SplitServices::start("").await;
    let (plan, api) = (&site.plan, free_port());
    let listen = format!("api.listen = [\"{api}\"]");
    let mut misconfigured =
        plan.start_on(&plan.wrong_database("a"), "stray", "api,central,worker,producer", &listen);
    misconfigured.until_health(|health| health.contains("another database"));
    until("the misconfigured process's API", || std::net::TcpStream::connect(api).is_ok());
    api.get("/v2/zones").is(503);
    api.post("/v2/zones", json!({"name": "stray.example.", "email": "admin@example.org"})).is(503);
    plan.assert_lists_are_right();
}

#[tokio::test]
async fn mdns_keeps_answering_while_the_database_is_moved() {
    let SplitServices { front: _front, mut central, mut mdns, plan } = SplitServices::start("").await;
    central.stop();
    let (moved, dump) = (Postgres::shared().database().await, plan.folder.path().join("dump"));
    for (program, arguments) in [
        ("pg_dump", ["--format=custom", &plan.database, "--file"]),
        ("pg_restore", ["--no-owner", "--dbname", &moved]),
    ] {
        assert!(Command::new(program).args(arguments).arg(&dump).status().unwrap().success());
    }
    let mut central = plan.start_on(&moved, "central2", "central", "");
    central.until_ready();
    mdns.until_health(|health| health.contains("a separate copy"));
    plan.until_finding("health", "mdns on mdns1");
    assert_eq!(ns_set(plan.dns).await.unwrap(), ["old.example.org."]);
}

#[tokio::test]
async fn newer_timeline_wins_and_the_other_host_follows_after_the_fencing() {
    let old = Postgres::start(&[]);
    let (new, database) = (old.replica(), old.database().await);
    let (folder, prefix) = (tempfile::tempdir().unwrap(), unique_prefix());
    let plan = Plan { folder, prefix, database, api: free_port(), dns: free_port() };
    let start = |name: &str, dns: SocketAddr| {
        let wire = Wire::to(([127, 0, 0, 1], old.port()).into());
        let hosts = format!("{},127.0.0.1:{}", wire.address(), new.port());
        let url = plan.database.replace(&format!("127.0.0.1:{}", old.port()), &hosts);
        let more = format!("mdns.listen = [\"{dns}\"]\n{}", plan.pool_file(name, "ns.example.org."));
        let mut part = plan.start_on(&url, name, "central,mdns", &more);
        part.until_ready();
        (part, wire)
    };
    let second_dns = free_port();
    let (mut first, _wire) = start("host1", second_dns);
    let (mut second, wire) = start("host2", plan.dns);
    let listen = format!("api.listen = [\"{}\"]\nproducer.recovery.interval = \"500ms\"", plan.api);
    let mut front = plan.start("front", "api,worker,producer", &listen);
    front.until_ready();
    let create = |name: &str| plan.api.post("/v2/zones", json!({"name": name, "email": "admin@example.org"}));
    let zone = format!("/v2/zones/{}", create(ZONE).is(202).id());
    until("the zone to be ACTIVE", || plan.api.get(&zone)["status"] == "ACTIVE");
    let standby = new.client(plan.database.rsplit('/').next().unwrap().split('?').next().unwrap()).await;
    let is_replicated =
        async || !standby.query("SELECT 1 FROM zones WHERE status = 'ACTIVE'", &[]).await.unwrap().is_empty();
    until_async("the standby to have the zone", is_replicated).await;
    let version = plan.api.get(&zone)["version"].clone();

    // Only the second host loses the old primary, which goes on running.
    wire.cut();
    new.promote().await;
    first.until_health(|health| health.contains("a standby was promoted"));
    second.until_ready();
    until("a change on the new primary", || matches!(create("new.example.").status, 202 | 409));
    for at in [plan.dns, second_dns] {
        assert!(ns_set(at).await.is_ok(), "{at}");
    }

    old.stop();
    first.until_ready();
    second.stop();
    until("the first host to serve", || plan.api.get("/v2/zones")["metadata"]["total_count"] == 2);
    assert_eq!(plan.api.get(&zone)["version"], version, "a fail-over that lost nothing changes no zone");
}

#[tokio::test]
async fn other_clock_policy_and_coordinator_are_findings_and_nothing_goes_down() {
    let site = SplitServices::start("").await;
    let (plan, folder) = (&site.plan, site.plan.folder.path());
    std::fs::write(folder.join("clock"), "+600\n").unwrap();
    std::fs::write(folder.join("policy.yaml"), "create_tld: '!'\n").unwrap();
    let policy = format!("policy.file = \"{}/policy.yaml\"", folder.display());
    let settings = plan.settings("ahead", &Rabbit::shared().url(), &plan.database, &policy);
    let surroundings =
        Surroundings { variables: other_time(&folder.join("clock")), ..Surroundings::default() };
    let mut others = [
        Part::start_in(folder, "ahead", "central", &settings, surroundings),
        plan.start("alone", "producer", ""),
    ];
    let expected = [("clock", "ahead is "), ("policy", "on ahead"), ("coordinator", "solo on alone, front")];
    for (check, text) in expected {
        plan.until_finding(check, text);
        Scrape::until(site.central.health(), |scrape| {
            scrape.sum("ordain_findings", &[&format!("check={check}")]) > 0.0
        });
        until("the finding to be logged", || site.central.log().contains(text));
        assert_doctor_names(&site.front, "api", text);
    }

    // Heartbeats that either central has stored carry the same clock.
    let mut seen = std::collections::BTreeSet::new();
    until("a dozen further heartbeats", || {
        let list = plan.api.get("/v2/service_statuses?limit=max");
        for row in list["service_statuses"].as_array().unwrap() {
            assert_ne!(row["status"], "DOWN", "{row}");
            seen.insert(row["heartbeated_at"].as_str().unwrap().parse::<jiff::civil::DateTime>().unwrap());
        }
        seen.len() > 20
    });
    assert!(seen.last().unwrap().duration_since(*seen.first().unwrap()).as_secs() < 300, "{seen:?}");

    others.iter_mut().for_each(Part::stop);
    run(&["service", "clean", "--config", site.central.config().to_str().unwrap()]).unwrap();
    plan.until_no_findings().await;
}

#[tokio::test]
async fn outdated_pool_file_does_not_undo_a_newer_one() {
    let mut site = SplitServices::start("").await;
    let plan = &site.plan;
    let mut second = plan.start("central2", "central", &plan.pool_file("central2", "old.example.org."));
    second.until_ready();
    plan.pool_file("central1", "new.example.org.");
    site.central.signal("-HUP");
    until_ns_set(plan.dns, "new.example.org.").await;
    plan.until_finding("pool file", "on central2");

    // A deployment tool copies the old file again, which gives it the latest time.
    second.stop();
    plan.pool_file("central2", "old.example.org.");
    second.start_again();
    second.until_ready();
    assert!(second.log().contains("pool left unchanged"), "{}", second.log());
    assert_eq!(plan.api.get("/v2/pools")["pools"][0]["ns_records"][0]["hostname"], "new.example.org.");
    assert_eq!(ns_set(plan.dns).await.unwrap(), ["new.example.org."]);
    plan.until_finding("pool file", "on central2");
    assert_doctor_names(&second, "central", "outdated definition");

    // Going back is deliberate on a host that had the current file.
    site.central.stop();
    plan.pool_file("central1", "old.example.org.");
    site.central.start_again();
    until_ns_set(plan.dns, "old.example.org.").await;
    second.signal("-HUP");
    plan.until_no_findings().await;

    // `pool update` counts as a newer file too.
    plan.pool_file("other", "third.example.org.");
    let mut update = Command::new(program());
    update.args(["pool", "update", "--config"]).arg(second.config());
    assert!(
        update.arg("--file").arg(plan.folder.path().join("other.yaml")).output().unwrap().status.success()
    );
    second.stop();
    second.start_again();
    second.until_ready();
    assert_eq!(plan.api.get("/v2/pools")["pools"][0]["ns_records"][0]["hostname"], "third.example.org.");
    until_ns_set(plan.dns, "third.example.org.").await;
}

#[tokio::test]
async fn central_with_another_secrets_key_waits_and_is_a_finding() {
    let key = |letter: &str| format!("secrets.keys = [\"one:{}=\"]", letter.repeat(42) + "A");
    let site = SplitServices::start(&key("A")).await;
    let plan = &site.plan;
    let tsig = json!({"name": "key", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
        "resource_id": plan.api.get("/v2/pools")["pools"][0]["id"]});
    plan.api.post("/v2/tsigkeys", &tsig).is(201);
    let mut second = plan.start("central2", "central", &key("B"));
    second.until_health(|health| health.contains("[secrets] keys"));
    plan.until_finding("health", "[secrets] keys");
    assert_doctor_names(&second, "central", "[secrets] keys");
    for _ in 0..12 {
        assert_eq!(plan.api.get("/v2/tsigkeys")["tsigkeys"][0]["secret"], "c2VjcmV0");
    }
    assert!(!second.log().contains("mounted") && site.mdns.health_report().as_deref() == Some("OK"));
}
