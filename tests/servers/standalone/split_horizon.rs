//! What `dig` gets from a process with two pools, and what the operator learns of refused transfers.

use std::process::Command;

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::metrics::Scrape;
use crate::support::part::program;
use crate::support::server::Server;

const PUBLIC: &str = "0a0a0a0a-0000-4000-8000-000000000001";
const CORP: &str = "0a0a0a0a-0000-4000-8000-000000000002";
const SECRET: &str = "c2VjcmV0IG9mIDE2IG9jdA==";

fn dig(server: &Server, arguments: &[&str]) -> String {
    let port = server.dns().port.to_string();
    let output = Command::new("dig").args(["@127.0.0.1", "-p", &port]).args(arguments).output().unwrap();
    String::from_utf8(output.stdout).unwrap()
}

fn until_logged(server: &Server, words: &[&str]) {
    let is_logged = || server.log().lines().any(|line| words.iter().all(|word| line.contains(word)));
    server.until("/healthcheck", |_, _| is_logged());
}

#[test]
fn unsigned_requests_see_the_configured_pools() {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!(
        "[central]\ndefault_pool_id = \"{PUBLIC}\"\nscheduler_filters = [\"pool_id_attribute\"]\n\
         [metrics]\non_api = true\n"
    );
    let pool = |name: &str, id: &str| {
        format!(
            "- {{ name: {name}, id: {id}, ns_records: [{{ hostname: ns.{name}.test., priority: 1 }}] }}\n"
        )
    };
    let mut server =
        Server::serve(folder.path(), &settings, |_| pool("public", PUBLIC) + &pool("inner", CORP));
    until_logged(&server, &["WARN", "no TSIG key", "inner", "[mdns] pools"]);
    let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": SECRET, "scope": "POOL", "resource_id": CORP});
    server.post("/v2/tsigkeys", &key).is(201);
    for (name, pool) in [("one.example.", CORP), ("one.example.", PUBLIC), ("corp.example.", CORP)] {
        let zone = json!({"name": name, "email": "a@example.org", "attributes": {"pool_id": pool}});
        server.post("/v2/zones", &zone).is(202);
    }

    let signed = format!("hmac-sha256:k:{SECRET}");
    assert!(dig(&server, &["one.example", "AXFR"]).contains("ns.public.test."));
    assert!(dig(&server, &["-y", &signed, "one.example", "AXFR"]).contains("ns.inner.test."));
    for kind in ["SOA", "NS"] {
        assert!(dig(&server, &["corp.example", kind]).contains("status: REFUSED"));
    }
    for zone in ["corp.example", "none.example"].into_iter().cycle().take(24) {
        assert!(dig(&server, &[zone, "AXFR"]).contains("Transfer failed"));
    }
    assert!(dig(&server, &["corp.example", "IXFR=1"]).contains("Transfer failed"));
    until_logged(&server, &["SOA query refused", "corp.example", "inner", "[mdns] pools"]);
    until_logged(&server, &["transfer refused", "corp.example", "inner", "[mdns] pools"]);
    until_logged(&server, &["transfer refused: no zone of this name is served", "none.example"]);
    let scrape = Scrape::of(server.api());
    let refused = |kind| scrape.sum("ordain_dns_transfers_total", &[kind, "outcome=refused"]);
    assert_eq!([refused("kind=axfr"), refused("kind=ixfr")].map(|count| count.to_string()), ["24", "1"]);

    server.kill();
    server.set("ORDAIN__MDNS__POOLS", "inner".into());
    server.start_again();
    for zone in ["one.example", "corp.example"] {
        assert!(dig(&server, &[zone, "AXFR"]).contains("ns.inner.test."), "{}", server.log());
    }
}

#[test]
fn client_undeletes_by_name_only_if_one_pool_can_be_meant() {
    let folder = tempfile::tempdir().unwrap();
    let settings =
        format!("[central]\ndefault_pool_id = \"{PUBLIC}\"\nscheduler_filters = [\"pool_id_attribute\"]\n");
    let pool = |name: &str, id: &str| {
        format!("- {{ name: {name}, id: {id}, ns_records: [{{ hostname: ns.test., priority: 1 }}] }}\n")
    };
    let server = Server::serve(folder.path(), &settings, |_| pool("public", PUBLIC) + &pool("inner", CORP));
    let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": SECRET, "scope": "POOL", "resource_id": CORP});
    server.post("/v2/tsigkeys", &key).is(201);
    let run = |code: i32, arguments: &str| {
        let mut command = Command::new(program());
        command.args(arguments.split(' ')).env_clear().env("ORDAIN_URL", format!("http://{}", server.api()));
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let [inner, public] = [CORP, PUBLIC].map(|pool| {
        let zone = json!({"name": "one.example.", "email": "a@example.org", "attributes": {"pool_id": pool}});
        server.post("/v2/zones", &zone).is(202).id()
    });
    for zone in [&inner, &public] {
        server.delete(&format!("/v2/zones/{zone}")).is(202);
    }
    assert!(run(1, "zone undelete one.example").contains("2 pools have a deleted zone"));
    run(0, &format!("zone undelete {public}"));
    assert!(run(0, "zone undelete one.example").contains(&inner));
}
