//! The differences from PowerDNS that `docs/reference/powerdns-api.md` lists, each tried on both.

use std::mem::discriminant;

use serde_json::{Value, json};

use super::comparison::Pair;
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{ZONES, contents, delete, replace, with};

const WWW: &str = "www.example.org.";
const NEW: &str = "new.example.org.";

/// The rows of the manual's table that have two statuses: the request, PowerDNS's status, and Ordain's.
fn manual() -> Vec<(String, [u16; 2])> {
    let page = include_str!("../../../../docs/reference/powerdns-api.md");
    let row = |line: &str| {
        let ["", request, theirs, ours, ""] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
            return None;
        };
        Some((request.to_owned(), [theirs.parse().ok()?, ours.parse().ok()?]))
    };
    page.lines().filter_map(row).collect()
}

#[test]
fn statuses_differ_as_the_manual_says() {
    let pair = Pair::start();
    let zone = format!("{ZONES}/{ORIGIN}");
    let patch = |rrsets: &[Value]| ("PATCH", zone.clone(), json!({"rrsets": rrsets}));
    let address = replace(NEW, "A", &["192.0.2.1"]);
    let comment = json!([{"content": "x", "account": ""}]);
    let cases = [
        ("apex NS", patch(&[replace(ORIGIN, "NS", &["ns.example.com."])])),
        (
            "disabled",
            patch(&[with(address.clone(), "records", json!([{"content": "192.0.2.1", "disabled": true}]))]),
        ),
        (
            "comment",
            patch(&[
                json!({"name": "c.example.org.", "type": "A", "changetype": "REPLACE", "comments": comment}),
            ]),
        ),
        ("TLSA", patch(&[replace(NEW, "SRV", &["0 0 1 host.example.net."])])),
        ("LUA", patch(&[replace(NEW, "LUA", &["A \"'192.0.2.1'\""])])),
        ("spelling", patch(&[replace(NEW, "HTTPS", &["1 . alpn=\"h2\""])])),
        ("inside a label", patch(&[replace("a-*.example.org.", "A", &["192.0.2.1"])])),
        ("CNAME", patch(&[replace(WWW, "CNAME", &["host.example.net."]), delete(WWW, "A")])),
        ("EXTEND", patch(&[with(address, "changetype", "EXTEND")])),
        ("Slave", ("PUT", zone.clone(), json!({"kind": "Slave"}))),
        ("`dnssec`", ("PUT", zone.clone(), json!({"kind": "Native", "dnssec": true}))),
        ("unknown `kind`", ("POST", ZONES.to_owned(), json!({"name": "example.com.", "kind": "Other"}))),
        ("root", patch(&[replace("blocked.example.org.", "CNAME", &["."])])),
        ("auto", patch(&[replace("auto.example.org.", "HTTPS", &["1 . ipv4hint=auto"])])),
        ("ANY", patch(&[delete(NEW, "ANY")])),
        (
            "as it was read",
            ("PUT", zone.clone(), json!({"kind": "Native", "rrsets": [replace(NEW, "A", &["192.0.2.1"])]})),
        ),
        ("below", ("DELETE", zone.clone(), Value::Null)),
    ];
    for api in [&pair.ordain, &pair.powerdns] {
        api.create(ORIGIN);
        api.create("child.example.org.");
        api.patch_rrsets(ORIGIN, &[replace(WWW, "A", &["192.0.2.1"])]).is(204);
    }
    let rows = manual();
    assert_eq!(rows.len(), cases.len(), "{rows:?}");
    for ((row, statuses), (word, (method, path, body))) in rows.iter().zip(cases) {
        assert!(row.contains(word), "{row} is not about {word}");
        let body = Some(&body).filter(|body| !body.is_null());
        let answers = [&pair.powerdns, &pair.ordain].map(|api| api.request(method, &path, body));
        assert_eq!(answers.each_ref().map(|answer| answer.status), *statuses, "{row}: {answers:?}");
    }
}

#[test]
fn data_differs_as_the_manual_says() {
    let pair = Pair::start();
    let comments = json!([{"content": "first", "account": "ada"}, {"content": "second", "account": "ada"}]);
    let [ours, theirs] = [&pair.ordain, &pair.powerdns].map(|api| {
        let zone = json!({"name": ORIGIN, "kind": "Native", "nameservers": ["ns.example.com."]});
        api.post(ZONES, &zone).is(201);
        api.patch_rrsets(
            ORIGIN,
            &[with(replace(WWW, "AAAA", &["2001:DB8:0::1"]), "comments", comments.clone())],
        )
        .is(204);
        let www = api.rrset(ORIGIN, WWW, "AAAA");
        let lists =
            [&api.rrset(ORIGIN, ORIGIN, "NS")["records"], &www["records"], &www["comments"]].map(contents);
        json!([lists, www["comments"][0]["account"]])
    });
    assert_eq!(theirs, json!([[["ns.example.com."], ["2001:db8::1"], ["first", "second"]], "ada"]));
    assert_eq!(ours, json!([[["ns1.example.net.", "ns2.example.net."], ["2001:DB8:0::1"], ["first"]], ""]));
}

#[test]
fn zones_have_all_members_that_powerdns_sends() {
    let pair = Pair::start();
    let [ours, theirs] = [&pair.ordain, &pair.powerdns].map(|api| {
        api.post(ZONES, json!({"name": ORIGIN, "kind": "Native", "soa_edit_api": "DEFAULT"})).is(201);
        [api.read(ZONES)[0].take(), api.read(&format!("{ZONES}/{ORIGIN}"))]
    });
    for (ours, theirs) in ours.iter().zip(&theirs) {
        for (member, value) in theirs.as_object().unwrap() {
            assert_eq!(discriminant(&ours[member]), discriminant(value), "{member} in {ours}");
        }
    }
}
