//! Replays DNSControl's POWERDNS provider. Its library sends every member, with null or zero for those that are unset.

use serde_json::{Value, json};

use super::super::setup::Setup;
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{NAME_SERVERS, ZONES, contents, delete, replace, rrset, with};

#[test]
fn creates_a_zone_and_pushes_deletions_before_changes() {
    let (setup, api) = Setup::with_token("project", &[], "");
    let path = format!("{ZONES}/{ORIGIN}");
    let push = |status: u16, rrsets: &[Value]| {
        let rrsets: Vec<_> = rrsets.iter().map(|set| with(set.clone(), "comments", Value::Null)).collect();
        let body = json!({"name": "", "type": "Zone", "nameservers": [], "rrsets": rrsets});
        api.patch(&path, &body).is(status)
    };
    api.get(&path).is(404);
    let new = json!({"name": ORIGIN, "type": "Zone", "kind": "Native", "nameservers": NAME_SERVERS});
    api.post(ZONES, &new).is(201);

    // The library refuses other values of these members.
    let zone = api.read(&path);
    assert_eq!((&zone["kind"], zone.get("type"), zone.get("soa_edit_api")), (&json!("Native"), None, None));
    assert_eq!(api.read(ZONES)[0]["name"], ORIGIN);
    assert_eq!(api.read(&format!("{path}/cryptokeys")), json!([]));

    // Without a declared SOA record, it deletes the zone's. The library reads the error only with this media type.
    let refused = push(422, &[delete(ORIGIN, "SOA")]).says("mailbox and timers");
    assert_eq!(refused.header("Content-Type"), Some("application/json"));
    let soa = format!("{} hostmaster.example.org. 0 3600 600 604800 1440", NAME_SERVERS[0]);

    let (www, key) = ("www.example.org.", "key._domainkey.example.org.");
    let text = format!("\"{}\" \"rest\"", "k".repeat(255));
    let wanted = [
        with(replace(ORIGIN, "SOA", &[&soa]), "ttl", 3600),
        with(replace(ORIGIN, "NS", &NAME_SERVERS), "ttl", 3600),
        replace(ORIGIN, "HTTPS", &["1 . alpn=h2,h3 ipv4hint=192.0.2.1"]),
        replace(key, "TXT", &[&text]),
        replace(www, "A", &["192.0.2.1"]),
    ];
    push(204, &wanted);
    let zone = api.read(&path);
    for set in &wanted[1..] {
        let read = rrset(&zone, set["name"].as_str().unwrap(), set["type"].as_str().unwrap());
        assert_eq!((&read["records"], &read["ttl"]), (&set["records"], &set["ttl"]));
    }

    push(204, &[with(with(delete(www, "A"), "ttl", 0), "records", Value::Null)]);
    push(204, &[replace(www, "CNAME", &["host.example.net."])]);
    let served = [
        "example.org. 300 HTTPS 1 . alpn=\"h2,h3\" ipv4hint=192.0.2.1".to_owned(),
        format!("{key} 300 TXT {text}"),
        format!("{www} 300 CNAME host.example.net."),
    ];
    setup.assert_publishes(ORIGIN, &served);
    let published = contents(&rrset(&api.read(&path), ORIGIN, "SOA")["records"]).remove(0);
    assert!(published.ends_with(" 3600 600 604800 1440"), "{published}");
}
