//! Which processes wait for their keys, and which serve.

use hickory_proto::rr::RecordType;

use super::{MAIN, NEW, SECRET, SealedDatabase, WRONG, assert_has, signed_zone, tsig_key};
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::update::create_zone;

#[test]
fn central_with_other_keys_waits_even_before_the_first_secret() {
    let site = SealedDatabase::new(None);
    let _server = site.serve(&[MAIN]);
    assert_has(&site.held_back("central", &[WRONG]), &["the key main in [secrets] keys is not"]);
    assert_has(&site.held_back("central", &[NEW]), &["has none of the keys", "(main)"]);
    assert_has(&site.held_back("central", &[]), &["has none of the keys", "(main)"]);
}

#[tokio::test]
async fn wrong_key_is_not_recorded_for_the_secrets_of_an_earlier_release() {
    let site = SealedDatabase::new(None);
    signed_zone(&site.serve(&[MAIN]), "example.org.");
    site.make_earlier().await;
    assert_has(&site.held_back("central", &[WRONG]), &["the key main in [secrets] keys opens none"]);
    for keys in [&[NEW][..], &[]] {
        assert_has(&site.held_back("central", keys), &["has none of the keys", "(main)"]);
        assert!(site.run(keys, "db seal").is_err());
    }
    assert!(site.texts("SELECT name AS t FROM secret_keys").await.is_empty());
    site.serve(&[MAIN]);
    assert_eq!(site.texts("SELECT name AS t FROM secret_keys").await, ["main"]);
}

#[tokio::test]
async fn secret_of_a_long_gone_key_does_not_stop_an_upgrade() {
    let site = SealedDatabase::new(None);
    let server = site.serve(&[MAIN]);
    for name in ["example.org.", "example.net."] {
        signed_zone(&server, name);
    }
    drop(server);
    site.strand("example.net.", ("gone", 9)).await;
    site.make_earlier().await;
    let server = site.serve(&[MAIN]);
    crate::support::wait::until("the warning", || server.log().contains("encrypted with a key named gone"));
}

#[tokio::test]
async fn mdns_needs_keys_only_for_tsig_secrets() {
    let site = SealedDatabase::new(None);
    let server = site.serve(&[MAIN]);
    let (zone, dns) = (signed_zone(&server, "example.org."), server.dns());
    drop(server);
    let mdns = site.start("mdns", "mdns", &[]);
    crate::support::wait::until("mdns", || mdns.log().contains("mounted"));
    assert_eq!(answer(&dns, "example.org.", RecordType::SOA, false).await.unwrap().len(), 1);
    drop(mdns);
    assert_has(&site.held_back("mdns", &[WRONG]), &["the key main in [secrets] keys is not"]);

    tsig_key(&site.serve(&[MAIN]), &zone, SECRET);
    assert_has(&site.held_back("mdns", &[]), &["has none of the keys", "(main)"]);
}

#[test]
fn keys_rotate_process_by_process() {
    let site = SealedDatabase::new(None);
    let mut server = site.serve(&[MAIN]);
    let key = tsig_key(&server, &create_zone(&server, "example.org."), SECRET);
    for (step, keys) in [&[MAIN, NEW][..], &[NEW, MAIN], &[NEW]].into_iter().enumerate() {
        if keys == [NEW] {
            assert_has(&site.held_back("central", keys), &["lacks the key main"]);
            assert_eq!(site.run(&[NEW, MAIN], "db seal").unwrap(), "3 secrets encrypted\n");
        }
        site.start(&format!("central{step}"), "api,central", keys).until_ready();
        // The other process still has the keys of the step before, and stores a secret with them.
        signed_zone(&server, &format!("step{step}.example."));
        drop(server);
        server = site.serve(keys);
        assert_eq!(server.read(&key)["secret"], SECRET);
    }
    assert_has(&site.held_back("central", &[MAIN]), &["lacks the key new"]);
    assert_has(&site.run(&[NEW], "db forget-key main").unwrap(), &["0 secrets"]);
}

#[test]
fn running_central_that_is_left_behind_reports_it_and_stores_no_secret() {
    let site = SealedDatabase::new(None);
    let mut central = site.start("central", "api,central", &[]);
    central.until_ready();
    let server = site.serve(&[]);
    let zone = create_zone(&server, "example.org.");
    let key = tsig_key(&server, &zone, SECRET);
    assert_eq!(site.run(&[MAIN], "db seal").unwrap(), "1 secrets encrypted\n");

    server.patch(&key, serde_json::json!({"secret": "b3RoZXI="})).is(503);
    server.put(&format!("{zone}/dnssec"), serde_json::json!({"enabled": true})).is(503);
    assert_has(&central.until_health(|report| report != "OK"), &["[secrets] keys", "(main)"]);
    site.run(&[], "db forget-key main --force").unwrap();
    central.until_ready();
}
