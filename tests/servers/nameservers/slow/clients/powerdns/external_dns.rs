//! Replays external-dns's `pdns` provider. Each PATCH carries the listed zone, and one kind of change.

use serde_json::{Value, json};

use super::super::setup::Setup;
use super::resolver;
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{ZONES, contents, delete, replace, rrset, with};

const OWNER: &str =
    "\"heritage=external-dns,external-dns/owner=default,external-dns/resource=ingress/web/app\"";

#[test]
fn creates_updates_and_deletes_endpoints_with_their_owners() {
    let (setup, api) = Setup::with_token("external-dns", &[ORIGIN], "");
    let send = |changetype: &str, endpoints: &[(&str, &str, &str)]| {
        let zone = api.read(ZONES)[0].clone();
        let path = format!("{ZONES}/{}", zone["id"].as_str().unwrap());
        let ttl = if changetype == "REPLACE" { 300 } else { 0 };
        let set = |(name, kind, target): &(&str, &str, &str)| json!({"name": name, "type": kind, "ttl": ttl, "changetype": changetype, "records": [{"content": target}]});
        api.patch(&path, with(zone, "rrsets", endpoints.iter().map(set).collect::<Value>())).is(204);
        // The next round must find what this one wrote, or it would write it again.
        let read = api.read(&path);
        for (name, kind, target) in endpoints {
            let wanted = if changetype == "REPLACE" { vec![*target] } else { Vec::new() };
            assert_eq!(contents(&rrset(&read, name, kind)["records"]), wanted);
        }
    };
    let served = |endpoints: &[(&str, &str, &str)]| {
        let records: Vec<_> =
            endpoints.iter().map(|(name, kind, target)| format!("{name} 300 {kind} {target}")).collect();
        setup.assert_publishes(ORIGIN, &records);
    };
    let mut endpoints = [
        ("*.apps.example.org.", "A", "192.0.2.1"),
        ("a-*.apps.example.org.", "TXT", OWNER),
        ("cname-www.example.org.", "TXT", OWNER),
        ("www.example.org.", "CNAME", "balancer.example.net."),
    ];
    send("REPLACE", &endpoints);
    served(&endpoints);
    endpoints[0].2 = "192.0.2.2";
    send("REPLACE", &endpoints[..2]);
    // A deletion is repeated if its response is lost.
    send("DELETE", &endpoints[2..]);
    send("DELETE", &endpoints[2..]);
    served(&endpoints[..2]);
}

/// It sends a CNAME at the apex as an ALIAS, and deletes the old type after it has created the new one.
#[test]
fn apex_is_switched_to_an_alias_and_back() {
    let (setup, api) = Setup::with_token("external-dns", &[ORIGIN], &resolver::start());
    let address = [replace(ORIGIN, "A", &["192.0.2.1"])];
    let alias = [replace(ORIGIN, "ALIAS", &["balancer.example.net."])];
    let serves = |address: &str| setup.assert_publishes(ORIGIN, &[format!("{ORIGIN} 300 A {address}")]);
    api.patch_rrsets(ORIGIN, &address).is(204);
    serves("192.0.2.1");

    api.patch_rrsets(ORIGIN, &alias).is(204);
    api.patch_rrsets(ORIGIN, &[delete(ORIGIN, "A")]).is(204);
    resolver::until_served(&setup);
    // The next round finds what it wants, and no address to delete.
    assert_eq!(contents(&api.rrset(ORIGIN, ORIGIN, "ALIAS")["records"]), ["balancer.example.net."]);
    assert!(api.rrset(ORIGIN, ORIGIN, "A").is_null());
    api.patch_rrsets(ORIGIN, &[replace(ORIGIN, "ALIAS", &["other.example.net."])]).is(204);
    serves(&resolver::ADDRESS.to_string());

    api.patch_rrsets(ORIGIN, &address).is(204);
    serves("192.0.2.1");
    api.patch_rrsets(ORIGIN, &[delete(ORIGIN, "ALIAS")]).is(204);
    serves("192.0.2.1");
}
