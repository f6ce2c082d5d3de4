//! Restores that lose what only the name servers still have: DNSSEC keys, and the serials of a secondary outside the pool.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::nameservers::drivers::deployment::Deployment;
use crate::nameservers::ownership::change_target;
use crate::support::client::Client as _;
use crate::support::dnssec::transfer;
use crate::support::nameserver::{NameServer, Product};
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use crate::support::wait::until;

const ZONE: &str = "example.org.";

fn add(server: &Server, zone: &str, label: &str) {
    let set = json!({"name": format!("{label}.{ZONE}"), "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &set).is(202);
}

fn records(port: u16) -> BTreeSet<String> {
    transfer(port, ZONE).iter().map(|line| line.to_lowercase()).collect()
}

fn keys(port: u16) -> Vec<String> {
    records(port).into_iter().filter(|line| line.split_whitespace().nth(3) == Some("dnskey")).collect()
}

/// The data of the DNSKEY records, in their own case.
fn key_data(port: u16) -> Vec<String> {
    let data = |line: &String| Some(line.split_once(" IN DNSKEY ")?.1.to_owned());
    transfer(port, ZONE).iter().filter_map(data).collect()
}

/// A stopped deployment whose zone was signed after the backup. Also returns the zone's path and the backup's.
fn signed_after_backup(product: Product) -> (Deployment, String, String) {
    let other_pattern = "pattern:\n  name: moved\n  request-xfr: 192.0.2.1@5354 NOKEY\n  allow-notify: 127.0.0.1 NOKEY\n  provide-xfr: 127.0.0.1 NOKEY\n";
    let extra = if product == Product::Nsd { other_pattern } else { "" };
    let mut cloud = Deployment::start(|mdns| vec![NameServer::start_with(product, mdns, false, extra)]);
    let (zone, backup) =
        (create_zone(&cloud.ordain, ZONE), cloud.folder().join("backup.db").display().to_string());
    cloud.settle(&zone, false);
    cloud.command(&["db", "backup", &backup]);
    add(&cloud.ordain, &zone, "lost");
    cloud.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
    cloud.settle(&zone, false);
    cloud.ordain.kill();
    (cloud, zone, backup)
}

#[test]
fn signed_copy_stays_on_the_server_until_the_owner_confirms() {
    let (mut cloud, zone, backup) = signed_after_backup(Product::Bind);
    let port = cloud.servers[0].dns().port;
    let before = records(port);
    cloud.command(&["db", "restore", &backup, "--dnssec-keys", "backup"]);
    cloud.ordain.start_again();
    cloud.ordain.until_status(&zone, "ERROR");
    add(&cloud.ordain, &zone, "later");
    cloud.command(&["pool", "recheck", "--retransfer"]);
    cloud.ordain.until_status(&zone, "ERROR");
    for path in
        [format!("{zone}/nameservers/status"), format!("{zone}/dnssec"), String::from("/v2/status/findings")]
    {
        let text = cloud.ordain.read(&path).to_string();
        assert!(text.contains("keys that the database lacks") && text.contains("expires by 20"), "{text}");
    }
    cloud.ordain.post_empty(&format!("{zone}/dnssec/confirm")).is(409).mentions("--key-loss");
    let public_halves = json!({"enabled": true, "extra_dnskeys": key_data(port)});
    cloud.ordain.put(&format!("{zone}/dnssec"), public_halves).is(409).mentions("--key-loss");
    assert_eq!(records(port), before);

    cloud.ordain.post_empty(&format!("{zone}/dnssec/confirm_key_loss")).is(200);
    cloud.settle(&zone, false);
    cloud.assert_equal_to_api(&zone, ZONE);
    // The recheck may follow an accident, so the server's version was saved before it was replaced.
    assert!(cloud.command(&["db", "recover", ZONE]).contains("+ lost.example.org. "));
    cloud.command(&["db", "recover", ZONE, "--dismiss"]);
    assert_eq!(cloud.ordain.read("/v2/status/findings")["findings"], json!([]));
}

#[test]
fn signed_copy_survives_a_change_of_masters() {
    for product in [Product::PowerDns, Product::Nsd] {
        let (mut cloud, zone, backup) = signed_after_backup(product);
        let port = cloud.servers[0].dns().port;
        let before = keys(port);
        cloud.command(&["db", "restore", &backup, "--dnssec-keys", "backup"]);
        change_target(&cloud, |target| match product {
            Product::Nsd => target["options"]["pattern"] = "moved".into(),
            _ => target["masters"].as_array_mut().unwrap().push(json!({"host": "127.0.0.1", "port": 9})),
        });
        cloud.ordain.start_again();
        cloud.ordain.until_status(&zone, "ERROR");
        cloud.command(&["pool", "recheck"]);
        cloud.ordain.until_status(&zone, "ERROR");
        assert_eq!(keys(port), before, "{product:?}");

        cloud.ordain.post_empty(&format!("{zone}/dnssec/confirm_key_loss")).is(200);
        cloud.settle(&zone, false);
        assert!(keys(port).is_empty(), "{product:?}");
    }
}

#[test]
fn old_database_brings_the_keys_of_a_held_zone_back() {
    let (mut cloud, zone, backup) = signed_after_backup(Product::Bind);
    let port = cloud.servers[0].dns().port;
    let before = keys(port);
    let text = cloud.command(&["db", "restore", &backup, "--dnssec-keys", "backup"]);
    let old = text.lines().find_map(|line| line.strip_prefix("the old database is now ")).unwrap();
    cloud.ordain.start_again();
    cloud.ordain.until_status(&zone, "ERROR");
    cloud.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(409).mentions("enable --key");
    cloud.ordain.kill();
    cloud.command(&["db", "restore", old]);
    cloud.ordain.start_again();
    add(&cloud.ordain, &zone, "later");
    cloud.settle(&zone, false);
    assert_eq!(keys(port), before);
}

#[test]
fn child_follows_a_hosted_parent_that_has_not_changed() {
    const CHILD: &str = "shop.example.org.";
    let settings = "[producer.recovery]\nretry_first = \"2s\"\n";
    let mut cloud =
        Deployment::start_with(None, settings, |mdns| vec![NameServer::start(Product::Bind, mdns)]);
    let [parent, zone] = [ZONE, CHILD].map(|name| create_zone(&cloud.ordain, name));
    let sign = |zone: &str| {
        cloud.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
        cloud.settle(zone, false);
    };
    cloud.settle(&zone, false);
    sign(&parent);
    let backup = cloud.folder().join("backup.db").display().to_string();
    cloud.command(&["db", "backup", &backup]);
    sign(&zone);
    cloud.ordain.kill();
    cloud.command(&["db", "restore", &backup, "--dnssec-keys", "backup"]);
    cloud.ordain.start_again();
    cloud.settle(&zone, false);
    cloud.assert_equal_to_api(&zone, CHILD);
}

#[test]
fn restore_keeps_the_keys_in_use() {
    let (mut cloud, zone, backup) = signed_after_backup(Product::Bind);
    let port = cloud.servers[0].dns().port;
    let before = keys(port);
    let text = cloud.command(&["db", "restore", &backup]);
    assert!(text.contains("example.org. keeps its newest DNSSEC keys"), "{text}");
    cloud.ordain.start_again();
    assert_eq!(keys(cloud.ordain.dns().port), before, "the first answers of mdns are signed");
    cloud.settle(&zone, false);
    assert!(keys(port) == before && !records(port).iter().any(|line| line.starts_with("lost.")));
    crate::support::dnssec::verify(cloud.folder(), ZONE, &transfer(port, ZONE));
}

#[test]
fn secondary_outside_the_pool_follows_a_restore_that_lost_a_recheck() {
    for changes_at_once in [false, true] {
        let (folder, mut outside) = (tempfile::tempdir().unwrap(), None);
        let mut ordain = Server::serve(folder.path(), "", |mdns| {
            let zone = "zone \"example.org\" { type secondary; primaries { 192.0.2.1 port 5354; }; file \"o.db\"; };\n";
            let bind = outside.insert(NameServer::start_with(Product::Bind, mdns, false, zone));
            let pool: Value = json!([{
                "name": "default", "ns_records": [{"hostname": "ns1.example.net.", "priority": 1}],
                "nameservers": [{"host": "127.0.0.1", "port": mdns}], "targets": [{"type": "native"}],
                "also_notifies": [bind.dns()],
            }]);
            pool.to_string()
        });
        let (port, mdns) = (outside.as_ref().unwrap().dns().port, ordain.dns().port);
        let config = folder.path().join("ordain.toml").display().to_string();
        let command = |arguments: &[&str]| run(&[arguments, &["--config", &config]].concat()).unwrap();
        let hosts: String = (0..30).map(|n| format!("host{n} A 192.0.2.{n}\n")).collect();
        ordain.import(&format!(
            "$ORIGIN {ZONE}\n$TTL 300\n@ SOA ns1.example.net. admin 2026122901 3600 600 86400 300\n@ NS ns1.example.net.\n{hosts}"
        ));
        let zone = format!("/v2/zones/{}", ordain.read("/v2/zones")["zones"][0]["id"].as_str().unwrap());
        let backup = folder.path().join("backup.db").display().to_string();
        ordain.until_status(&zone, "ACTIVE");
        command(&["db", "backup", &backup]);
        command(&["pool", "recheck"]);
        add(&ordain, &zone, "lost");
        until("the change on the secondary", || records(port).iter().any(|line| line.starts_with("lost.")));

        ordain.kill();
        command(&["db", "restore", &backup]);
        ordain.start_again();
        if changes_at_once {
            add(&ordain, &zone, "later");
        }
        ordain.until_status(&zone, "ACTIVE");
        until("the restored records on the secondary", || records(port) == records(mdns));
    }
}

#[test]
fn zone_that_was_deleted_after_the_backup_gets_a_new_serial() {
    let mut cloud = Deployment::start(|mdns| vec![NameServer::start(Product::Bind, mdns)]);
    let (zone, backup) =
        (create_zone(&cloud.ordain, ZONE), cloud.folder().join("backup.db").display().to_string());
    cloud.settle(&zone, false);
    cloud.command(&["db", "backup", &backup]);
    add(&cloud.ordain, &zone, "lost");
    let lost = cloud.ordain.until_status(&zone, "ACTIVE")["serial"].as_u64();
    cloud.ordain.delete(&zone).is(202);
    cloud.settle(&zone, true);
    cloud.ordain.kill();
    assert!(cloud.command(&["db", "restore", &backup]).contains("will come back (1): example.org."));
    cloud.ordain.start_again();
    assert!(cloud.ordain.until_status(&zone, "ACTIVE")["serial"].as_u64() > lost);
    cloud.assert_equal_to_api(&zone, ZONE);
}

fn sign(cloud: &Deployment, zone: &str, extra: &[String]) {
    cloud.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true, "extra_dnskeys": extra})).is(200);
}

/// A deployment whose signed zone is held, because the restore has lost `change`. Also returns the zone's path.
fn held_after(change: impl FnOnce(&Deployment, &str)) -> (Deployment, String) {
    let mut cloud = Deployment::start(|mdns| vec![NameServer::start(Product::Bind, mdns)]);
    let (zone, backup) =
        (create_zone(&cloud.ordain, ZONE), cloud.folder().join("backup.db").display().to_string());
    sign(&cloud, &zone, &[]);
    cloud.settle(&zone, false);
    cloud.command(&["db", "backup", &backup]);
    change(&cloud, &zone);
    cloud.settle(&zone, false);
    cloud.ordain.kill();
    cloud.command(&["db", "restore", &backup, "--dnssec-keys", "backup"]);
    cloud.ordain.start_again();
    cloud.ordain.until_status(&zone, "ERROR");
    (cloud, zone)
}

#[test]
fn held_zone_gets_another_signers_key_again() {
    let foreign = [format!("257 3 13 {}A==", "B".repeat(85))];
    let (cloud, zone) = held_after(|cloud, zone| sign(cloud, zone, &foreign));
    let port = cloud.servers[0].dns().port;
    let before = keys(port);
    sign(&cloud, &zone, &foreign);
    cloud.settle(&zone, false);
    assert_eq!(keys(port), before);
}

#[test]
fn public_half_of_a_lost_key_ends_no_hold() {
    let (cloud, zone) = held_after(|cloud, zone| {
        cloud.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": false})).is(200);
        cloud.settle(zone, false);
        sign(cloud, zone, &[]);
    });
    let port = cloud.servers[0].dns().port;
    let before = records(port);
    sign(&cloud, &zone, &key_data(port));
    cloud.command(&["pool", "recheck"]);
    let is_decided = |_, found: &Value| found["status"] != "PENDING";
    assert_eq!(cloud.ordain.until(&zone, is_decided)["status"], "ERROR");
    assert_eq!(records(port), before);
}
