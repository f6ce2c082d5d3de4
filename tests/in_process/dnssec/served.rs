//! Steps wait for what name servers really answer, and the audit keeps checking it.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, ServerBehaviour, World, run};
use serde_json::{Value, json};

use super::{HOUR, SETTLE, later, status, switch};
use crate::alarms::checks;
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;
use crate::support::reply::Reply;
use crate::support::zones::apply_pools;

const ZONE: &str = "example.org.";
const AUDIT_INTERVAL: Duration = Duration::from_secs(300);

async fn start() -> Result<(World, String), Failure> {
    let spec = with_fewer_ticks()
        .nameservers(2)
        .with_settings(|settings| settings.producer.audit.interval = AUDIT_INTERVAL);
    let world = World::start(spec).await?;
    let zone = world.api().create_zone(ZONE).await?.id;
    world.zone_becomes(&zone, "ACTIVE").await?;
    switch(&world, &zone, true).await;
    Ok((world, zone))
}

async fn action(world: &World, zone: &str) -> String {
    status(world, zone).await["next_step"]["action"].as_str().unwrap_or_default().to_owned()
}

async fn confirm(world: &World, zone: &str) -> Reply {
    world.api().in_zone(zone).post_empty("/dnssec/confirm").await
}

#[test]
fn server_without_signatures_holds_the_ds_back() {
    run(async {
        let (world, zone) = start().await?;
        world.nameserver(2).omit_signatures(true);
        let world = later(world, 48 * HOUR).await?;
        let (shown, text) = (status(&world, &zone).await, action(&world, &zone).await);
        assert_eq!((&shown["state"], &shown["ds"]), (&json!("signing"), &json!([])));
        assert!(text.contains("ns2.world") && text.contains("without signatures"), "{text}");
        assert!(world.resolve(ZONE, RecordType::CDS).await?.is_empty());
        assert_eq!(checks(&world).await, ["signatures"]);

        world.nameserver(2).omit_signatures(false);
        world
            .until("the wait for caches", async || {
                Ok(status(&world, &zone).await["next_step"]["at"].is_string())
            })
            .await?;
        let world = later(world, 2 * HOUR).await?;
        let shown = status(&world, &zone).await;
        assert!(shown["ds"][0].is_string() && shown["error"].is_null(), "{shown}");
        assert!(checks(&world).await.is_empty());
        Ok(())
    });
}

#[test]
fn servers_are_asked_again_when_the_wait_for_caches_ends() {
    run(async {
        let (world, zone) = start().await?;
        world.advance(SETTLE).await;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        let world = later(world, 2 * HOUR).await?;
        assert!(action(&world, &zone).await.contains("does not answer"));

        // Caches got unsigned answers, so the time starts again.
        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.nameserver(2).omit_signatures(true);
        let world = later(world, HOUR).await?;
        world.nameserver(2).omit_signatures(false);
        world.advance(4 * SETTLE).await;
        let shown = status(&world, &zone).await;
        assert!(shown["next_step"]["at"].is_string() && shown["ds"] == json!([]), "{shown}");
        Ok(())
    });
}

#[test]
fn ds_on_offer_is_withdrawn_while_a_server_fails() {
    run(async {
        let (world, zone) = start().await?;
        let world = later(world, 2 * HOUR).await?;
        world.nameserver(1).omit_signatures(true);
        let world = later(world, HOUR).await?;
        assert_eq!(status(&world, &zone).await["ds"], json!([]));
        confirm(&world, &zone).await.is(409);
        world.nameserver(1).omit_signatures(false);
        let world = later(world, HOUR).await?;
        confirm(&world, &zone).await.is(200);
        Ok(())
    });
}

#[test]
fn audit_finds_a_server_that_stops_serving_signatures() {
    run(async {
        let (world, zone) = start().await?;
        let world = later(world, 2 * HOUR).await?;
        confirm(&world, &zone).await.is(200);
        world.advance(SETTLE).await;
        let serial = || world.nameserver(2).serial(&ZONE.parse().unwrap());
        let before = serial();
        world.nameserver(2).omit_signatures(true);
        world.advance(AUDIT_INTERVAL + SETTLE).await;
        let error = status(&world, &zone).await["error"].to_string();
        assert!(error.contains("ns2.world") && error.contains("without signatures"), "{error}");
        assert_ne!(serial(), before, "the server is made to transfer the zone again");

        world.nameserver(2).omit_signatures(false);
        world.advance(4 * SETTLE).await;
        assert_eq!(status(&world, &zone).await["error"], Value::Null);
        Ok(())
    });
}

#[test]
fn rollover_is_refused_while_the_keys_wait_for_other_options() {
    run(async {
        let (world, zone) = start().await?;
        let api = world.api();
        api.in_zone(&zone).put("/dnssec", json!({"enabled": true, "key_scheme": "split"})).await;
        let mut world = later(world, 2 * HOUR).await?;
        for _ in 0..2 {
            world = later(world, 25 * HOUR).await?;
            confirm(&world, &zone).await;
        }
        let world = later(world, 25 * HOUR).await?;
        assert_eq!(status(&world, &zone).await["keys"].as_array().map(Vec::len), Some(2));
        switch(&world, &zone, false).await;
        world.api().in_zone(&zone).put("/dnssec", json!({"enabled": true, "algorithm": "ed25519"})).await;
        world.api().in_zone(&zone).post("/dnssec/rollover", json!({"role": "zsk"})).await.is(409);
        Ok(())
    });
}

#[test]
fn pool_that_cannot_serve_signatures_gets_no_signed_zone() {
    run(async {
        let (world, signed) = start().await?;
        let file = "[{name: plain, attributes: {kind: plain}, \
                    ns_records: [{hostname: ns.plain.test., priority: 1}], \
                    targets: [{type: fake, options: {dnssec: false}}]}]";
        apply_pools(&world, file).await?;
        let api = world.api();
        let pool = api.get("/v2/pools?name=plain").await.body["pools"][0]["id"].take();
        let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL", "resource_id": pool});
        api.post("/v2/tsigkeys", &key).await.is(201);

        let refusal = api.in_zone(&signed).post("/tasks/pool_move", json!({"pool_id": pool})).await;
        refusal.is(409).mentions("cannot serve signed zones");

        let file = "[{name: default, attributes: {sign_new_zones: nsec}, targets: [{type: fake, options: {dnssec: false}}]}]";
        apply_pools(&world, file).await?;
        let zone = api.create_zone("plain.example.").await?.id;
        assert_eq!(status(&world, &zone).await["state"], "unsigned");
        switch(&world, &zone, true).await.is(409);
        Ok(())
    });
}
