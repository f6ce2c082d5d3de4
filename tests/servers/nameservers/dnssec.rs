//! Zones that Ordain signs, checked by BIND's and ldns's verifiers, by BIND as a secondary, and by Unbound.

use std::process::Command;

use serde_json::json;

use crate::nameservers::drivers::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, change_and_verify, output, transfer, verify};
use crate::support::nameserver::{NameServer, Product};
use crate::support::server::{Server, run};
use crate::support::unbound::Unbound;
use crate::support::update::create_zone;

fn with_bind() -> Deployment {
    Deployment::start(|mdns| vec![NameServer::start(Product::Bind, mdns)])
}

/// After each change, BIND must hold the same records. Most must have reached it by IXFR.
pub(crate) fn random_changes(denial: &str, count: usize) {
    let deployment = with_bind();
    let (zone, bind) = (create_zone(&deployment.ordain, ORIGIN), &deployment.servers[0]);
    deployment.settle(&zone, false);
    bind.shell("rndc -s 192.0.2.11 -p 953 -k /etc/bind/rndc.key trace 3");
    change_and_verify(&deployment.ordain, &zone, denial, count, |records| {
        let sorted = |records: &[String]| {
            records.iter().map(|line| line.to_lowercase()).collect::<std::collections::BTreeSet<_>>()
        };
        assert_eq!(sorted(&transfer(bind.dns().port, ORIGIN)), sorted(records));
    });
    let log = bind.log();
    assert!(log.matches("got incremental response").count() >= count * 3 / 4, "{log}");
    assert!(!log.contains("failed while receiving responses"), "{log}");
}

#[test]
fn changes_verify_with_nsec() {
    random_changes("nsec", 20);
}

#[test]
fn changes_verify_with_nsec3() {
    random_changes("nsec3", 21);
}

#[test]
fn unbound_validates_our_server_and_bind() {
    let deployment = with_bind();
    let server = &deployment.ordain;
    let (zone, child) = (create_zone(server, ORIGIN), create_zone(server, "plain.example.org."));
    for (name, kind, data) in
        [("www", "A", "192.0.2.1"), ("*.w", "TXT", "any"), ("a.b.c", "CNAME", "www.example.org.")]
    {
        let set = json!({"name": format!("{name}.{ORIGIN}"), "type": kind, "records": [data]});
        server.post(&format!("{zone}/recordsets"), &set).is(202);
    }
    deployment.settle(&child, false);
    for denial in ["nsec", "nsec3"] {
        let options =
            json!({"enabled": true, "denial": denial, "algorithm": "ed25519", "key_scheme": "split"});
        let status = server.put(&format!("{zone}/dnssec"), &options).is(200).body;
        deployment.settle(&zone, false);
        let anchor = format!("{ORIGIN} DNSKEY {}", status["keys"][0]["dnskey"].as_str().unwrap());
        for port in [server.dns().port, deployment.servers[0].dns().port] {
            let unbound = Unbound::start(port, &anchor, &[ORIGIN, "plain.example.org."]);
            for (query, verdict) in [
                ("www.example.org A", "NOERROR ad"),
                ("www.example.org MX", "NOERROR ad"),
                ("x.y.w.example.org TXT", "NOERROR ad"),
                ("z.w.example.org A", "NOERROR ad"),
                ("b.c.example.org A", "NOERROR ad"),
                ("a.b.c.example.org A", "NOERROR ad"),
                ("nope.example.org A", "NXDOMAIN ad"),
                ("plain.example.org SOA", "NOERROR"),
            ] {
                assert_eq!(unbound.verdict(query), verdict, "{query} with {denial} from port {port}");
            }
        }
    }
}

/// Signs a zone whose TTL is a second, on these servers. Returns the zone's path.
fn sign_on(start: impl FnOnce(u16) -> Vec<NameServer>) -> (Deployment, String) {
    let deployment = Deployment::start_with(None, "[dnssec]\nmargin = \"0s\"\n", start);
    let zone = crate::support::update::create_zone_with_ttl(&deployment.ordain, ORIGIN, 1);
    deployment.settle(&zone, false);
    deployment.ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
    (deployment, zone)
}

#[test]
fn offered_ds_validates_on_each_kind_of_server() {
    let (deployment, zone) =
        sign_on(|mdns| Product::ALL.map(|product| NameServer::start(product, mdns)).into());
    let status = deployment.ordain.until(&format!("{zone}/dnssec"), |_, status| status["ds"][0].is_string());
    for server in &deployment.servers {
        let unbound = Unbound::start(server.dns().port, status["ds"][0].as_str().unwrap(), &[ORIGIN]);
        let verdicts =
            ["example.org NS", "example.org MX", "nope.example.org A"].map(|query| unbound.verdict(query));
        assert_eq!(verdicts, ["NOERROR ad", "NOERROR ad", "NXDOMAIN ad"], "{:?}", server.product);
    }
}

#[test]
fn powerdns_without_dnssec_gets_no_ds() {
    let (deployment, zone) =
        sign_on(|mdns| vec![NameServer::start_with(Product::PowerDns, mdns, false, "gsqlite3-dnssec=no\n")]);
    let status = deployment.ordain.until(&format!("{zone}/dnssec"), |_, status| status["error"].is_string());
    let (action, server) = (status["next_step"]["action"].as_str().unwrap(), deployment.servers[0].dns());
    assert!(action.contains(&server.to_string()) && action.contains("gsqlite3-dnssec=yes"), "{status}");
    assert_eq!((&status["state"], &status["ds"]), (&json!("signing"), &json!([])));
}

/// Below an insecure delegation, a signed zone needs no delegation of its own.
#[test]
fn signed_child_of_an_unsigned_parent_is_insecure() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "");
    let names = [ORIGIN, "plain.example.org.", "kid.plain.example.org."];
    let zones = names.map(|name| create_zone(&server, name));
    let sign = |zone: &str| server.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200).body;
    let key = sign(&zones[0])["keys"][0]["dnskey"].as_str().unwrap().to_owned();
    sign(&zones[2]);
    for zone in &zones {
        server.until_status(zone, "ACTIVE");
    }
    let port = server.dns().port;
    let unbound = Unbound::start(port, &format!("{ORIGIN} DNSKEY {key}"), &names);
    assert_eq!(unbound.verdict("kid.plain.example.org SOA"), "NOERROR");
    assert_eq!(unbound.verdict("kid.plain.example.org DS"), "NOERROR");

    // BIND's validator starts from the child's signatures, and asks for its DS records.
    let (fields, public) = key.rsplit_once(' ').unwrap();
    let anchors = folder.path().join("anchors.conf");
    std::fs::write(&anchors, format!("trust-anchors {{ {ORIGIN} static-key {fields} \"{public}\"; }};"))
        .unwrap();
    let options = format!("@127.0.0.1 -p {port} -a {} +root={ORIGIN}", anchors.display());
    let said = output("delv", &format!("{options} kid.plain.example.org SOA"));
    assert!(said.contains("; unsigned answer"), "{said}");
}

/// Also the command line, and the keys' dependence on `[secrets] keys`.
#[test]
fn lost_sealing_key_keeps_the_previous_version() {
    let folder = tempfile::tempdir().unwrap();
    let [first, other] = ["first:A", "other:B"].map(|start| format!("\"{start}{}=\"", "A".repeat(42)));
    let mut server = Server::serve_natively(folder.path(), &format!("secrets.keys = [{first}]\n"));
    let zone = create_zone(&server, ORIGIN);
    let url = format!("http://{}", server.api());
    let command =
        |words: &str| run(&[&["zone"], &words.split(' ').collect::<Vec<_>>()[..], &["--url", &url]].concat());
    let shown = command("dnssec enable example.org --denial nsec3 --wait").unwrap();
    assert!(shown.contains("signing") && shown.contains("csk   ecdsap256sha256  active"), "{shown}");
    assert!(command("history example.org").unwrap().contains("switched on"));
    assert!(command("dnssec rollover example.org").unwrap_err().contains("already changing"));
    let database = folder.path().join("ordain.db");
    let secrets =
        Command::new("sqlite3").arg(database).arg("SELECT secret FROM dnssec_keys").output().unwrap();
    assert!(secrets.stdout.starts_with(b"sealed:1:first:"));

    let config = folder.path().join("ordain.toml");
    let stop_and_replace = |server: &mut Server, from: &str, to: &str| {
        server.kill();
        std::fs::write(&config, std::fs::read_to_string(&config).unwrap().replace(from, to)).unwrap();
    };
    let sorted = |server: &Server| {
        transfer(server.dns().port, ORIGIN).into_iter().collect::<std::collections::BTreeSet<_>>()
    };
    let before = sorted(&server);
    stop_and_replace(&mut server, &first, &other);
    run(&["db", "forget-key", "first", "--force", "--config", &config.to_string_lossy()]).unwrap();
    server.start_again();
    let set = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &set).is(202);
    let status = server.until_status(&format!("{zone}/nameservers/status"), "ERROR");
    assert!(
        status["reason"].as_str().unwrap().contains("signing failed: the private key with tag"),
        "{status}"
    );
    assert_eq!(sorted(&server), before);

    stop_and_replace(&mut server, &other, &format!("{other}, {first}"));
    server.start_again();
    command("dnssec enable example.org").unwrap();
    server.until_status(&zone, "ACTIVE");
    assert_eq!(server.read(&format!("{zone}/dnssec"))["error"], json!(null));
    let records = transfer(server.dns().port, ORIGIN);
    verify(folder.path(), ORIGIN, &records);
    assert!(records.iter().any(|line| line.starts_with("www.")));
}
