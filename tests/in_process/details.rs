//! What responses add to Designate's: quota usage, DNSSEC states, server names and the causes of refusals.

use ordain::actors::central::api::Central;
use ordain::actors::central::api::propagation::{GetPropagation, PropagationStatus};
use ordain::deployment::ServiceKind;
use ordain::domain::dns::serial::Serial;
use ordain::domain::zone::status::Status;
use ordain::testing::{Spec, World, run};
use ordain::transport::Fake;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{add, apply_pools, callers, create, settled};

const ORIGIN: &str = "example.org.";

#[test]
fn quota_usage_is_what_the_limits_are_compared_with() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, admin) = callers(&world);
        assert_eq!(
            owner.read("/v2/quota_usage").await["zone_records"],
            json!({"limit": 500, "used": 0, "zone": null})
        );
        create(&world, &world.member_of("p2"), "example.com.").await?;
        create(&world, &owner, "a.example.").await?;
        let zone = create(&world, &owner, ORIGIN).await?;
        add(&owner, &zone, ORIGIN, "A", "192.0.2.1").await;
        let usage = owner.read("/v2/quota_usage/p1").await;
        let used =
            ["zones", "zone_recordsets", "zone_records", "api_export_size"].map(|name| &usage[name]["used"]);
        assert_eq!(used, [2, 3, 1, 3]);
        assert_eq!(usage["zone_records"]["zone"]["name"], ORIGIN);

        let limits = json!({"zones": 2, "zone_records": 1, "recordset_records": 1, "api_export_size": 2});
        admin.patch("/v2/quotas/p1", &limits).await.is(200);
        let set = json!({"name": ORIGIN, "type": "TXT", "records": ["a", "b"]});
        for (path, body, start) in [
            (
                "/v2/zones".to_owned(),
                json!({"name": "b.example.", "email": "a@example.org"}),
                "zones. The limit is 2 zones per project.",
            ),
            (
                format!("/v2/zones/{zone}/recordsets"),
                set,
                "zone_records, recordset_records. The limit is 1 records per zone and 1 records per recordset.",
            ),
            (
                format!("/v2/zones/{zone}/tasks/export"),
                Value::Null,
                "api_export_size. The limit is 2 recordsets per export.",
            ),
        ] {
            let reply = owner.request("POST", &path, Some(&body).filter(|body| !body.is_null())).await;
            let message = format!(
                "Quota exceeded for {start} An administrator can raise a project's quota with `ordain quota set`, \
                 or the default in [central.quotas]."
            );
            reply.refused_saying(413, "over_quota", &message);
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
        let zone = create(&world, &owner, ORIGIN).await?;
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

#[test]
fn name_servers_get_the_names_that_have_their_addresses() {
    run(async {
        let world = World::start(Spec::held()).await?;
        let (owner, _) = callers(&world);
        let zone = owner.create_zone(ORIGIN).await?.id;
        let names = async || {
            let status = owner.in_zone(&zone).read("/nameservers/status").await;
            let pair = |server: &Value| (server["host"].as_str().unwrap().to_owned(), server["name"].clone());
            Value::Object(status["nameservers"].as_array().unwrap().iter().map(pair).collect())
        };
        assert_eq!(names().await, json!({"mdns.world": "ns1.world.test."}));
        let pool = "[{name: default, ns_records: [{hostname: ns3.example.net.}, \
                    {hostname: ns1.example.org.}, {hostname: ns2.example.org.}], \
                    nameservers: [{host: 192.0.2.1}, {host: '2001:db8::2'}, {host: 192.0.2.3}, {host: 192.0.2.4}], \
                    attributes: {ns_addresses_1: ns3.example.net. 192.0.2.4}}]";
        apply_pools(&world, pool).await?;
        add(&owner, &zone, "ns1.example.org.", "AAAA", "2001:db8:0::2").await;
        add(&owner, &zone, "ns2.example.org.", "A", "192.0.2.1").await;
        let wanted = json!({"192.0.2.1": "ns2.example.org.", "2001:db8::2": "ns1.example.org.", "192.0.2.3": null,
                            "192.0.2.4": "ns3.example.net."});
        assert_eq!(names().await, wanted);
        Ok(())
    });
}

#[test]
fn refusal_in_a_shared_zone_says_what_a_share_allows() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, guest) = (callers(&world).0, world.member_of("p2"));
        let zone = create(&world, &owner, ORIGIN).await?;
        owner.in_zone(&zone).post("/shares", json!({"target_project_id": "p2"})).await.is(201);
        let id = add(&owner, &zone, ORIGIN, "A", "192.0.2.1").await;
        let (set, cause) = (format!("/v2/zones/{zone}/recordsets/{id}"), "only shared with your project");
        guest.put(&set, json!({"ttl": 60})).await.is(403).mentions(cause);
        let changes = json!({"changes": [{"op": "delete", "id": id}]});
        guest.in_zone(&zone).post("/changesets", &changes).await.is(403).mentions(cause);
        guest.in_zone(&zone).patch("/soa", json!({})).await.is(403).mentions("rule update_zone_soa");
        let reader = world.api().clone().caller("p1", "reader");
        assert_eq!(reader.delete(&set).await.is(403).body.get("message"), None);
        Ok(())
    });
}

#[test]
fn warnings_that_cannot_be_read_fail_the_request() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, _) = callers(&world);
        let zone = create(&world, &owner, ORIGIN).await?;
        settled(&world, &zone).await?;
        // Of this route's messages, only the one for warnings reads recordsets.
        let hide = "ALTER TABLE recordsets RENAME TO hidden";
        world.store().transact(|tx| tx.execute(hide.into(), Vec::new())).await?;
        let reply = owner.in_zone(&zone).get("/nameservers/status").await;
        assert!(reply.status >= 500, "{reply:?}");
        Ok(())
    });
}

#[test]
fn central_of_an_earlier_release_still_answers_for_the_status() {
    run(async {
        let world = World::start(Spec::all_in_one().services(&[ServiceKind::Api])).await?;
        let old = Fake::<Central>::on(|_: GetPropagation| {
            Ok(PropagationStatus {
                status: Status::Active,
                serial: Serial::new(7),
                reason: None,
                nameservers: Vec::new(),
            })
        });
        let _mounted = old.mount(&*world.deployment().transport()).await?;
        let path = "/v2/zones/5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a/nameservers/status";
        assert_eq!(world.api().read(path).await["serial"], 7);
        Ok(())
    });
}
