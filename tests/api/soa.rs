//! `/v2/zones/{id}/soa`.

use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, Spec, World, run};
use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{callers, create, import, remove, settled};

const ORIGIN: &str = "example.org.";
const FILE: &str = "$ORIGIN example.org.\n$TTL 3600\n@ SOA ns.example.net. admin 1 2 3 4 999999\n";

/// The timers of the served SOA record.
async fn served(world: &World) -> Result<String, Failure> {
    Ok(world.resolve(ORIGIN, RecordType::SOA).await?[0].splitn(4, ' ').last().unwrap().to_owned())
}

#[test]
fn timers_are_served_and_outlast_rollback_and_undeletion() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, _) = callers(&world);
        let zone = create(&world, &owner, ORIGIN).await?;
        let (soa, first) = (format!("/v2/zones/{zone}/soa"), settled(&world, &zone).await?);
        let timers = json!({"refresh": 900, "retry": 120, "expire": 1_209_600, "minimum": 60});
        assert_eq!(owner.patch(&soa, &timers).await.is(202)["negative_ttl"], 60);
        let second = settled(&world, &zone).await?;
        assert_eq!(served(&world).await?, "900 120 1209600 60");
        assert_eq!(world.dig("none.example.org.", RecordType::A).await?.authorities[0].ttl, 60);
        let change = owner.in_zone(&zone).read("/changes").await["changes"][0].take();
        assert_eq!((&change["project_id"], &change["recordsets"][0]["type"]), (&json!("p1"), &json!("SOA")));

        owner.patch(&soa, &timers).await.is(200);
        owner.in_zone(&zone).post("/tasks/rollback", json!({"serial": first})).await.is(200);
        assert_eq!(settled(&world, &zone).await?, second, "neither changes the zone");

        let shown = owner.patch(&soa, json!({"minimum": 7200})).await.is(202).body;
        assert_eq!(shown["negative_ttl"], 3600, "the zone's TTL is lower");
        remove(&world, &owner, &zone).await?;
        owner.in_zone(&zone).post_empty("/tasks/undelete").await.is(202);
        settled(&world, &zone).await?;
        assert_eq!(served(&world).await?, "900 120 1209600 7200");
        assert_eq!(world.dig("none.example.org.", RecordType::A).await?.authorities[0].ttl, 3600);
        Ok(())
    });
}

#[test]
fn bad_timers_name_their_cause() {
    run(async {
        let spec = Spec::all_in_one().with_settings(|settings| {
            settings.central.zones.max_soa_retry = 1000;
            settings.central.min_ttl = 120;
        });
        let world = World::start(spec).await?;
        let (owner, admin) = callers(&world);
        let zone = create(&world, &owner, ORIGIN).await?;
        let (soa, before) = (format!("/v2/zones/{zone}/soa"), served(&world).await?);
        assert_eq!(owner.read(&soa).await["limits"]["retry"], json!({"min": 60, "max": 1000}));
        for (body, cause) in [
            (json!({"retry": 1001}), "retry must be from 60 to 1000 seconds, not 1001"),
            (json!({"retry": 60, "refresh": 299}), "refresh must be from 300 to"),
            (json!({"expire": 4_838_401}), "invalid_soa"),
            (json!({"minimum": 119}), "minimum must be from 120 to"),
            (json!({"refresh": 86_400}), "at least refresh plus retry (87000)"),
            (json!({"minimum": -1}), "whole number"),
            (json!({"minimum": null}), "whole number"),
            (json!({"serial": 5}), "['serial']"),
        ] {
            owner.patch(&soa, &body).await.is(400).mentions(cause);
        }
        owner.in_zone(&zone).patch("", json!({"minimum": 300})).await.is(400).mentions("not valid for zone");
        assert_eq!(served(&world).await?, before);
        admin.patch(&soa, json!({"minimum": 30, "retry": 1000})).await.is(202);

        let secondary = json!({"name": "s.example.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let id = admin.post("/v2/zones", &secondary).await.is(202).id();
        for (method, resource, body) in [("PATCH", "soa", json!({})), ("PUT", "ns", json!({"extra": []}))] {
            let path = format!("/v2/zones/{id}/{resource}");
            admin.request(method, &path, Some(&body)).await.is(400).says("comes from its masters");
        }
        Ok(())
    });
}

#[test]
fn import_keeps_its_timers_unless_the_operator_limits_them() {
    for (is_limited, timers) in [(false, "2 3 4 60"), (true, "300 60 86400 60")] {
        run(async {
            let spec = Spec::all_in_one()
                .with_settings(|settings| settings.central.zones.limit_imported_soa = is_limited);
            let world = World::start(spec).await?;
            let (owner, _) = callers(&world);
            let task = import(&world, &owner, FILE).await?;
            assert_eq!(
                task.to_string().contains("the SOA minimum 999999 becomes 86400"),
                is_limited,
                "{task}"
            );
            let zone = task["zone_id"].as_str().unwrap().to_owned();
            // Timers that a request does not change are not checked.
            owner.in_zone(&zone).patch("/soa", json!({"minimum": 60})).await.is(202);
            settled(&world, &zone).await?;
            assert_eq!(served(&world).await?, timers);
            Ok(())
        });
    }
}
