//! `db seal`, `db forget-key` and `pool update`, and the placeholder of an unreadable secret.

use serde_json::json;

use super::{MAIN, NEW, SECRET, SealedDatabase, WRONG, assert_has, signed_zone, tsig_key};
use crate::support::client::Client as _;
use crate::support::dnssec::{transfer, verify};
use crate::support::server::Server;
use crate::support::update::{create_key, create_zone};

fn add_record(server: &Server, zone: &str, name: &str) {
    let set = json!({"name": name, "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &set).is(202);
}

async fn stranded_keys_are_recovered(site: SealedDatabase) {
    let server = site.serve(&[MAIN]);
    let [good, stranded, deleted] =
        ["example.org.", "example.net.", "example.com."].map(|name| signed_zone(&server, name));
    create_key(&server, &good, &json!({"name": "update"}));
    let keys = server.read(&format!("{stranded}/dnssec"))["keys"][0]["dnskey"].clone();
    server.delete(&deleted).is(202);
    server.until(&deleted, |status, _| status == 404);
    drop(server);
    for zone in ["example.net.", "example.com."] {
        site.strand(zone, WRONG).await;
    }
    site.make_earlier().await;

    let server = site.serve(&[MAIN]);
    add_record(&server, &stranded, "www.example.net.");
    let status = server.until_status(&format!("{stranded}/nameservers/status"), "ERROR");
    assert_has(status["reason"].as_str().unwrap(), &["[secrets] keys"]);
    crate::support::wait::until("the key's name", || server.log().contains("the key main in [secrets] keys"));
    drop(server);
    let failure = site.run(&[NEW, MAIN], "db seal").unwrap_err();
    assert_has(
        &failure,
        &["2 secrets cannot be read", "the zone example.net.", "the deleted zone example.com."],
    );
    let rest = "SELECT secret AS t FROM dnssec_keys WHERE secret LIKE 'sealed:1:new:%' \
                UNION ALL SELECT secret FROM update_keys WHERE secret LIKE 'sealed:1:new:%'";
    assert_eq!(site.texts(rest).await.len(), 2);

    assert_eq!(site.run(&[MAIN, NEW, ("stray", WRONG.1)], "db seal").unwrap(), "4 secrets encrypted\n");
    assert_eq!(site.run(&[MAIN], "db seal").unwrap(), "0 secrets encrypted\n");
    let server = site.serve(&[MAIN]);
    add_record(&server, &stranded, "mail.example.net.");
    server.until_status(&stranded, "ACTIVE");
    let records = transfer(server.dns().port, "example.net.");
    verify(site.folder.path(), "example.net.", &records);
    assert!(records.iter().any(|line| line.starts_with("www.") && line.contains("RRSIG A")), "{records:?}");
    assert_eq!(server.read(&format!("{stranded}/dnssec"))["keys"][0]["dnskey"], keys);
}

#[tokio::test]
async fn dnssec_keys_under_two_keys_of_one_name_are_recovered() {
    stranded_keys_are_recovered(SealedDatabase::new(None)).await;
}

#[tokio::test]
async fn pool_update_never_replaces_an_encrypted_secret_with_plain_text() {
    let site = SealedDatabase::new(None);
    let file = site.folder.path().join("pools.yaml");
    let update = format!("pool update --file {}", file.display());
    let pools = "- name: default\n  description: one\n  ns_records: [{hostname: ns.example.org.}]\n  targets:\n  \
                 - type: pdns4\n    masters: [{host: 127.0.0.1, port: 5354}]\n    \
                 options: {host: 127.0.0.1, port: 1, api_endpoint: 'http://127.0.0.1:1', api_token: hunter2}\n";
    std::fs::write(&file, pools).unwrap();
    site.run(&[], &update).unwrap();
    assert_eq!(site.run(&[MAIN], "db seal").unwrap(), "1 secrets encrypted\n");
    let stored = async || site.texts("SELECT options AS t FROM pool_targets").await;
    let before = stored().await;
    assert!(!before[0].contains("hunter2"));
    for is_earlier in [false, true] {
        if is_earlier {
            site.make_earlier().await;
        }
        for keys in [&[][..], &[WRONG], &[NEW]] {
            assert_has(&site.run(keys, &update).unwrap_err(), &["[secrets] keys", "main"]);
            assert_eq!(stored().await, before);
        }
    }
    // Without the keys, an export has placeholders, and applying it keeps what they stand for.
    let exported = site.run(&[], "pool generate").unwrap();
    std::fs::write(&file, exported.replace("ns.example.org.", "ns2.example.org.")).unwrap();
    site.run(&[], &update).unwrap();
    assert_eq!(stored().await, before);
    assert_has(&site.run(&[MAIN], "pool generate").unwrap(), &["hunter2", "ns2.example.org."]);
}

#[tokio::test]
async fn text_that_resembles_a_placeholder_is_encrypted() {
    let site = SealedDatabase::new(None);
    let (server, text) = (site.serve(&[MAIN]), "lost:1:sealed:1:zz:text");
    let key = tsig_key(&server, &create_zone(&server, "example.org."), text);
    assert_eq!(server.read(&key)["secret"], text);
    assert!(site.texts("SELECT secret AS t FROM tsig_keys").await[0].starts_with("sealed:1:main:"));
    assert_eq!(site.run(&[MAIN], "db seal").unwrap(), "0 secrets encrypted\n");
    let foreign = format!("lost:1:{}", super::vault(&[NEW]).seal("elsewhere", SECRET).unwrap());
    server.patch(&key, json!({"secret": foreign})).is(400);
}

#[test]
fn lost_key_can_be_forgotten_and_found_again() {
    let site = SealedDatabase::new(None);
    let server = site.serve(&[MAIN]);
    let key = tsig_key(&server, &create_zone(&server, "example.org."), SECRET);
    drop(server);
    assert_has(&site.run(&[MAIN], "db forget-key main").unwrap_err(), &["remove it first"]);
    assert_has(&site.run(&[NEW], "db forget-key other").unwrap_err(), &["no key named other"]);
    assert_has(&site.run(&[NEW], "db forget-key main").unwrap_err(), &["1 secrets", "--force"]);
    let mut waiting = site.start("central", "api,central", &[NEW]);
    waiting.until_health(|report| report.contains("ordain db forget-key"));
    site.run(&[NEW], "db forget-key main --force").unwrap();
    waiting.until_ready();
    drop(waiting);

    let server = site.serve(&[NEW]);
    let renamed = server.patch(&key, json!({"name": "renamed"})).is(200).body;
    assert!(renamed["secret"].as_str().unwrap().starts_with("lost:1:"));
    drop(server);
    assert_has(&site.run(&[NEW], "db seal").unwrap_err(), &["TSIG key renamed", "a key named main"]);
    assert_eq!(site.serve(&[NEW, MAIN]).read(&key)["secret"], SECRET);
}

#[tokio::test]
async fn pending_import_survives_a_rotation() {
    let site = SealedDatabase::new(None);
    let server = site.serve(&[MAIN]);
    site.sql("CREATE TRIGGER no_lease BEFORE UPDATE ON tasks BEGIN SELECT RAISE(IGNORE); END").await;
    let file = "$ORIGIN example.org.\n$TTL 300\n@ SOA ns1 admin 7 3600 600 86400 300\nwww A 192.0.2.1\n";
    let body = json!({"zonefile": file, "dnssec": {"denial": "nsec3"}});
    let task = server.post("/v2/zones/tasks/imports", &body).is(202).body;
    drop(server);
    site.sql("DROP TRIGGER no_lease").await;
    assert_eq!(site.run(&[NEW, MAIN], "db seal").unwrap(), "1 secrets encrypted\n");

    let server = site.serve(&[NEW]);
    let path = format!("/v2/zones/tasks/imports/{}", task["id"].as_str().unwrap());
    let done = server.until_complete(&path);
    let dnssec = format!("/v2/zones/{}/dnssec", done["zone_id"].as_str().unwrap());
    assert_eq!(server.read(&dnssec)["denial"], "nsec3");
}

mod postgres {
    use super::{SealedDatabase, stranded_keys_are_recovered};
    use crate::support::postgres::Postgres;

    #[tokio::test]
    async fn dnssec_keys_under_two_keys_of_one_name_are_recovered() {
        stranded_keys_are_recovered(SealedDatabase::new(Some(Postgres::shared().database().await))).await;
    }
}
