//! The mdns and the worker of a release serve the addresses of an alias, and never the ALIAS itself.

use serde_json::{Value, json};

use crate::compat::fixture::{Release, V0_1, V0_2};
use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, output, transfer};
use crate::support::part::{Part, Surroundings};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::releases;
use crate::support::wait::until;

#[tokio::test]
async fn release_0_1_0_serves_only_the_addresses() {
    serves_only_the_addresses(V0_1).await;
}

#[tokio::test]
async fn release_0_2_0_serves_only_the_addresses() {
    serves_only_the_addresses(V0_2).await;
}

async fn serves_only_the_addresses(release: Release) {
    let (previous, folder) = (releases::binary(release.0), tempfile::tempdir().unwrap());
    let (api, dns, pools) = (free_port(), free_port(), folder.path().join("pools.yaml"));
    let pool = format!(
        "- name: default\n  ns_records: [{{hostname: ns.example.net., priority: 1}}]\n  \
         nameservers: [{{host: 127.0.0.1, port: {}}}]\n  targets: [{{type: native}}]\n",
        dns.port()
    );
    std::fs::write(&pools, pool).unwrap();
    let common = format!(
        "transport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\ntransport.amqp.exchange_prefix = \"{}\"\n\
         database.url = \"{}\"\ndatabase.pool_size = 4\napi.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\n",
        Rabbit::shared().url(),
        unique_prefix(),
        Postgres::shared().database().await
    );
    let start = |name: &str, services: &str, own: &str| {
        let program = name.starts_with("old").then(|| previous.clone());
        let surroundings = Surroundings { program, ..Surroundings::default() };
        let settings = format!("node.host = \"{name}\"\n{common}{own}\n");
        let mut part = Part::start_in(folder.path(), name, services, &settings, surroundings);
        part.until_ready();
        part
    };
    let mut old_central = start("old-central", "central", &format!("pools.file = \"{}\"", pools.display()));
    let _old = start("old", "mdns,worker", "");
    old_central.terminate();
    old_central.until_ended();
    // No producer runs, so nothing is looked up.
    let _new = start("new", "api,central", &format!("alias.resolvers = [\"{dns}\"]"));

    let zone = api.post("/v2/zones", json!({"name": ORIGIN, "email": "admin@example.org"})).succeeds();
    let zone = format!("/v2/zones/{}", zone.id());
    let change = |changes: Value| {
        api.post(&format!("{zone}/changesets"), json!({ "changes": changes })).succeeds();
        until("the zone to be ACTIVE", || api.read(&zone)["status"] == "ACTIVE");
    };
    let create = |name: &str, kind: &str, data: &str| json!({"op": "create", "name": name, "type": kind, "records": [data]});
    change(json!([create(ORIGIN, "A", "192.0.2.1")]));
    let serial = api.read(&zone)["serial"].take();
    change(json!([
        {"op": "delete", "name": ORIGIN, "type": "A"},
        create(ORIGIN, "ALIAS", "app.example.net."),
        create("www.example.org.", "ALIAS", "app.example.net."),
    ]));

    let records = transfer(dns.port(), ORIGIN);
    let mut types: Vec<&str> = records.iter().map(|line| line.split(' ').nth(3).unwrap()).collect();
    types.sort_unstable();
    assert_eq!(types, ["A", "NS", "PTR", "SOA"], "{records:?}");
    let dig = |query: &str| output("dig", &format!("@127.0.0.1 -p {} +time=30 {query}", dns.port()));
    let difference = dig(&format!("{ORIGIN} IXFR={serial}"));
    assert!(difference.contains("SOA") && !difference.contains("TYPE240"), "{difference}");
    assert_eq!(dig("+short example.org A").trim(), "192.0.2.1");
    // The PTR record keeps the name of the alias without addresses in existence.
    let bare = dig("www.example.org A");
    assert!(bare.contains("NOERROR") && bare.contains("ANSWER: 0"), "{bare}");
}
