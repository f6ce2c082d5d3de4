//! `/v2/zones/{id}/dnssec`. `tests/in_process/dnssec` tests the steps that take hours or days.

use ordain::testing::{Spec, World, run};
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{callers, create};

#[test]
fn bad_requests_name_their_cause() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (api, label) = (world.api(), "a".repeat(55));
        let long = api.create_zone(&format!("{label}.{label}.{label}.{label}.org.")).await?.id;
        let secondary = json!({"name": "s.example.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let secondary = api.post("/v2/zones", &secondary).await.id();
        for (zone, path, body, code, cause) in [
            (long.as_str(), "", json!({"denial": "nsec"}), 400, "enabled"),
            (&long, "", json!({"enabled": "yes"}), 400, "true or false"),
            (&long, "", json!({"enabled": true, "denial": "nsec5"}), 400, "nsec, nsec3"),
            (&long, "", json!({"enabled": true, "denial": "nsec3"}), 400, "no room for NSEC3"),
            (&long, "/rollover", Value::Null, 409, "not signed"),
            (&long, "/confirm", Value::Null, 409, "not signed"),
            (&long, "/confirm_key_loss", Value::Null, 409, "not held back"),
            (&secondary, "", json!({"enabled": true}), 400, "PRIMARY"),
        ] {
            let method = if path.is_empty() { "PUT" } else { "POST" };
            let reply = api.in_zone(zone).request(method, &format!("/dnssec{path}"), Some(&body)).await;
            reply.is(code).mentions(cause);
        }
        Ok(())
    });
}

#[test]
fn zone_list_includes_the_dnssec_state_on_request() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, _) = callers(&world);
        create(&world, &owner, "a.example.").await?;
        let zone = create(&world, &owner, "example.org.").await?;
        owner.in_zone(&zone).put("/dnssec", json!({"enabled": true})).await.is(200);
        owner.in_zone(&zone).post("/shares", json!({"target_project_id": "p2"})).await.is(201);
        assert_eq!(owner.read("/v2/zones").await["zones"][0].get("dnssec"), None);
        let page = owner.read("/v2/zones?include=dnssec&sort_key=name&limit=2").await;
        assert_eq!(page["zones"][0]["dnssec"], json!({"state": "unsigned", "has_error": false}));
        assert_eq!(page["zones"][1]["dnssec"]["state"], "signing");
        assert!(page["links"]["next"].as_str().unwrap().contains("include=dnssec"), "{page}");
        let guest = world.member_of("p2");
        assert_eq!(guest.read("/v2/zones?include=dnssec").await["zones"][0]["dnssec"]["state"], "signing");
        owner.get("/v2/zones?include=keys").await.is(400).mentions("include must be dnssec");
        Ok(())
    });
}
