//! Dynamic updates (RFC 2136) from nsupdate, and signed queries from dig.

use std::io::Write as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::client::Client as _;
use crate::support::server::{Server, run};
use crate::support::update::{create_key, create_zone, race};

/// A deployment with the zone `example.org.`.
pub(crate) struct Fixture {
    pub(crate) server: Server,
    pub(crate) zone: String,
    folder: TempDir,
}

impl Fixture {
    pub(crate) fn start(settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve_natively(folder.path(), settings);
        let zone = create_zone(&server, "example.org.");
        server.until_status(&zone, "ACTIVE");
        Self { server, zone, folder }
    }

    /// Creates a key and returns it as the argument of `-y`.
    fn key(&self, zone: &str, body: &Value) -> String {
        format!("hmac-sha256:{}:{}", body["name"].as_str().unwrap(), create_key(&self.server, zone, body))
    }

    /// Runs nsupdate on commands separated by `;`. Returns what it prints, which is nothing after success.
    fn nsupdate(&self, options: &[&str], commands: &str) -> String {
        let mut child = Command::new("nsupdate")
            .args(["-t", "60", "-u", "60"])
            .args(options)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let script =
            format!("server 127.0.0.1 {}\n{}\nsend\n", self.server.dns().port, commands.replace(';', "\n"));
        child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.success(), text.is_empty(), "{commands}: {text}\n{}", self.server.log());
        text.trim().to_owned()
    }

    /// Updates `example.org.`. Returns the response code, or all that nsupdate prints if it has more to complain about.
    fn update(&self, key: &str, commands: &str) -> String {
        match self.nsupdate(&["-y", key], &format!("zone example.org.;{commands}")).as_str() {
            "" => "NOERROR".to_owned(),
            text => text.strip_prefix("update failed: ").unwrap_or(text).to_owned(),
        }
    }

    fn dig(&self, key: &str, query: &str) -> String {
        let mut dig = Command::new("dig");
        dig.args(["@127.0.0.1", "-p", &self.server.dns().port.to_string(), "+time=30", "-y", key]);
        String::from_utf8(dig.args(query.split(' ')).output().unwrap().stdout).unwrap()
    }

    /// The zone's recordsets without SOA and NS, each as `NAME TTL TYPE RECORDS`.
    pub(crate) fn records(&self) -> Vec<String> {
        let list = self.server.read(&format!("{}/recordsets?limit=max", self.zone));
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let sets = list["recordsets"].as_array().unwrap().iter();
        let print = |set: &Value| {
            let records: Vec<String> = set["records"].as_array().unwrap().iter().map(text).collect();
            format!("{} {} {} {}", text(&set["name"]), set["ttl"], text(&set["type"]), records.join(","))
        };
        let mut lines: Vec<_> =
            sets.filter(|set| set["type"] != "SOA" && set["type"] != "NS").map(print).collect();
        lines.sort();
        lines
    }

    fn history(&self) -> Vec<Value> {
        let path = format!("{}/changes?sort_dir=asc&limit=max", self.zone);
        let changes = self.server.read(&path)["changes"].as_array().unwrap().clone();
        changes.into_iter().filter(|change| change["user_id"].to_string().contains("update-key")).collect()
    }
}

#[test]
fn nsupdate_changes_records_over_udp_and_tcp() {
    let fixture = Fixture::start("");
    let key = fixture.key(&fixture.zone, &json!({"name": "dhcp-key"}));
    // Without a `zone` command, nsupdate finds the zone with a signed SOA query.
    let add = "add pc.example.org. 300 A 192.0.2.1;add pc.example.org. 300 A 192.0.2.2;\
               add example.org. 600 MX 10 pc.example.org.;add pc.example.org. 300 TXT \"two words\" more";
    assert_eq!(fixture.nsupdate(&["-y", &key], add), "");
    let expected = [
        "example.org. 600 MX 10 pc.example.org.",
        "pc.example.org. 300 A 192.0.2.1,192.0.2.2",
        "pc.example.org. 300 TXT \"two words\" \"more\"",
    ];
    assert_eq!(fixture.records(), expected);
    let change = "del pc.example.org. A 192.0.2.1;del pc.example.org. TXT;del example.org.";
    assert_eq!(fixture.nsupdate(&["-v", "-y", &key], change), "");
    assert_eq!(fixture.records(), ["pc.example.org. 300 A 192.0.2.2"]);
    fixture.server.until_status(&fixture.zone, "ACTIVE");
    assert_eq!(fixture.dig(&key, "+short pc.example.org A"), "192.0.2.2\n");
    assert_ne!(fixture.dig(&key, "+short example.org NS"), "", "deleting the apex leaves its NS records");
    let history = fixture.history();
    assert_eq!(history.len(), 2, "{history:#?}");
    assert!(history.iter().all(|change| change["user_id"] == "update-key:dhcp-key"), "{history:#?}");

    // A DHCP server claims a name, renews it and releases it (RFC 4703).
    let id = "lease.example.org. DHCID AAIBY2/AuCccgoJbsaxcQc9TUapptP69lOjxfNuVAA2kjEA=";
    let claim =
        format!("prereq nxdomain lease.example.org.;ttl 60;add lease.example.org. A 192.0.2.7;add {id}");
    assert_eq!(fixture.update(&key, &claim), "NOERROR");
    assert_eq!(fixture.update(&key, &claim), "YXDOMAIN");
    let renew = format!("prereq yxrrset {id};del lease.example.org. A;add lease.example.org. 60 A 192.0.2.8");
    assert_eq!(fixture.update(&key, &renew.replace("AAIBY2", "AAIBY3")), "NXRRSET");
    assert_eq!(fixture.update(&key, &renew), "NOERROR");
    assert_eq!(fixture.records()[0], "lease.example.org. 60 A 192.0.2.8");
    assert_eq!(fixture.update(&key, &format!("prereq yxrrset {id};del lease.example.org.")), "NOERROR");
    assert_eq!(fixture.records(), ["pc.example.org. 300 A 192.0.2.2"]);
}

#[test]
fn rejected_updates_change_nothing() {
    let fixture = Fixture::start("[central]\nmin_ttl = 30\n[central.quotas]\nrecordset_records = 2\n");
    let (server, zone) = (&fixture.server, &fixture.zone);
    let all = fixture.key(zone, &json!({"name": "all"}));
    let acme = fixture.key(zone, &json!({"name": "acme", "names": ["_acme-challenge.*"], "types": ["TXT"]}));
    assert_eq!(fixture.update(&all, "add www.example.org. 60 A 192.0.2.1"), "NOERROR");
    let before = fixture.records();

    let good = "add _acme-challenge.example.org. 60 TXT token";
    for (key, commands, expected) in [
        (&acme, "add www.example.org. 60 TXT token", "REFUSED"),
        (&acme, "add _acme-challenge.example.org. 60 CNAME example.net.", "REFUSED"),
        (&acme, "del www.example.org.", "REFUSED"),
        (&all, "prereq yxdomain none.example.org.", "NXDOMAIN"),
        (&all, "prereq nxdomain www.example.org.", "YXDOMAIN"),
        (&all, "prereq nxrrset www.example.org. A", "YXRRSET"),
        (&all, "prereq yxrrset www.example.org. AAAA", "NXRRSET"),
        (&all, "add www.example.net. 60 A 192.0.2.1", "NOTZONE"),
        (&all, "add low.example.org. 29 A 192.0.2.1", "REFUSED"),
        (&all, "add www.example.org. 60 A 192.0.2.2;add www.example.org. 60 A 192.0.2.3", "REFUSED"),
        (&all, "add example.org. 60 NS ns.example.net.", "REFUSED"),
        (&all, "add *.example.org. 60 NS ns.example.net.", "REFUSED"),
        (&all, "add example.org. 60 DNSKEY 256 3 13 AAAA", "REFUSED"),
    ] {
        assert_eq!(fixture.update(key, &format!("{good};{commands}")), expected, "{commands}");
    }
    assert_eq!(fixture.nsupdate(&[], &format!("zone example.org.;{good}")), "update failed: REFUSED");
    assert!(fixture.update("hmac-sha256:all:d3Jvbmc=", good).contains("BADSIG"));
    assert!(fixture.update("hmac-sha256:unknown:d3Jvbmc=", good).contains("BADKEY"));
    let id = zone.rsplit('/').next().unwrap();
    let transfer_key = json!({"name": "xfr", "algorithm": "hmac-sha256", "secret": "c2VjcmV0IG9mIHNpeHRlZW4=", "scope": "ZONE", "resource_id": id});
    server.post("/v2/tsigkeys", &transfer_key).is(201);
    assert_eq!(fixture.update("hmac-sha256:xfr:c2VjcmV0IG9mIHNpeHRlZW4=", good), "REFUSED");

    assert_eq!((fixture.records(), fixture.history().len()), (before, 1));
    assert_eq!(fixture.update(&acme, good), "NOERROR");
    for reason in [
        "is not among the key's names",
        "www.example.org. A: Quota exceeded for recordset_records. The limit is 2 ",
        "[central.quotas]",
    ] {
        crate::support::wait::until(reason, || server.log().contains(reason));
    }
}

#[test]
fn key_opens_only_its_zone_and_only_while_it_exists() {
    let fixture = Fixture::start("mdns.allow_transfer = []\nmdns.answer_queries = false\n");
    let (server, zone) = (&fixture.server, &fixture.zone);
    let (child, other) = (create_zone(server, "child.example.org."), create_zone(server, "example.net."));
    // Key names are chosen per zone, so they may repeat.
    let [key, child_key] = [zone, &child].map(|zone| fixture.key(zone, &json!({"name": "same"})));
    assert_eq!(fixture.nsupdate(&["-y", &key], "add a.b.example.org. 60 A 192.0.2.1"), "");
    assert_eq!(fixture.nsupdate(&["-y", &child_key], "add a.child.example.org. 60 A 192.0.2.2"), "");
    for zone in [zone, &child, &other] {
        server.until_status(zone, "ACTIVE");
    }
    let transfer = fixture.dig(&key, "example.org AXFR");
    assert!(transfer.contains("192.0.2.1") && !transfer.contains("verify"), "{transfer}");
    for (key, name) in [(&key, "child.example.org"), (&key, "example.net"), (&child_key, "example.org")] {
        assert!(fixture.dig(key, &format!("{name} AXFR")).contains("Transfer failed"), "{name}");
        let answer = fixture.nsupdate(&["-y", key], &format!("zone {name};add x.{name} 60 A 192.0.2.3"));
        assert!(answer.contains("NOTAUTH"), "{name}: {answer}");
    }
    assert_eq!(fixture.update(&key, "add x.child.example.org. 60 A 192.0.2.3"), "REFUSED");

    let keys = server.read(&format!("{zone}/update_keys"));
    let id = keys["update_keys"][0]["id"].as_str().unwrap();
    server.delete(&format!("{zone}/update_keys/{id}")).is(204);
    assert!(fixture.update(&key, "del a.b.example.org.").contains("NOTAUTH"));
    assert_eq!(fixture.records().len(), 1);
    crate::support::wait::until("mdns to drop the key", || {
        fixture.dig(&key, "example.org AXFR").contains("BADKEY")
    });
}

#[test]
fn secrets_are_encrypted_and_survive_key_rotation() {
    let [old, new] = ["old:A", "new:B"].map(|start| format!("{start}{}=", "A".repeat(42)));
    let mut fixture = Fixture::start(&format!("secrets.keys = [\"{old}\"]\n"));
    let key = fixture.key(&fixture.zone, &json!({"name": "sealed"}));
    fixture.server.kill();
    let folder = fixture.folder.path();
    for file in ["ordain.db", "ordain.db-wal"] {
        let stored = std::fs::read(folder.join(file)).unwrap_or_default();
        assert!(!String::from_utf8_lossy(&stored).contains(key.rsplit(':').next().unwrap()), "{file}");
    }
    let config = folder.join("ordain.toml");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, text.replace(&old, &format!("{new}\", \"{old}"))).unwrap();
    run(&["db", "seal", "--config", &config.to_string_lossy()]).unwrap();
    std::fs::write(&config, text.replace(&old, &new)).unwrap();
    fixture.server.start_again();
    assert_eq!(fixture.update(&key, "add www.example.org. 60 A 192.0.2.1"), "NOERROR");
}

#[tokio::test]
async fn concurrent_updates_are_atomic() {
    let folder = tempfile::tempdir().unwrap();
    race(&Server::serve_natively(folder.path(), "")).await;
}
