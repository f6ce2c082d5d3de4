//! powerdns-migrator and octoDNS copy a zone from a real PowerDNS.

use serde_json::json;

use super::super::setup::{Setup, installed};
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::nameserver::{NameServer, Product};
use crate::support::powerdns::{KeyHolder, ZONES, replace};

/// Runs the script that `copy` makes of a deployment and the source's port, and checks the copy.
fn copies_a_zone(copy: impl FnOnce(&Setup, u16) -> String) {
    let (setup, _) = Setup::with_token("project", &[], "");
    let real = NameServer::start(Product::PowerDns, setup.server.dns().port);
    let old = KeyHolder {
        at: real.control,
        key: real.target()["options"]["api_token"].as_str().unwrap().to_owned(),
    };
    let rrsets = [
        replace("www.example.org.", "A", &["192.0.2.1"]),
        replace("kid.example.org.", "NS", &["ns.example.com."]),
    ];
    old.post(
        ZONES,
        json!({"name": ORIGIN, "kind": "Native", "nameservers": ["old.example.com."], "rrsets": rrsets}),
    )
    .is(201);
    setup.run(&format!(
        "export PATH='{}/bin':$PATH OLD_URL=http://{} OLD_KEY='{}' ORDAIN_TOKEN=$SECRET\n{}",
        installed("octodns_venv.sh"),
        old.at,
        old.key,
        copy(&setup, old.at.port())
    ));
    let served = ["www.example.org. 300 A 192.0.2.1", "kid.example.org. 300 NS ns.example.com."];
    setup.assert_publishes(ORIGIN, &served.map(str::to_owned));
}

#[test]
fn migrator_copies_a_zone() {
    copies_a_zone(|setup, _| setup.recipe("migrator"));
}

#[test]
fn octodns_copies_a_zone_twice() {
    copies_a_zone(|setup, port| {
        let config = setup.recipe("octodns-copy").replace("192.0.2.1\n", "127.0.0.1\n");
        setup.write("octodns.yaml", &config.replace("port: 8081", &format!("port: {port}")));
        "octodns-sync --config-file octodns.yaml --doit\n".repeat(2)
    });
}
