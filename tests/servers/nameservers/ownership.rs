//! Zones on real name servers that are not Ordain's, and Ordain's own zones with wrong masters.

use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::nameservers::drivers::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::nameserver::{NameServer, Product};
use crate::support::update::create_zone;

const RNDC: &str = "rndc -s 192.0.2.11 -p 953 -k /etc/bind/rndc.key";
const ZONE: &str = "corp.example.";
/// A master that nothing listens on.
const OTHER_MASTER: &str = "127.0.0.1:9";
const OTHER_BIND_ZONE: &str = r#"{ type secondary; primaries { 127.0.0.1 port 9; }; file "corp.db"; };"#;
const PDNSUTIL: &str = "pdnsutil --config-dir=/etc/powerdns";
const PDNS_CONTROL: &str = "pdns_control --config-dir=/etc/powerdns";
const NSD_CONTROL: &str = "nsd-control -c /etc/nsd/nsd.conf";

fn start(product: Product, extra: &str) -> Deployment {
    Deployment::start(|mdns| vec![NameServer::start_with(product, mdns, false, extra)])
}

/// Like [`OTHER_BIND_ZONE`], with the serial 7 in a file. BIND says where a zone is defined only once it has loaded it.
fn loaded_bind_zone(folder: &TempDir) -> String {
    let file = folder.path().join("corp.db");
    fs::write(&file, "$TTL 300\n@ SOA ns admin 7 3600 600 86400 300\n@ NS ns.example.\n").unwrap();
    OTHER_BIND_ZONE.replace("corp.db\";", &format!("{}\"; masterfile-format text;", file.display()))
}

/// What the server says about the zone's masters.
fn settings(server: &NameServer) -> String {
    server.shell(&match server.product {
        Product::Bind => format!("{RNDC} showzone corp.example"),
        Product::PowerDns => format!("{PDNSUTIL} show-zone corp.example | grep -iE 'master|primar'"),
        _ => format!("{NSD_CONTROL} zonestatus corp.example | grep pattern"),
    })
}

fn assert_left_alone(cloud: &Deployment, reason: &str) {
    let before = settings(&cloud.servers[0]);
    let zone = create_zone(&cloud.ordain, ZONE);
    let status = format!("{zone}/nameservers/status");
    let found = cloud.ordain.until(&status, |_, found| found["status"] == "ERROR")["reason"].to_string();
    assert!(found.contains("has another zone of this name") && found.contains(reason), "{found}");
    cloud.ordain.delete(&zone).is(202);
    cloud.settle(&zone, true);
    assert_eq!(settings(&cloud.servers[0]), before);
}

pub(crate) fn change_target(cloud: &Deployment, change: impl FnOnce(&mut Value)) {
    let file = cloud.folder().join("pools.yaml");
    let mut pools: Value = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
    change(&mut pools[0]["targets"][0]);
    fs::write(&file, pools.to_string()).unwrap();
    cloud.command(&["pool", "update", "--file", file.to_str().unwrap()]);
}

fn assert_change_arrives(cloud: &Deployment, zone: &str) {
    let set = json!({"name": format!("new.{ZONE}"), "type": "A", "records": ["192.0.2.1"]});
    cloud.ordain.post(&format!("{zone}/recordsets"), &set).is(202);
    cloud.settle(zone, false);
    cloud.assert_equal_to_api(zone, ZONE);
}

#[test]
fn zone_of_other_masters_is_left_alone_until_the_operator_allows_adoption() {
    let pattern = "pattern:\n  name: other\n  request-xfr: 127.0.0.1@9 NOKEY\n";
    let folder = tempfile::tempdir().unwrap();
    for (product, extra, add, source) in [
        (
            Product::Bind,
            "",
            format!("{RNDC} addzone corp.example '{}'", loaded_bind_zone(&folder)),
            OTHER_MASTER,
        ),
        (
            Product::PowerDns,
            "",
            // The running server would notice the zone only after five minutes.
            format!(
                "{PDNSUTIL} create-secondary-zone corp.example {OTHER_MASTER}; {PDNS_CONTROL} rediscover"
            ),
            OTHER_MASTER,
        ),
        (Product::Nsd, pattern, format!("{NSD_CONTROL} addzone corp.example other"), "other"),
    ] {
        let cloud = start(product, extra);
        cloud.servers[0].shell(&add);
        assert_left_alone(&cloud, &format!("transferred from {source}"));

        change_target(&cloud, |target| target["options"]["adopt_from"] = source.into());
        let zone = create_zone(&cloud.ordain, ZONE);
        cloud.settle(&zone, false);
        assert_change_arrives(&cloud, &zone);
    }
}

#[test]
fn zone_of_named_conf_is_never_adopted() {
    let folder = tempfile::tempdir().unwrap();
    for (zone, reason) in
        [(&*loaded_bind_zone(&folder), "the server's own configuration"), (OTHER_BIND_ZONE, "not loaded")]
    {
        let cloud = start(Product::Bind, &format!("zone \"corp.example\" {zone}\n"));
        change_target(&cloud, |target| target["options"]["adopt_from"] = "any".into());
        assert_left_alone(&cloud, reason);
    }
}

#[test]
fn adopted_zone_keeps_its_settings_and_is_transferred_under_an_equal_serial() {
    let (folder, cloud) = (tempfile::tempdir().unwrap(), start(Product::Bind, ""));
    cloud.servers[0].shell(&format!("{RNDC} addzone corp.example '{}'", loaded_bind_zone(&folder)));
    change_target(&cloud, |target| target["options"]["adopt_from"] = OTHER_MASTER.into());
    cloud.ordain.import("$ORIGIN corp.example.\n$TTL 300\n@ SOA ns admin 7 3600 600 86400 300\n@ NS ns.example.\nwww A 192.0.2.1\n");
    let zone = format!("/v2/zones/{}", cloud.ordain.read("/v2/zones")["zones"][0]["id"].as_str().unwrap());
    cloud.settle(&zone, false);
    cloud.assert_equal_to_api(&zone, ZONE);
    assert!(settings(&cloud.servers[0]).contains("masterfile-format text;"));
}

#[test]
fn zone_of_the_pools_earlier_masters_is_taken_over() {
    let cloud = start(Product::Bind, "");
    let masters = cloud.servers[0].target()["masters"].clone();
    change_target(&cloud, |target| target["masters"] = json!([{"host": "127.0.0.1", "port": 9}]));
    let folder = tempfile::tempdir().unwrap();
    cloud.servers[0].shell(&format!("{RNDC} addzone corp.example '{}'", loaded_bind_zone(&folder)));
    change_target(&cloud, |target| target["masters"] = masters);
    let zone = create_zone(&cloud.ordain, ZONE);
    cloud.settle(&zone, false);
    assert_change_arrives(&cloud, &zone);
}

#[test]
fn wrong_masters_of_an_own_zone_are_repaired_when_the_server_lags() {
    for product in [Product::Bind, Product::PowerDns] {
        let cloud = start(product, "");
        let zone = create_zone(&cloud.ordain, ZONE);
        cloud.settle(&zone, false);
        let file = format!("slave.{ZONE}{}", zone.rsplit('/').next().unwrap());
        cloud.servers[0].shell(&match product {
            Product::Bind => {
                format!("{RNDC} modzone corp.example '{}'", OTHER_BIND_ZONE.replace("corp.db", &file))
            }
            _ => format!("{PDNSUTIL} change-secondary-zone-primary corp.example {OTHER_MASTER}"),
        });
        assert_change_arrives(&cloud, &zone);
    }
}
