//! Replays Terraform's `powerdns` provider. A plan is empty only if all that it reads equals its configuration.

use std::thread;

use serde_json::{Value, json};

use super::super::setup::Setup;
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{SERVER, ZONES, contents, delete, rrset, with};

#[test]
fn applies_plans_nothing_and_replaces_the_zone() {
    let (setup, api) = Setup::with_token("project", &[], "");
    assert_eq!(api.read("/api/v1/servers")[0], api.read(SERVER));
    let compared = |zone: &Value| {
        ["name", "kind", "account", "catalog", "soa_edit_api"]
            .map(|field| zone[field].as_str().unwrap_or_default().to_owned())
    };
    let new = json!({"id": "", "name": ORIGIN, "url": "", "kind": "Native", "dnssec": false, "serial": 0,
        "account": "admin", "soa_edit_api": ""});
    let path = format!("{ZONES}/{}", api.post(ZONES, &new).is(201)["id"].as_str().unwrap());
    assert_eq!(compared(&api.read(&path)), compared(&new));

    // Terraform creates resources concurrently, and reads each back from the whole zone.
    let (long, split) =
        (format!("\"{}\"", "k".repeat(300)), format!("\"{}\" \"{}\"", "k".repeat(255), "k".repeat(45)));
    let resources = [
        ("www.example.org.", "A", "192.0.2.1", "192.0.2.1"),
        ("www.example.org.", "AAAA", "2001:db8:0::1", "2001:db8::1"),
        (ORIGIN, "MX", "10 mail.example.net.", "10 mail.example.net."),
        (ORIGIN, "CAA", "0 issue \"ca.example.net\"", "0 issue \"ca.example.net\""),
        ("long.example.org.", "TXT", long.as_str(), split.as_str()),
        ("split.example.org.", "TXT", split.as_str(), split.as_str()),
    ];
    let apply = |name: &str, kind: &str, content: &str| {
        let record = json!({"name": name, "type": kind, "content": content, "ttl": 300, "disabled": false, "set-ptr": false});
        let set = json!({"name": name, "type": kind, "changetype": "REPLACE", "ttl": 300, "records": [record],
            "comments": [{"content": "by Terraform", "account": ""}]});
        api.patch_rrsets(ORIGIN, &[set]).is(204);
        let read = rrset(&api.read(&format!("{path}?rrsets=true")), name, kind);
        let read = json!([contents(&read["records"]), contents(&read["comments"]), read["ttl"]]);
        assert_eq!(read, json!([[content], ["by Terraform"], 300]));
    };
    thread::scope(|scope| {
        for (name, kind, content, _) in resources {
            scope.spawn(move || apply(name, kind, content));
        }
    });
    setup.assert_publishes(
        ORIGIN,
        &resources.map(|(name, kind, _, served)| format!("{name} 300 {kind} {served}")),
    );

    let update = json!({"name": ORIGIN, "kind": "Master", "catalog": "catalog.example.", "soa_edit_api": "INCREASE",
        "account": "team"});
    api.put(&path, &update).is(204);
    assert_eq!(compared(&api.read(&path)), compared(&update));

    for (name, kind, ..) in resources {
        api.patch_rrsets(ORIGIN, &[with(delete(name, kind), "ttl", 0)]).is(204);
    }
    setup.assert_publishes(ORIGIN, &[""; 0]);
    api.delete(&path).is(204);
    assert_eq!(compared(&api.post(ZONES, &new).is(201).body), compared(&new));
    apply(ORIGIN, "A", "192.0.2.9");
    setup.assert_publishes(ORIGIN, &["example.org. 300 A 192.0.2.9"]);
}
