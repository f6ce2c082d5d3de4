//! A second Ordain on a copy of the database, beside production and its real name server.

use std::fs;
use std::net::SocketAddr;

use hickory_proto::rr::RecordType;
use serde_json::json;

use crate::nameservers::drivers::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::nameserver::{NameServer, Product, pool_of};
use crate::support::part::{Part, program};
use crate::support::ports::free_port;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use crate::support::wait::{until, until_async};

const SETTINGS: &str = "[heartbeat]\ninterval = \"300ms\"\n";

/// Production after it has deleted the zone `shop.example.org.`, which its copy still has.
struct Production {
    cloud: Deployment,
    copy: Part,
    api: SocketAddr,
    dns: SocketAddr,
}

impl Production {
    /// `edit` is SQL that changes the copy.
    fn with_copy(is_marked: bool, edit: &str) -> Self {
        let cloud =
            Deployment::start_with(None, SETTINGS, |mdns| vec![NameServer::start(Product::Bind, mdns)]);
        let [parent, child] =
            ["example.org.", "shop.example.org."].map(|name| create_zone(&cloud.ordain, name));
        [&parent, &child].iter().for_each(|zone| cloud.settle(zone, false));
        let file = cloud.folder().join("copy.db");
        cloud.command(&["db", "backup", file.to_str().unwrap()]);
        if !is_marked {
            let unmark = "UPDATE database_identity SET identity = 'sqlite'";
            rusqlite::Connection::open(&file).unwrap().execute_batch(unmark).unwrap();
        }
        rusqlite::Connection::open(&file).unwrap().execute_batch(edit).unwrap();
        cloud.ordain.delete(&child).is(202);
        cloud.settle(&child, true);

        let (api, dns) = (free_port(), free_port());
        let settings = format!(
            "database.url = \"sqlite:{}\"\napi.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\nheartbeat.interval = \"300ms\"",
            file.display()
        );
        let mut copy = Part::start(cloud.folder(), "copy", "api,central,mdns,worker,producer", &settings);
        let health = copy.until_health(|health| health.contains("this database is a copy"));
        assert!(health.contains(&cloud.ordain.dns().to_string()) && health.contains("db drill"), "{health}");
        assert!(!copy.log().contains("the database was restored"), "{}", copy.log());
        Self { cloud, copy, api, dns }
    }

    fn run_on_copy(&self, arguments: &[&str]) -> Result<String, String> {
        run(&[arguments, &["--config", self.copy.config().to_str().unwrap()]].concat())
    }
}

async fn has_shop(server: &NameServer) -> bool {
    answer(&server.dns(), "shop.example.org.", RecordType::SOA, false).await.is_ok_and(|soa| !soa.is_empty())
}

#[tokio::test]
async fn copy_touches_nothing_until_a_person_lets_it_replace_production() {
    let mut production = Production::with_copy(true, "");
    let refusal = production.run_on_copy(&["db", "detach"]).unwrap_err();
    assert!(refusal.contains("another running deployment") && refusal.contains("cloned BIND"), "{refusal}");
    let replace = ["db", "recover", "--replace-original"];
    assert!(production.run_on_copy(&replace).unwrap_err().contains("the original still answers"));
    let mut verify = std::process::Command::new(program());
    let verify =
        verify.args(["pool", "verify", "--remove-unknown", "--config"]).arg(production.copy.config());
    assert!(String::from_utf8(verify.output().unwrap().stdout).unwrap().contains("no zone is removed"));
    let zone = json!({"name": "new.example.", "email": "admin@example.org"});
    until("the copy's API", || std::net::TcpStream::connect(production.api).is_ok());
    production.api.post("/v2/zones", &zone).is(503);
    assert!(!has_shop(&production.cloud.servers[0]).await);

    let heartbeats = |server: &Server| server.read("/v2/service_statuses?service_name=mdns");
    for _ in 0..10 {
        let before = heartbeats(&production.cloud.ordain);
        until("heartbeats that the copy sees", || heartbeats(&production.cloud.ordain) != before);
    }
    production.cloud.ordain.kill();
    production.cloud.ordain.start_again();
    assert!(
        !production.copy.log().contains("the database was restored"),
        "a restart is no reason to take over"
    );

    production.cloud.ordain.kill();
    production.copy.until_health(|health| health.contains("this database is a copy"));
    production.copy.kill();
    production.copy.start_again();
    production.copy.until_health(|health| health.contains("--replace-original"));
    assert!(!has_shop(&production.cloud.servers[0]).await);
    production.run_on_copy(&replace).unwrap();
    production.copy.until_ready();
    assert!(production.copy.log().contains("the database was restored"));
}

#[tokio::test]
async fn plain_copy_runs_beside_production_with_servers_of_its_own() {
    let mut production = Production::with_copy(false, "");
    let staging = [NameServer::start(Product::Bind, production.dns.port())];
    let pools = production.cloud.folder().join("staging.yaml");
    fs::write(&pools, pool_of(&staging)).unwrap();
    production.run_on_copy(&["pool", "update", "--file", pools.to_str().unwrap()]).unwrap();
    production.run_on_copy(&["db", "detach"]).unwrap();
    production.copy.until_ready();
    until_async("the zone on the copy's server", async || has_shop(&staging[0]).await).await;
    assert!(!has_shop(&production.cloud.servers[0]).await);
}

#[tokio::test]
async fn copy_finds_production_at_masters_that_it_does_not_know() {
    let production =
        Production::with_copy(true, "UPDATE pool_targets SET masters = json_set(masters, '$[0].port', 9)");
    assert!(!has_shop(&production.cloud.servers[0]).await);
}

/// Here the unmarked copy is the old instance, and production its replacement at another address.
#[tokio::test]
async fn replaced_instance_does_not_take_the_name_server_back() {
    let edit =
        "UPDATE pool_targets SET masters = json_set(masters, '$[0].port', 9); DELETE FROM former_sources";
    let mut production = Production::with_copy(false, edit);
    production.cloud.ordain.kill();
    production.cloud.ordain.start_again();
    assert!(!has_shop(&production.cloud.servers[0]).await);
}

/// Here the copy is the server that has moved, and production the old one that was switched on again.
#[tokio::test]
async fn moved_server_starts_although_its_old_address_answers() {
    let mut production = Production::with_copy(true, "");
    production.copy.kill();
    let servers = [NameServer::start(Product::Bind, production.dns.port())];
    let pools = production.cloud.folder().join("moved.yaml");
    fs::write(&pools, pool_of(&servers)).unwrap();
    production.run_on_copy(&["pool", "update", "--file", pools.to_str().unwrap()]).unwrap();
    production.copy.start_again();
    production.copy.until_health(|health| health.contains("--replace-original"));
    production.run_on_copy(&["db", "recover", "--replace-original"]).unwrap();
    production.copy.until_ready();
    assert!(!has_shop(&production.cloud.servers[0]).await);
}

#[tokio::test]
async fn unrelated_ordain_at_a_master_does_not_hold_a_restored_server() {
    let mut production = Production::with_copy(true, "");
    production.copy.kill();
    let database = rusqlite::Connection::open(production.cloud.folder().join("copy.db")).unwrap();
    let unrelated =
        "UPDATE deployment SET database_id = 'unrelated'; UPDATE database_mark SET original = NULL";
    database.execute_batch(unrelated).unwrap();
    production.copy.start_again();
    production.copy.until_ready();
    assert!(production.copy.log().contains("the database was restored"));
}
