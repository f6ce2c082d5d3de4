//! octoDNS pushes whole zones to which Ordain has added records, by dynamic updates and through the PowerDNS API.

use serde_json::{Value, json};

use super::powerdns::resolver;
use super::setup::{Setup, installed};
use crate::support::dnssec::ORIGIN;
use crate::support::nameserver::snippet;
use crate::support::powerdns::NAME_SERVERS;
use crate::support::server::run;
use crate::support::wait::until;

const UNCHANGED: &str = "No changes were planned";
/// A signed child's DS record is ready after seconds.
const SETTINGS: &str = "central.default_ttl = 1\ncentral.soa.minimum = 1\ndnssec.margin = \"0s\"\n";

/// Makes `ns1.example.org.` the pool's name server, so that the zone gets its address.
fn move_name_server_into_zone(setup: &Setup) {
    let pool = json!([{
        "name": "default",
        "ns_records": [{"hostname": "ns1.example.org.", "priority": 1}],
        "attributes": {"ns_addresses_1": "ns1.example.org. 192.0.2.53"},
        "nameservers": [{"host": "127.0.0.1", "port": setup.server.dns().port}],
        "targets": [{"type": "native"}],
    }]);
    setup.write("moved.yaml", &pool.to_string());
    let [config, file] =
        ["ordain.toml", "moved.yaml"].map(|name| setup.path().join(name).display().to_string());
    run(&["pool", "update", "--config", &config, "--file", &file]).unwrap();
}

fn push_five_times(setup: &Setup, apex: &[Value]) {
    let venv = installed("octodns_venv.sh");
    let ordain = |command: &str| setup.run(&setup.ordain(command));
    let push = |number: u8, apex: &[Value]| {
        let mut zone = json!({"www": {"type": "A", "ttl": 300, "value": format!("198.51.100.{number}")}});
        if !apex.is_empty() {
            zone[""] = json!(apex);
        }
        // octoDNS wants sorted keys.
        zone.sort_all_objects();
        setup.write("zones/example.org.yaml", &zone.to_string());
        setup.run(&format!(
            "ORDAIN_TOKEN=$SECRET ORDAIN_UPDATE_SECRET=$SECRET '{venv}/bin/octodns-sync' \
             --config-file octodns.yaml --doit 2>&1"
        ))
    };
    let serves = |query: &str, data: &str| {
        until(query, || setup.dig(&format!("+authority {query}")).iter().any(|line| line.contains(data)));
    };
    let serves_added = || {
        serves("ns1.example.org A", " A 192.0.2.53");
        serves("example.org A", &format!(" A {}", resolver::ADDRESS));
    };
    setup.run("mkdir zones");
    setup.write("octodns.yaml", &setup.recipe("octodns"));
    move_name_server_into_zone(setup);
    ordain("record set example.org @ ALIAS balancer.example.net.");
    ordain("zone dnssec enable example.org");
    ordain("zone create k8s.example.org --email hostmaster@example.org");
    serves_added();
    for number in 1..=5 {
        if number == 3 {
            ordain("zone dnssec enable k8s.example.org");
            serves("k8s.example.org DS", " DS ");
        }
        assert!(push(number, apex).contains("Delete"), "the plan has the records that Ordain added");
        serves("www.example.org A", &format!(" A 198.51.100.{number}"));
        serves_added();
    }
    let stored = ordain("record list example.org");
    assert!(stored.matches("k8s").count() == 2, "the child's NS and DS records:\n{stored}");

    let recipe = |tag| snippet("../update-clients", tag).unwrap();
    setup.write("octodns.yaml", &(setup.recipe("octodns") + &recipe("octodns-added")));
    let ignored = json!({"type": "A", "value": "192.0.2.1", "octodns": {"ignored": true}});
    let plan = push(5, if apex.is_empty() { std::slice::from_ref(&ignored) } else { apex });
    assert!(plan.contains(UNCHANGED), "{plan}");
}

#[test]
fn pushes_by_dynamic_updates() {
    push_five_times(&Setup::start("octodns", &[ORIGIN], &(resolver::start() + SETTINGS)), &[]);
}

#[test]
fn pushes_through_the_powerdns_api() {
    let (setup, _) = Setup::with_token("project", &[ORIGIN], &(resolver::start() + SETTINGS));
    push_five_times(&setup, &[json!({"type": "ALIAS", "value": "balancer.example.net."})]);
}

#[test]
fn pushes_3000_recordsets_and_again_after_the_rollover_of_a_child() {
    let venv = installed("octodns_venv.sh");
    let quotas = "central.quotas.zone_recordsets = 4000\ncentral.quotas.zone_records = 4000\n";
    let (setup, _) = Setup::with_token("project", &[ORIGIN], &(resolver::start() + SETTINGS + quotas));
    let ordain = |command: &str| setup.run(&setup.ordain(command));
    let served_ds = || {
        let lines = setup.dig("k8s.example.org DS");
        Vec::from_iter(lines.iter().filter_map(|line| Some(line.split_once(" DS ")?.1.to_owned())))
    };
    setup.run("mkdir zones");
    setup.write("octodns.yaml", &setup.recipe("octodns"));
    ordain("zone dnssec enable example.org");
    ordain("zone create k8s.example.org --email hostmaster@example.org");
    ordain("zone dnssec enable k8s.example.org");
    until("the child's DS record", || !served_ds().is_empty());

    // The file has the child's records, as one from `octodns-dump` does.
    let old = served_ds().remove(0);
    let fields = Vec::from_iter(old.split(' '));
    let number = |at: usize| fields[at].parse::<u16>().unwrap();
    let ds = json!({"key_tag": number(0), "algorithm": number(1), "digest_type": number(2), "digest": fields[3..].concat()});
    let push = |hosts: u16| {
        let mut zone = json!({"k8s": [{"type": "DS", "value": ds}, {"type": "NS", "values": NAME_SERVERS}]});
        for host in 1..=hosts {
            zone[format!("host{host:04}")] = json!({"type": "A", "value": "198.51.100.1"});
        }
        zone.sort_all_objects();
        setup.write("zones/example.org.yaml", &zone.to_string());
        let sync =
            format!("ORDAIN_TOKEN=$SECRET '{venv}/bin/octodns-sync' --config-file octodns.yaml --doit 2>&1");
        let plan = setup.run(&sync);
        until("the last host", || !setup.dig(&format!("host{hosts}.example.org A")).is_empty());
        plan
    };
    push(3000);

    ordain("zone dnssec rollover k8s.example.org");
    until("the new DS record alone", || !served_ds().is_empty() && !served_ds().contains(&old));
    let new = served_ds();
    push(3001);
    assert_eq!(served_ds(), new);

    setup.write(
        "octodns.yaml",
        &(setup.recipe("octodns") + &snippet("../update-clients", "octodns-added").unwrap()),
    );
    assert!(push(3001).contains(UNCHANGED));
}
