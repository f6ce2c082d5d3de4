//! Zones with stored DNAME conflicts on Knot, which refuses such data, and on BIND and NSD.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::nameservers::drivers::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::dnssec::{Changes, ORIGIN, output, transfer, verify};
use crate::support::nameserver::{NameServer, Product};
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::until;

/// The records, the DNAME's labels, and the labels and type of the hidden recordset.
const CASES: [(&str, &str, &str, &str); 4] = [
    ("old DNAME example.net.\nwww.old A 192.0.2.1", "old.", "www.old.", "A"),
    ("a.b.old A 192.0.2.1\nold DNAME example.net.\nold TXT beside", "old.", "a.b.old.", "A"),
    ("@ DNAME example.net.\nwww A 192.0.2.1", "", "www.", "A"),
    ("sub DNAME example.net.\nsub NS ns.example.net.\nns.sub A 192.0.2.1", "sub.", "sub.", "DNAME"),
];

fn start(database: Option<&str>, settings: &str) -> Deployment {
    let products = [Product::Knot, Product::Bind, Product::Nsd];
    Deployment::start_with(database, settings, |mdns| products.map(|one| NameServer::start(one, mdns)).into())
}

fn postgres() -> String {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(Postgres::shared().database())
}

/// Imports a zone, signs it unless `denial` is empty, and returns its path.
fn import(server: &Server, name: &str, records: &str, denial: &str) -> String {
    let file =
        format!("$ORIGIN {name}\n$TTL 300\n@ SOA ns.example.net. admin 1 3600 600 86400 60\n{records}\n");
    let task = server.import(&file);
    assert!(task["warnings"].to_string().contains("is not served"), "{task}");
    let zone = format!("/v2/zones/{}", task["zone_id"].as_str().unwrap());
    if !denial.is_empty() {
        server.put(&format!("{zone}/dnssec"), json!({"enabled": true, "denial": denial})).is(200);
    }
    zone
}

/// Checks that all servers have the same valid zone. Returns the names and types of its records.
fn followed(deployment: &Deployment, zone: &str, name: &str) -> BTreeSet<String> {
    let lower = |records: &[String]| records.iter().map(|line| line.to_lowercase()).collect::<BTreeSet<_>>();
    deployment.settle(zone, false);
    let records = transfer(deployment.ordain.dns().port, name);
    for server in &deployment.servers {
        assert_eq!(lower(&transfer(server.dns().port, name)), lower(&records), "{}", server.log());
    }
    let file = deployment.folder().join("transferred.zone");
    std::fs::write(&file, records.join("\n") + "\n").unwrap();
    output("/usr/sbin/nsd-checkzone", &format!("{name} {}", file.display()));
    if records.iter().any(|line| line.contains(" RRSIG ")) {
        verify(deployment.folder(), name, &records);
    }
    let set = |line: &String| {
        let fields: Vec<&str> = line.split(' ').collect();
        format!("{} {}", fields[0].to_lowercase(), fields[3])
    };
    records.iter().map(set).collect()
}

/// Each case loads, follows a change, and shows its hidden recordset once the conflict is gone.
fn conflicts_are_left_out(deployment: &Deployment, denial: &str) {
    let server = &deployment.ordain;
    let change = |zone: &str, item: Value| {
        server.post(&format!("{zone}/changesets"), json!({"changes": [item]})).is(202);
    };
    let names = [0, 1, 2, 3].map(|n| format!("case{n}{denial}.example."));
    let zones: Vec<String> =
        names.iter().zip(CASES).map(|(name, case)| import(server, name, case.0, denial)).collect();
    let cases = || zones.iter().zip(&names).zip(CASES);
    let expect_served = |is_served: bool| {
        for ((zone, name), (.., labels, kind)) in cases() {
            let sets = followed(deployment, zone, name);
            assert_eq!(sets.contains(&format!("{labels}{name} {kind}")), is_served, "{sets:?}");
        }
    };
    expect_served(false);
    for ((zone, name), _) in cases() {
        change(zone, json!({"op": "create", "name": name, "type": "TXT", "records": ["later"]}));
    }
    expect_served(false);
    assert!(deployment.command(&["pool", "verify"]).contains(" 0 differ, 0 not compared"));
    for ((zone, name), (_, dname, _, kind)) in cases() {
        let cause = if kind == "DNAME" { "NS" } else { "DNAME" };
        if cause == "NS" {
            change(zone, json!({"op": "delete", "name": format!("ns.sub.{name}"), "type": "A"}));
        }
        change(zone, json!({"op": "delete", "name": format!("{dname}{name}"), "type": cause}));
    }
    expect_served(true);
}

#[test]
fn unsigned_zones_load_and_follow() {
    conflicts_are_left_out(&start(None, ""), "");
}

#[test]
fn zones_with_nsec_load_and_follow() {
    conflicts_are_left_out(&start(None, ""), "nsec");
}

#[test]
fn zones_with_nsec3_load_and_follow() {
    conflicts_are_left_out(&start(None, ""), "nsec3");
}

#[test]
fn zones_load_and_follow_from_the_database() {
    let mut deployment = start(Some(&postgres()), "");
    let config = deployment.folder().join("ordain.toml");
    let settings = std::fs::read_to_string(&config).unwrap();
    deployment.ordain.kill();
    std::fs::write(&config, format!("mdns.answer_queries = false\n{settings}")).unwrap();
    deployment.ordain.start_again();
    conflicts_are_left_out(&deployment, "nsec3");
}

/// The zone is large enough for IXFR to pay, and for the cache of packed messages.
#[test]
fn large_zone_gets_ixfr_unless_hidden_names_are_affected() {
    let deployment = start(None, "zone_recordsets = -1\nzone_records = -1\n");
    let records =
        "$GENERATE 1-2100 host$ A 192.0.2.1\n$GENERATE 1-3 h$.old A 192.0.2.1\nold DNAME example.net.";
    let zone = import(&deployment.ordain, ORIGIN, records, "");
    let port = deployment.ordain.dns().port;
    followed(&deployment, &zone, ORIGIN);
    for (labels, kind, data, is_incremental, revealed) in [
        ("host1", "A", Some("192.0.2.2"), true, 0),
        ("h1.old", "A", Some("192.0.2.2"), false, 0),
        ("h2.old", "A", None, false, 0),
        ("old", "DNAME", Some("example.com."), true, 0),
        ("other", "DNAME", Some("example.com."), true, 0),
        ("old", "DNAME", None, false, 2),
        ("h1.old", "A", None, true, 1),
    ] {
        let serial = deployment.ordain.read(&zone)["serial"].take();
        let name = format!("{labels}.{ORIGIN}");
        let item = match data {
            Some(data) => json!({"op": "upsert", "name": name, "type": kind, "records": [data]}),
            None => json!({"op": "delete", "name": name, "type": kind}),
        };
        deployment.ordain.post(&format!("{zone}/changesets"), json!({"changes": [item]})).is(202);
        let sets = followed(&deployment, &zone, ORIGIN);
        assert_eq!(sets.iter().filter(|set| set.contains(".old.")).count(), revealed, "{name} {kind}");
        let ixfr = output("dig", &format!("@127.0.0.1 -p {port} +noall +answer {ORIGIN} IXFR={serial}"));
        assert_eq!(ixfr.lines().count() < 10, is_incremental, "{name} {kind}");
    }
}

#[test]
fn signed_zone_with_conflicts_follows_random_changes() {
    let deployment = start(None, "");
    let conflicts = "a DNAME example.net.\na.a A 192.0.2.1\nb.a DNAME example.net.\n_c.b.a TXT deep\n\
                     b NS ns.example.net.\nb DNAME example.net.\na._c DNAME example.net.\n*.a._c A 192.0.2.1";
    let zone = import(&deployment.ordain, ORIGIN, conflicts, "nsec3");
    let mut changes = Changes::new(1);
    for _ in 0..15 {
        followed(&deployment, &zone, ORIGIN);
        changes.make(&deployment.ordain, &zone);
    }
    followed(&deployment, &zone, ORIGIN);
    assert!(deployment.command(&["pool", "verify"]).contains(" 0 differ, 0 not compared"));
}

#[test]
fn secondary_zone_keeps_its_conflict() {
    let bind = crate::support::bind::Bind::start();
    let file = format!(
        "$TTL 300\n@ SOA ns.example.net. admin 1 3600 600 86400 60\n@ NS ns.example.net.\n{}\n",
        CASES[0].0
    );
    std::fs::write(bind.folder().join("theirs.zone"), file).unwrap();
    bind.control(&["addzone", "example.org", "{ type primary; file \"theirs.zone\"; };"]).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), crate::support::server::LOOPBACK_MASTERS);
    let zone = crate::nameservers::secondary::create(&server, &[bind.dns().to_string()]);
    crate::nameservers::secondary::until_serial(&server, &zone, 1);
    until("the hidden name to be transferred", || {
        transfer(server.dns().port, ORIGIN).iter().any(|line| line.starts_with("www.old."))
    });
}

#[test]
fn of_two_centrals_only_one_wins_a_conflict() {
    let (url, folders) = (postgres(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let servers = folders.each_ref().map(|folder| Server::on_database(folder.path(), &url));
    for n in 0..10 {
        let path = format!("{}/recordsets", create_zone(&servers[0], &format!("z{n}.{ORIGIN}")));
        let sets = [("old", "DNAME", "example.net."), ("www.old", "A", "192.0.2.1")];
        let mut statuses = std::thread::scope(|scope| {
            let threads = [0, 1].map(|at| {
                let ((labels, kind, data), api, path) = (sets[at], servers[at].api(), &path);
                let set = json!({"name": format!("{labels}.z{n}.{ORIGIN}"), "type": kind, "records": [data]});
                scope.spawn(move || api.post(path, &set).status)
            });
            threads.map(|thread| thread.join().unwrap())
        });
        statuses.sort_unstable();
        assert_eq!(statuses, [202, 400]);
    }
}
