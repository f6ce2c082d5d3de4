//! Real name servers after the database has gone back in time.

use std::collections::BTreeSet;
use std::fs;

use serde_json::json;

use crate::nameservers::drivers::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::dnssec::transfer;
use crate::support::nameserver::{CATALOG, NameServer, Product};
use crate::support::update::create_zone;
use crate::support::wait::until;

/// A zone, with the number of changes that it loses and of those that follow.
#[derive(Debug)]
pub(crate) struct Case {
    name: String,
    path: String,
    lost: usize,
    later: usize,
}

/// Creates a zone for each pair of counts: with a date serial and a time serial, signed and unsigned.
pub(crate) fn create_zones(cloud: &Deployment, counts: &[(usize, usize)]) -> Vec<Case> {
    let mut cases = Vec::new();
    for &(lost, later) in counts {
        for kind in ["date-plain", "date-signed", "time-plain", "time-signed"] {
            let name = format!("{kind}-{lost}-{later}.example.");
            let path = if kind.starts_with("date") {
                import(cloud, &name)
            } else {
                create_zone(&cloud.ordain, &name)
            };
            if kind.ends_with("signed") {
                cloud.ordain.put(&format!("{path}/dnssec"), json!({"enabled": true})).is(200);
            }
            cases.push(Case { name, path, lost, later });
        }
    }
    assert_served(cloud, &cases);
    cases
}

fn import(cloud: &Deployment, name: &str) -> String {
    let mut file =
        format!("$ORIGIN {name}\n$TTL 300\n@ SOA ns1.example.org. admin 2026122601 3600 600 86400 300\n");
    // With enough records, a change travels by IXFR.
    file.extend((0..30).map(|n| format!("host{n} A 192.0.2.{n}\n")));
    file += "@ NS ns1.example.org.\n";
    cloud.ordain.post("/v2/zones/tasks/imports", json!({"zonefile": file})).is(202);
    let found = cloud.ordain.until(&format!("/v2/zones?name={name}"), |_, list| list["zones"][0].is_object());
    format!("/v2/zones/{}", found["zones"][0]["id"].as_str().unwrap())
}

/// Adds `count` records to each zone, each under a serial of its own.
fn change(cloud: &Deployment, cases: &[Case], label: &str, count: impl Fn(&Case) -> usize) {
    for number in 0..cases.iter().map(&count).max().unwrap() {
        let changed: Vec<&Case> = cases.iter().filter(|case| number < count(case)).collect();
        for Case { name, path, .. } in &changed {
            let set =
                json!({"name": format!("{label}{number}.{name}"), "type": "A", "records": ["192.0.2.99"]});
            cloud.ordain.post(&format!("{path}/recordsets"), &set).is(202);
        }
        changed.iter().for_each(|case| cloud.settle(&case.path, false));
    }
}

pub(crate) fn make_lost_changes(cloud: &Deployment, cases: &[Case]) {
    change(cloud, cases, "lost", |case| case.lost);
}

pub(crate) fn make_later_changes(cloud: &Deployment, cases: &[Case]) {
    change(cloud, cases, "later", |case| case.later);
}

/// Asserts that mdns has the API's addresses, and every server the records of mdns, as soon as a zone is ACTIVE.
pub(crate) fn assert_served(cloud: &Deployment, cases: &[Case]) {
    let records =
        |port, zone| transfer(port, zone).iter().map(|line| line.to_lowercase()).collect::<BTreeSet<_>>();
    for Case { name, path, .. } in cases {
        // A signed zone gets further serials while its keys are introduced, so repeat until it is unchanged.
        let (wanted, served) = loop {
            let before = cloud.ordain.until_status(path, "ACTIVE");
            let wanted = records(cloud.ordain.dns().port, name);
            let served: Vec<_> =
                cloud.servers.iter().map(|server| records(server.dns().port, name)).collect();
            if cloud.ordain.read(path) == before {
                break (wanted, served);
            }
        };
        let list = cloud.ordain.read(&format!("{path}/recordsets?type=A&limit=1000"));
        let listed = list["recordsets"].as_array().unwrap().iter().map(|set| set["name"].as_str().unwrap());
        let addresses = wanted.iter().filter(|line| line.split_whitespace().nth(3) == Some("a"));
        let addresses: BTreeSet<&str> =
            addresses.map(|line| line.split_whitespace().next().unwrap()).collect();
        assert_eq!(addresses, listed.collect(), "{name} on mdns");
        assert_eq!(wanted.iter().any(|line| line.contains("rrsig")), name.contains("signed"));
        for (server, served) in cloud.servers.iter().zip(served) {
            assert_eq!(served, wanted, "{name} on {:?}\n{}", server.product, cloud.ordain.log());
        }
    }
}

/// Runs the cases with `ordain db backup`, and the manual's way to restore. `meanwhile` makes further lost changes.
pub(crate) fn restore_sqlite(cloud: &mut Deployment, cases: &[Case], meanwhile: impl FnOnce(&Deployment)) {
    let backup = cloud.folder().join("backup.db");
    cloud.command(&["db", "backup", backup.to_str().unwrap()]);
    make_lost_changes(cloud, cases);
    meanwhile(cloud);
    cloud.ordain.kill();
    for file in ["ordain.db-wal", "ordain.db-shm"] {
        fs::remove_file(cloud.folder().join(file)).unwrap();
    }
    fs::rename(backup, cloud.folder().join("ordain.db")).unwrap();
    cloud.ordain.start_again();
    make_later_changes(cloud, cases);
    assert_served(cloud, cases);
}

#[test]
fn bind_equals_a_restored_database() {
    let mut cloud = Deployment::start(|mdns| vec![NameServer::start(Product::Bind, mdns)]);
    let cases = create_zones(&cloud, &[(1, 1), (2, 0)]);
    restore_sqlite(&mut cloud, &cases, |_| {});
    let verified = cloud.command(&["pool", "verify"]);
    assert!(
        verified.contains("8 zones show no difference") && !verified.contains("only the serial"),
        "{verified}"
    );
}

#[test]
fn knot_keeps_its_zones_after_a_start_on_an_empty_database() {
    let mut cloud = Deployment::start(|mdns| vec![NameServer::start(Product::Knot, mdns)]);
    cloud.settle(&create_zone(&cloud.ordain, "example.org."), false);
    let (mdns, knot) = (cloud.ordain.dns().port, cloud.servers[0].dns().port);
    let serial = || transfer(mdns, CATALOG)[0].split(' ').nth(6).unwrap().parse::<u32>().unwrap();
    let (held, records) = (serial(), transfer(knot, "example.org."));
    cloud.ordain.kill();
    for file in ["ordain.db", "ordain.db-wal", "ordain.db-shm"] {
        fs::remove_file(cloud.folder().join(file)).unwrap();
    }
    cloud.command(&["db", "migrate"]);
    cloud.command(&["pool", "update", "--file", cloud.folder().join("pools.yaml").to_str().unwrap()]);
    cloud.ordain.start_again();
    until("the empty catalog", || transfer(mdns, CATALOG).iter().any(|line| line.contains(" SOA ")));
    assert!(serial() < held);
    // The refresh counts as failed, because the master is behind.
    cloud.servers[0].shell(&format!("knotc -c /etc/knot/knot.conf -b zone-refresh {CATALOG} || true"));
    assert_eq!(transfer(knot, "example.org."), records);
    cloud.settle(&create_zone(&cloud.ordain, "first.example."), false);
}

#[test]
fn verify_finds_and_repairs_other_records_and_unknown_zones() {
    let cloud = Deployment::start(|mdns| {
        [Product::PowerDns, Product::Nsd].map(|one| NameServer::start(one, mdns)).into()
    });
    let [zone, abandoned] =
        ["example.org.", "abandoned.example."].map(|name| create_zone(&cloud.ordain, name));
    let set = json!({"name": "WWW.example.org.", "type": "MX", "records": ["10 Mail.example.org."]});
    cloud.ordain.post(&format!("{zone}/recordsets"), &set).is(202);
    [&zone, &abandoned].iter().for_each(|zone| cloud.settle(zone, false));
    let database = format!("ordain: database: sqlite:{}/ordain.db\n", cloud.folder().display());
    assert_eq!(
        cloud.output(&["pool", "verify"]),
        (true, format!("2 zones show no difference, 0 differ, 0 not compared\n{database}"))
    );

    cloud.ordain.post_empty(&format!("{abandoned}/tasks/abandon")).is(204);
    let edit = "UPDATE records SET content = 'evil.example' WHERE type = 'MX'";
    cloud.servers[0]
        .shell(&format!("sqlite3 -cmd '.timeout 9000' /var/lib/powerdns/pdns.sqlite3 \"{edit}\""));
    let (passed, text) = cloud.output(&["pool", "verify"]);
    assert!(!passed && text.contains("missing: www.example.org. 3600 MX 10 mail.example.org."), "{text}");
    assert!(text.contains("extra:   www.example.org. 3600 MX 10 evil.example."), "{text}");
    assert_eq!(text.matches("has abandoned.example., which the database lacks\n").count(), 2, "{text}");

    let (passed, text) = cloud.output(&["pool", "verify", "--repair"]);
    assert!(!passed && text.contains("1 differ and are being repaired"), "{text}");
    cloud.settle(&zone, false);
    let (passed, text) = cloud.output(&["pool", "verify", "--remove-unknown"]);
    assert!(passed && text.contains(" 0 differ") && text.matches("lacks; removed").count() == 2, "{text}");
    assert_eq!(
        cloud.output(&["pool", "verify"]),
        (true, format!("1 zone shows no difference, 0 differ, 0 not compared\n{database}"))
    );
}

#[test]
fn verify_accepts_an_nsec3_zone_on_powerdns() {
    let cloud = Deployment::start(|mdns| vec![NameServer::start(Product::PowerDns, mdns)]);
    let zone = create_zone(&cloud.ordain, "example.org.");
    cloud.ordain.patch(&zone, json!({"ttl": 600})).is(202);
    cloud.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true, "denial": "nsec3"})).is(200);
    cloud.settle(&zone, false);
    assert!(cloud.command(&["pool", "verify"]).contains("1 zone shows no difference"));
}

#[test]
fn verify_removes_no_zone_that_it_cannot_save() {
    let settings = "[worker.xfr]\nmax_records = 1\n";
    let cloud =
        Deployment::start_with(None, settings, |mdns| vec![NameServer::start(Product::PowerDns, mdns)]);
    let zone = create_zone(&cloud.ordain, "lost.example.");
    cloud.settle(&zone, false);
    let database = rusqlite::Connection::open(cloud.folder().join("ordain.db")).unwrap();
    database
        .execute_batch("PRAGMA foreign_keys = ON; DELETE FROM zones WHERE name = 'lost.example.'")
        .unwrap();
    let remove = || cloud.output(&["pool", "verify", "--remove-unknown"]);
    let (passed, text) = remove();
    assert!(!passed && text.contains("lacks; not removed: it could not be saved"), "{text}");
    cloud.command(&["db", "recover", "lost.example.", "--dismiss"]);
    let (passed, text) = remove();
    assert!(passed && text.contains("lacks; removed"), "{text}");
}
