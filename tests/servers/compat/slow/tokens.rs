//! The api and the central of a release refuse a token that was made through the API, and static tokens keep working.
//! The routes that need a new central answer 503 while an old one serves.

use serde_json::json;

use crate::compat::fixture::{Release, V0_1, V0_2};
use crate::support::client::Client as _;
use crate::support::oidc::Provider;
use crate::support::part::{Part, Surroundings};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::powerdns::{KeyHolder, ZONES, replace};
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::releases;
use crate::support::tokens::{BY_TOKEN, Holder};
use crate::support::wait::until;

#[tokio::test]
async fn release_0_1_0_refuses_new_tokens() {
    refuses_new_tokens(V0_1).await;
}

#[tokio::test]
async fn release_0_2_0_refuses_new_tokens() {
    refuses_new_tokens(V0_2).await;
}

async fn refuses_new_tokens(release: Release) {
    let (previous, folder) = (releases::binary(release.0), tempfile::tempdir().unwrap());
    let (broker, database, prefix) =
        (Rabbit::shared().url(), Postgres::shared().database().await, unique_prefix());
    let pools = folder.path().join("pools.yaml");
    let pool = "- name: default\n  ns_records: [{hostname: ns.example.net., priority: 1}]\n  \
                nameservers: [{host: 127.0.0.1, port: PORT}]\n  targets: [{type: native}]\n";
    std::fs::write(&pools, pool.replace("PORT", &free_port().port().to_string())).unwrap();
    let start = |name: &str, service: &str, own: String| {
        let settings = format!(
            "node.host = \"{name}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{broker}\"]\n\
             transport.amqp.exchange_prefix = \"{prefix}\"\ndatabase.url = \"{database}\"\n\
             database.pool_size = 4\n{BY_TOKEN}{own}\n"
        );
        let program = name.starts_with("old").then(|| previous.clone());
        let surroundings = Surroundings { program, ..Surroundings::default() };
        let mut part = Part::start_in(folder.path(), name, service, &settings, surroundings);
        part.until_ready();
        part
    };
    let (old_api, new_api) = (free_port(), free_port());
    // An old process cannot start on the new schema, but keeps running on it.
    let _old_central = start("old-central", "central", format!("pools.file = \"{}\"", pools.display()));
    let _old_api = start("old-api", "api", format!("api.listen = [\"{old_api}\"]"));
    let mut new_central = start("new-central", "central", String::new());
    let provider = Provider::start(free_port(), None);
    let features = format!(
        "api.listen = [\"{new_api}\"]\napi.powerdns = true\napi.console = true\n\
         api.api_base_uri = \"http://{new_api}/\"\nauth.oidc.issuer = \"{}\"\n\
         auth.oidc.group_pattern = \"dns-{{project}}-{{role}}\"",
        provider.issuer
    );
    let _new_api = start("new-api", "api", features);

    let owner = Holder::of_static(new_api, &new_central.config(), "p1", "member");
    let spare = Holder::of_static(new_api, &new_central.config(), "p1", "reader");
    let (zone, other) = (owner.zone("example.org."), format!("/v2/zones/{}", owner.zone("example.net.")));
    // The centrals take turns, and only the new one knows the message.
    let make = |name: &str| {
        let (body, mut secret) = (json!({"name": name, "rules": [{"zone_id": zone}]}), None);
        until("the new central to make a token", || {
            secret = owner.post("/v2/tokens", &body)["token"].as_str().map(str::to_owned);
            secret.is_some()
        });
        Holder { api: new_api, secret: secret.unwrap() }
    };
    let (cached, unused) = (make("cached"), make("unused"));
    until("the new central to apply the rules", || {
        let status = cached.get(&other).status;
        assert!([404, 503].contains(&status), "{status}");
        status == 404
    });
    Holder { api: old_api, ..cached.clone() }.get("/v2/zones").is(401);

    new_central.stop();
    // The api still has the first token, so the old central gets the request itself.
    let refused = cached.delete(&format!("{other}/recordsets/{zone}")).is(503);
    refused.has("message", "A central of an earlier release refused this token");
    cached.get(&other).is(503);
    unused.get(&other).is(503);
    for api in [old_api, new_api] {
        Holder { api, ..spare.clone() }.read(&other);
    }
    new_routes_ask_for_the_upgrade(&owner, &zone, &provider);
}

/// `zone` is the id of `example.org.`.
fn new_routes_ask_for_the_upgrade(owner: &Holder, zone: &str, provider: &Provider) {
    let client = KeyHolder { at: owner.api, key: owner.secret.clone() };
    let (path, by_name) = (format!("/v2/zones/{zone}"), format!("{ZONES}/example.org."));
    let rrsets = json!({"rrsets": [replace("www.example.org.", "A", &["192.0.2.1"])]});
    let mut answers = vec![
        client.get(&format!("{path}/soa")),
        client.patch(&format!("{path}/soa"), json!({"refresh": 7200})),
        client.get(&format!("{path}/ns")),
        client.put(&format!("{path}/ns"), json!({"extra": ["ns.example.com."]})),
        client.get(ZONES),
        client.post(ZONES, json!({"name": "example.com.", "kind": "Native"})),
        client.get(&by_name),
        client.patch(&by_name, &rrsets),
        client.put(&by_name, json!({"account": "x"})),
        client.request("PUT", &format!("{by_name}/notify"), None),
        client.delete(&by_name),
    ];
    let started = owner.api.post_empty("/console/login/oidc/start").body;
    let code = json!({"code": provider.authorize(started["url"].as_str().unwrap()), "verifier": started["verifier"]});
    answers.push(owner.api.post("/console/login/oidc/finish", &code));
    for (at, answer) in answers.iter().enumerate() {
        assert!(answer.status == 503 && answer.text.contains("earlier release"), "request {at}: {answer:?}");
    }
    assert_eq!(owner.read("/v2/zones")["metadata"]["total_count"], 2);
    assert_eq!(owner.read(&format!("{path}/recordsets"))["metadata"]["total_count"], 2);
}
