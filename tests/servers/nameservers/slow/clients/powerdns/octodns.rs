//! octoDNS with its PowerDNS provider creates a zone with every type that both support.

use serde_json::{Value, json};

use super::super::setup::{Setup, installed};
use super::resolver;
use crate::support::dnssec::ORIGIN;
use crate::support::powerdns::NAME_SERVERS;

const UNCHANGED: &str = "No changes were planned";

/// Each record as octoDNS's name, type and value, and as it is served.
fn records() -> Vec<(&'static str, &'static str, Value, String)> {
    let (digest, long) = ("0A".repeat(32), "k".repeat(300));
    let location = json!({"lat_degrees": 48, "lat_minutes": 8, "lat_seconds": 7.25, "lat_direction": "N",
        "long_degrees": 11, "long_minutes": 34, "long_seconds": 0, "long_direction": "E", "altitude": 520,
        "size": 1, "precision_horz": 10000, "precision_vert": 10});
    let naptr = json!({"order": 1, "preference": 2, "flags": "U", "service": "E2U+sip",
        "regexp": "!^.*$!sip:info@example.org!", "replacement": "."});
    let tlsa = json!({"certificate_usage": 3, "selector": 1, "matching_type": 1, "certificate_association_data": digest});
    let service = json!({"svcpriority": 1, "targetname": "svc.example.net.", "svcparams": {"alpn": ["h2", "h3"], "port": 443}});
    let served_service = "1 svc.example.net. alpn=\"h2,h3\" port=443";
    let plain = |name, kind, value: &str| (name, kind, json!(value), value.to_owned());
    vec![
        plain("www", "A", "192.0.2.1"),
        plain("www", "AAAA", "2001:db8::1"),
        plain("*.apps", "CNAME", "www.example.org."),
        plain("child", "NS", "ns.example.net."),
        plain("pointer", "PTR", "www.example.org."),
        ("_dmarc", "TXT", json!("v=DMARC1\\; p=reject"), "\"v=DMARC1; p=reject\"".into()),
        ("long", "TXT", json!(long), format!("\"{}\" \"{}\"", &long[..255], &long[255..])),
        ("mail", "MX", json!({"preference": 10, "exchange": "mx.example.net."}), "10 mx.example.net.".into()),
        (
            "www",
            "CAA",
            json!({"flags": 0, "tag": "issue", "value": "ca.example.net"}),
            "0 issue \"ca.example.net\"".into(),
        ),
        (
            "child",
            "DS",
            json!({"key_tag": 1, "algorithm": 13, "digest_type": 2, "digest": digest}),
            format!("1 13 2 {digest}"),
        ),
        ("www", "LOC", location, "48 8 7.250 N 11 34 0.000 E 520.00m 1m 10000m 10m".into()),
        ("phone", "NAPTR", naptr, "1 2 \"U\" \"E2U+sip\" \"!^.*$!sip:info@example.org!\" .".into()),
        (
            "www",
            "SSHFP",
            json!({"algorithm": 4, "fingerprint_type": 2, "fingerprint": digest}),
            format!("4 2 {digest}"),
        ),
        (
            "_sip._tcp",
            "SRV",
            json!({"priority": 1, "weight": 2, "port": 5060, "target": "sip.example.net."}),
            "1 2 5060 sip.example.net.".into(),
        ),
        ("_443._tcp.www", "TLSA", tlsa, format!("3 1 1 {digest}")),
        ("www", "HTTPS", service.clone(), served_service.into()),
        ("_api", "SVCB", service, served_service.into()),
        (
            "_web._tcp",
            "URI",
            json!({"priority": 1, "weight": 2, "target": "https://example.net/"}),
            "1 2 \"https://example.net/\"".into(),
        ),
        ("", "ALIAS", json!("balancer.example.net."), resolver::ADDRESS.to_string()),
    ]
}

#[test]
fn creates_a_zone_of_every_type_and_then_plans_no_change() {
    let venv = installed("octodns_venv.sh");
    let (setup, _) = Setup::with_token("project", &[], &resolver::start());
    setup.write("octodns.yaml", &setup.recipe("octodns"));
    setup.run("mkdir zones");
    let sync_twice = |records: &[(&str, &str, Value, String)]| {
        let mut zone = json!({"": [{"type": "NS", "values": NAME_SERVERS}]});
        let mut served = Vec::new();
        for (name, kind, value, data) in records {
            let entries = zone.as_object_mut().unwrap().entry(*name).or_insert(json!([]));
            entries.as_array_mut().unwrap().push(json!({"type": kind, "value": value}));
            served.push(match *name {
                "" => format!("{ORIGIN} 3600 A {data}"),
                _ => format!("{name}.{ORIGIN} 3600 {kind} {data}"),
            });
        }
        // octoDNS wants sorted keys.
        zone.sort_all_objects();
        setup.write("zones/example.org.yaml", &zone.to_string());
        let sync =
            format!("ORDAIN_TOKEN=$SECRET '{venv}/bin/octodns-sync' --config-file octodns.yaml --doit 2>&1");
        assert!(!setup.run(&sync).contains(UNCHANGED));
        if records.iter().any(|(_, kind, ..)| *kind == "ALIAS") {
            resolver::until_served(&setup);
        }
        setup.assert_publishes(ORIGIN, &served);
        let again = setup.run(&sync);
        assert!(again.contains(UNCHANGED), "{again}");
    };
    let mut records = records();
    sync_twice(&records);

    // An update, a CNAME that becomes an address, and a deletion.
    records[0] = ("www", "A", json!("192.0.2.2"), "192.0.2.2".into());
    records[2] = ("*.apps", "A", json!("192.0.2.3"), "192.0.2.3".into());
    records.remove(4);
    sync_twice(&records);

    // The ALIAS becomes an address, and an ALIAS again.
    let alias = records.pop().unwrap();
    for apex in [("", "A", json!("192.0.2.4"), "192.0.2.4".into()), alias] {
        sync_twice(&[records.clone(), vec![apex]].concat());
    }
}
