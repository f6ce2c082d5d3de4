//! OpenTofu with the `dns` provider, which reads each record back as soon as its update is acknowledged.

use serde_json::json;

use super::setup::{Setup, installed};
use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, transfer, verify};

/// Eight types with six resources each, and a wildcard. Returns their configuration and their records.
///
/// `changed` gives two resources of each type other data, and one another TTL, which replaces it.
fn resources(changed: bool) -> (String, Vec<String>) {
    let (mut config, mut records) = (Vec::new(), Vec::new());
    let mut add = |resource: &str, name: &str, ttl: u32, arguments: &str, data: &str| {
        let (kind, id) = (resource.split('_').next().unwrap().to_uppercase(), config.len());
        config.push(format!(
            "resource \"dns_{resource}\" \"r{id}\" {{\nzone = \"{ORIGIN}\"\nname = \"{name}\"\nttl = {ttl}\n{arguments}\n}}\n"
        ));
        records.push(format!("{name}.{ORIGIN} {ttl} {kind} {data}"));
    };
    add("a_record_set", "*.apps", 60, "addresses = [\"192.0.2.3\"]", "192.0.2.3");
    for number in 1..=6 {
        let value = if changed && number <= 2 { number + 100 } else { number };
        let ttl = if changed && number == 3 { 600 } else { 300 };
        let (v4, v6) = (format!("198.51.100.{value}"), format!("2001:db8::{value}"));
        let host = format!("host{value}.example.net.");
        let mx = format!("mx {{\npreference = 10\nexchange = \"{host}\"\n}}");
        let srv = format!("srv {{\npriority = 1\nweight = 2\nport = 5060\ntarget = \"{host}\"\n}}");
        for (resource, label, arguments, data) in [
            ("a_record_set", "host", format!("addresses = [\"{v4}\"]"), v4),
            ("aaaa_record_set", "host", format!("addresses = [\"{v6}\"]"), v6),
            ("txt_record_set", "host", format!("txt = [\"text {value}\"]"), format!("\"text {value}\"")),
            ("mx_record_set", "host", mx, format!("10 {host}")),
            ("srv_record_set", "_sip._tcp.host", srv, format!("1 2 5060 {host}")),
            ("cname_record", "alias", format!("cname = \"{host}\""), host.clone()),
            ("ptr_record", "pointer", format!("ptr = \"{host}\""), host.clone()),
            ("ns_record_set", "child", format!("nameservers = [\"{host}\"]"), host.clone()),
        ] {
            add(resource, &format!("{label}{number}"), ttl, &arguments, &data);
        }
    }
    (config.concat(), records)
}

fn apply_change_and_destroy(signed: bool) {
    let prefix = installed("opentofu.sh");
    let setup = Setup::start("terraform", &[ORIGIN], "");
    if signed {
        let (server, zone) = (&setup.server, &setup.zones[0]);
        server.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
        server.until_status(zone, "ACTIVE");
    }
    let verify_signatures = || {
        if signed {
            verify(setup.path(), ORIGIN, &transfer(setup.server.dns().port, ORIGIN));
        }
    };
    let tofu = |arguments: &str| {
        setup.run(&format!(
            "CHECKPOINT_DISABLE=1 TF_VAR_dns_secret=$SECRET '{prefix}/bin/tofu' {arguments} -no-color"
        ))
    };
    // The package files the provider under Terraform's namespace. With `-plugin-dir`, no registry is contacted.
    let recipe = setup.recipe("terraform").replace("hashicorp/dns", "registry.terraform.io/hashicorp/dns");
    setup.write("main.tf", &recipe.replace("update {", "update {\nretries = 0"));
    tofu(&format!("init -plugin-dir='{prefix}/plugins'"));

    for (changed, summary) in
        [(false, "50 added, 0 changed, 0 destroyed"), (true, "8 added, 16 changed, 8 destroyed")]
    {
        let (config, mut records) = resources(changed);
        records.extend([1, 2].map(|host| format!("www.example.org. 300 A 192.0.2.{host}")));
        setup.write("more.tf", &config);
        let output = tofu("apply -auto-approve");
        assert!(output.contains(summary), "{output}");
        setup.assert_serves(ORIGIN, &records);
        verify_signatures();
        assert!(tofu("plan -detailed-exitcode").contains("No changes."));
    }
    assert!(tofu("destroy -auto-approve").contains("50 destroyed"));
    setup.assert_empty(ORIGIN);
    verify_signatures();
}

#[test]
fn manages_50_resources() {
    apply_change_and_destroy(false);
}

#[test]
fn manages_50_resources_in_a_signed_zone() {
    apply_change_and_destroy(true);
}
