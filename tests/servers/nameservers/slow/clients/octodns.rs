//! octoDNS with its RFC 2136 provider, which reads the zone by AXFR and sends all changes in one update.

use serde_json::{Value, json};

use super::setup::{Setup, installed};
use crate::support::dnssec::ORIGIN;

const UNCHANGED: &str = "No changes were planned";

#[test]
fn syncs_a_zone_and_then_plans_no_change() {
    let venv = installed("octodns_venv.sh");
    let setup = Setup::start("octodns", &[ORIGIN], "mdns.allow_transfer = []\n");
    setup.write("octodns.yaml", &setup.recipe("octodns"));
    setup.run("mkdir zones");
    let sync = |zone: &Value, options: &str| {
        // octoDNS wants sorted keys.
        let mut zone = zone.clone();
        zone.sort_all_objects();
        setup.write("zones/example.org.yaml", &zone.to_string());
        setup.try_run(&format!(
            "ORDAIN_UPDATE_SECRET=$SECRET '{venv}/bin/octodns-sync' --config-file octodns.yaml --doit {options} 2>&1"
        ))
    };
    let mx = json!({"type": "MX", "value": {"preference": 10, "exchange": "mail.example.net."}});
    let mut zone = json!({
        "": [mx],
        "*.apps": {"type": "CNAME", "value": "www.example.org."},
        "_dmarc": {"type": "TXT", "value": "v=DMARC1; p=reject"},
        "_sip._tcp": {"type": "SRV", "value": {"priority": 1, "weight": 2, "port": 5060, "target": "sip.example.net."}},
        "child": {"type": "NS", "value": "ns.example.net."},
        "old": {"type": "AAAA", "value": "2001:db8::1"},
        "www": {"type": "A", "ttl": 300, "values": ["192.0.2.1", "192.0.2.2"]},
    });
    let constant = [
        "example.org. 3600 MX 10 mail.example.net.",
        "*.apps.example.org. 3600 CNAME www.example.org.",
        "_dmarc.example.org. 3600 TXT \"v=DMARC1; p=reject\"",
        "_sip._tcp.example.org. 3600 SRV 1 2 5060 sip.example.net.",
        "child.example.org. 3600 NS ns.example.net.",
    ];
    sync(&zone, "").unwrap();
    let first = [
        "old.example.org. 3600 AAAA 2001:db8::1",
        "www.example.org. 300 A 192.0.2.1",
        "www.example.org. 300 A 192.0.2.2",
    ];
    setup.assert_serves(ORIGIN, &[&constant[..], &first].concat());
    assert!(sync(&zone, "").unwrap().contains(UNCHANGED));

    // The apex NS at another TTL does not fail the other changes, but stays as it is.
    let apex = setup.dig("example.org NS");
    let [_, ttl, _, host] = apex[0].split(' ').collect::<Vec<_>>()[..] else { panic!("{apex:?}") };
    let with_ns = |ttl: u32, host: &str| json!([mx, {"type": "NS", "ttl": ttl, "value": host}]);
    zone[""] = with_ns(60, host);
    zone["www"] = json!({"type": "A", "ttl": 60, "value": "192.0.2.3"});
    zone.as_object_mut().unwrap().remove("old");
    sync(&zone, "--force").unwrap();
    let second = [&constant[..], &["www.example.org. 60 A 192.0.2.3"]].concat();
    setup.assert_serves(ORIGIN, &second);
    assert_eq!(setup.dig("example.org NS"), apex);
    assert!(sync(&zone, "").unwrap_err().contains("Root NS record change"));
    zone[""] = with_ns(ttl.parse().unwrap(), host);
    assert!(sync(&zone, "").unwrap().contains(UNCHANGED));

    zone[""] = with_ns(60, "ns.example.net.");
    zone["www"]["value"] = json!("192.0.2.4");
    assert!(sync(&zone, "--force").unwrap_err().contains("REFUSED"));
    setup.assert_serves(ORIGIN, &second);
}
