//! Sends every operation of the route table many times at once from one project. None may be refused for that.

use futures::future::join_all;
use ordain::testing::{Spec, World, run};
use ordain_config::AuthStrategy;
use serde_json::json;

use super::routes::{Place, operations};
use super::static_token;
use crate::support::changes::upsert;
use crate::support::client::Client as _;

const CLIENTS: usize = 50;

#[test]
fn fifty_requests_at_once_wait_for_each_other() {
    run(async {
        let spec = Spec::all_in_one().with_aliases().with_settings(|settings| {
            settings.auth.strategy = AuthStrategy::Token;
            settings.central.quotas.zones = -1;
            settings.dnssec.resolvers.clone_from(&settings.alias.resolvers);
            settings.api.powerdns = true;
        });
        let world = World::start(spec).await?;
        let admin = static_token(&world, "root", "p1", &["admin"]).await;
        let common = Place::new(&admin, "example.org.").await;

        // More than 50 items make a large write.
        let names = |label: &'static str| (0..60).map(move |n| format!("{label}{n}.example.org."));
        let changes = Vec::from_iter(names("a").map(|name| upsert(&name, "A", &["192.0.2.1"])));
        let rrsets = Vec::from_iter(names("b").map(|name| {
            json!({"name": name, "type": "A", "changetype": "REPLACE", "ttl": 60, "records": [{"content": "192.0.2.1"}]})
        }));
        let key = admin.post("/v2/tokens", json!({"name": "key"})).await.is(201);
        let both = admin.clone().with("X-API-Key", key["token"].as_str().unwrap());
        let zone = format!("/v2/zones/{}", common.zone);
        let powerdns = "/api/v1/servers/localhost/zones/example.org.";
        for (method, path, body) in [
            ("GET", "/v2/delegation?name=example.net", None),
            ("GET", &format!("{zone}/warnings"), None),
            ("GET", powerdns, None),
            ("POST", &format!("{zone}/changesets"), Some(json!({"changes": changes}))),
            ("PATCH", powerdns, Some(json!({"rrsets": rrsets}))),
        ] {
            for reply in join_all((0..CLIENTS).map(|_| both.request(method, path, body.as_ref()))).await {
                reply.succeeds();
            }
        }

        // Each write gets its own zone, which it may delete. All are made before a new TLD or quota could forbid that.
        let small = Place::new(&admin, "example.net.").await;
        let mut calls = Vec::new();
        for (n, operation) in operations(admin.document()).into_iter().enumerate() {
            let changes_zone = operation.method != "GET" && operation.path.contains("{zone_id}");
            let place = if changes_zone {
                Place::new(&admin, &format!("z{n}.example.")).await
            } else {
                small.clone()
            };
            calls.push((operation, place));
        }
        for (operation, place) in &calls {
            for reply in join_all((0..CLIENTS).map(|_| place.call(&admin, operation))).await {
                let is_shed =
                    reply.status == 429 || reply["type"] == "overloaded" || reply["type"] == "timeout";
                assert!(!is_shed, "{}: {reply:?}", operation.id);
            }
        }
        Ok(())
    });
}
