//! `GET /v2/zones/{id}/nameservers/status`, and the reason of a zone in ERROR.

use std::time::Duration;

use ordain::internal::actors::central::pools::recheck::recheck;
use ordain::testing::{ApiClient, ServerBehaviour, Spec, World, run};
use ordain_store::repo::pools;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;
use crate::support::zones::{add, apply_pools, callers, create, settled};

async fn status(client: &ApiClient, zone: &str) -> Value {
    client.in_zone(zone).read("/nameservers/status").await
}

#[test]
fn silent_server_is_named_from_its_first_failure_until_it_recovers() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let (api, zone) = (world.api(), world.api().create_zone("example.org.").await?.id);
        world.zone_becomes(&zone, "ACTIVE").await?;
        let good = status(api, &zone).await;
        assert_eq!((&good["nameservers"][1]["serial"], &good["reason"]), (&good["serial"], &Value::Null));

        world.nameserver(2).behave(ServerBehaviour::Silent);
        api.create_recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.advance(Duration::from_secs(12)).await;
        let pending = status(api, &zone).await;
        let [fine, silent] = [0, 1].map(|at| &pending["nameservers"][at]);
        assert_eq!(
            (&pending["status"], &fine["state"], &fine["error"]),
            (&json!("PENDING"), &json!("CURRENT"), &Value::Null)
        );
        let error = silent["error"].as_str().unwrap();
        assert!(
            error.contains(silent["host"].as_str().unwrap()) && error.contains("does not answer"),
            "{error}"
        );

        world.advance(Duration::from_secs(600)).await;
        let failed = status(api, &zone).await;
        assert_eq!(failed["nameservers"][1]["error_since"], silent["error_since"]);
        let shown = api.in_zone(&zone).read("").await;
        assert_eq!((&shown["status"], &shown["status_reason"]), (&json!("ERROR"), &json!(error)));

        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.zone_becomes(&zone, "ACTIVE").await?;
        let healed = async || status(api, &zone).await["nameservers"][1].take();
        // The zone can be ACTIVE a moment before the error of the server is cleared.
        world.until("the end of the error", async || Ok(healed().await["error"].is_null())).await?;
        assert_eq!(healed().await["state"], "CURRENT");
        assert_eq!(api.in_zone(&zone).read("").await.get("status_reason"), None);
        Ok(())
    });
}

#[test]
fn lagging_server_shows_its_serial() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.nameserver(1).lag(Duration::from_secs(30));
        world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.advance(Duration::from_secs(8)).await;
        let found = status(world.api(), &zone.id).await;
        assert_eq!((&found["generation"], &found["propagated_generation"]), (&json!(2), &json!(1)));
        let server = &found["nameservers"][0];
        assert_eq!((&server["state"], &server["serial"]), (&json!("BEHIND"), &json!(zone.serial)));
        assert!(
            found["reason"].as_str().unwrap().contains(&format!("still has serial {}: ", zone.serial)),
            "{found}"
        );
        Ok(())
    });
}

#[test]
fn only_operators_see_the_details_of_a_target_error() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1)).await?;
        apply_pools(&world, "[{ name: default, targets: [{ type: pdns4 }] }]").await?;
        let owner = world.member_of("owner");
        let zone = owner.create_zone("example.org.").await?.id;
        let has_reason = async || Ok(!owner.in_zone(&zone).read("").await["status_reason"].is_null());
        world.until("the target's error", has_reason).await?;
        let summary = "pdns4 target 127.0.0.1 is misconfigured";
        assert_eq!(owner.in_zone(&zone).read("").await["status_reason"], summary);
        let admin = world.api().clone().with("x-auth-all-projects", "true");
        assert_eq!(
            status(&admin, &zone).await["reason"],
            format!("{summary}: the option api_endpoint is missing")
        );
        world.member_of("other").in_zone(&zone).get("/nameservers/status").await.is(404).has("code", 404);
        Ok(())
    });
}

#[test]
fn secondary_zone_says_that_its_masters_fail() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let master = world.master("192.0.2.10")?;
        let body = json!({"name": "example.org.", "type": "SECONDARY", "masters": ["192.0.2.10"]});
        let zone = &world.api().post("/v2/zones", body).await.id();
        world.advance(Duration::from_secs(2)).await;
        let reason = status(world.api(), zone).await["reason"].take();
        assert!(
            reason.as_str().unwrap().starts_with("the masters gave no usable answer: 192.0.2.10: "),
            "{reason}"
        );

        master.serve(
            "example.org.",
            "@ 60 SOA ns.example.net. a.example.org. 1 60 10 300 60\n@ 60 NS ns.example.net.\n",
        )?;
        world.zone_becomes(zone, "ACTIVE").await?;
        assert_eq!(status(world.api(), zone).await["reason"], Value::Null);
        Ok(())
    });
}

/// The waits end during a retry and between two.
#[test]
fn recheck_heals_a_zone_in_error_within_seconds() {
    for (wait, is_pool_wrong) in
        [90, 110, 170, 250, 400].into_iter().flat_map(|wait| [(wait, false), (wait, true)])
    {
        run(async move {
            let world = World::start(with_fewer_ticks().nameservers(1)).await?;
            let (api, zone) = (world.api(), world.api().create_zone("example.org.").await?.id);
            world.zone_becomes(&zone, "ACTIVE").await?;
            let pool = world.store().read(|tx| Box::pin(pools::list(tx))).await?.remove(0);
            if is_pool_wrong {
                apply_pools(&world, "[{ name: default, nameservers: [{ host: 192.0.2.250 }] }]").await?;
            } else {
                world.nameserver(1).behave(ServerBehaviour::Silent);
            }
            api.create_recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await?;
            world.advance(Duration::from_secs(wait)).await;
            assert_eq!(api.in_zone(&zone).read("").await["status"], "ERROR");

            world.nameserver(1).behave(ServerBehaviour::Normal);
            let now = world.clock().now();
            world.store().transact(|tx| Box::pin(pools::put(tx, &pool, now))).await?;
            assert_eq!(recheck(world.store(), pool.id).await?, 1);
            world.advance(Duration::from_secs(3)).await;
            assert_eq!(api.in_zone(&zone).read("").await["status"], "ACTIVE", "{wait} s, {is_pool_wrong}");
            Ok(())
        });
    }
}

#[test]
fn name_servers_get_the_names_that_have_their_addresses() {
    run(async {
        let world = World::start(Spec::held()).await?;
        let (owner, _) = callers(&world);
        let zone = owner.create_zone("example.org.").await?.id;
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
fn warnings_that_cannot_be_read_fail_the_request() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, _) = callers(&world);
        let zone = create(&world, &owner, "example.org.").await?;
        settled(&world, &zone).await?;
        // With one name server, only the warnings of this route read recordsets.
        let hide = "ALTER TABLE recordsets RENAME TO hidden";
        world.store().transact(|tx| tx.execute(hide.into(), Vec::new())).await?;
        let reply = owner.in_zone(&zone).get("/nameservers/status").await;
        assert!(reply.status >= 500, "{reply:?}");
        Ok(())
    });
}
