//! Replays the PowerDNS plugin of Proxmox VE's SDN, for guests that come and go.

use serde_json::{Value, json};

use super::super::setup::Setup;
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::{SERVER, ZONES, delete, with};

/// The forward zone is configured without its final dot.
const FORWARD: &str = "example.org";
const REVERSE: &str = "168.192.in-addr.arpa.";
const GUEST: &str = "vm100.example.org.";

#[test]
fn registers_and_removes_the_addresses_of_a_guest() {
    let (setup, api) = Setup::with_token("proxmox", &[ORIGIN, REVERSE], "");
    api.read(SERVER);
    for zone in [FORWARD, REVERSE] {
        assert!(api.read(&format!("{ZONES}/{zone}?rrsets=false")).get("rrsets").is_none());
    }
    let record = |name: &str, kind: &str, content: &str| json!({"content": content, "disabled": false, "name": name, "type": kind});
    let replace = |zone: &str, name: &str, kind: &str, ttl: Value, records: Vec<Value>| {
        api.patch_rrsets(
            zone,
            &[json!({"name": name, "type": kind, "ttl": ttl, "changetype": "REPLACE", "records": records})],
        )
        .is(204);
    };
    let stored =
        |kind: &str| api.rrset(FORWARD, GUEST, kind)["records"].as_array().cloned().unwrap_or_default();
    // Perl can send a configured TTL as a string.
    for (kind, address, ttl) in [
        ("A", "192.168.0.10", json!(14400)),
        ("A", "192.168.0.11", json!(14400)),
        ("AAAA", "2001:db8::10", json!("14400")),
    ] {
        replace(FORWARD, GUEST, kind, ttl, [stored(kind), vec![record(GUEST, kind, address)]].concat());
    }
    let pointer = format!("10.0.{REVERSE}");
    replace(REVERSE, &pointer, "PTR", json!(14400), vec![record(&pointer, "PTR", GUEST)]);
    let served =
        ["A 192.168.0.10", "A 192.168.0.11", "AAAA 2001:db8::10"].map(|data| format!("{GUEST} 14400 {data}"));
    setup.assert_publishes(ORIGIN, &served);
    setup.assert_publishes(REVERSE, &[format!("{pointer} 14400 PTR {GUEST}")]);

    let others = stored("A").into_iter().filter(|record| record["content"] != "192.168.0.10").collect();
    replace(FORWARD, GUEST, "A", api.rrset(FORWARD, GUEST, "A")["ttl"].clone(), others);
    for (zone, name, kind) in [(FORWARD, GUEST, "AAAA"), (REVERSE, pointer.as_str(), "PTR")] {
        api.patch_rrsets(zone, &[with(delete(name, kind), "records", json!([]))]).is(204);
    }
    setup.assert_publishes(ORIGIN, &served[1..2]);
    setup.assert_publishes(REVERSE, &[""; 0]);
}
