//! Steps wait for what name servers really answer, and the audit keeps checking it.

use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::RecordType;
use ordain::actors::central::pools::apply::{Options, apply};
use ordain::config::files::pool_file;
use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use serde_json::{Value, json};

use super::{HOUR, SETTLE, call, later, status, switch};

const ZONE: &str = "example.org.";
const AUDIT_INTERVAL: Duration = Duration::from_secs(300);

async fn start() -> Result<(World, String), Failure> {
    let spec =
        Spec::all_in_one().nameservers(2).with_settings(|settings| settings.audit.interval = AUDIT_INTERVAL);
    let world = World::start(spec).await?;
    let zone = world.api().create_zone(ZONE).await?.id;
    world.zone_becomes(&zone, "ACTIVE").await?;
    switch(&world, &zone, true).await?;
    Ok((world, zone))
}

async fn action(world: &World, zone: &str) -> Result<String, Failure> {
    Ok(status(world, zone).await?["next_step"]["action"].as_str().unwrap_or_default().to_owned())
}

async fn confirm(world: &World, zone: &str) -> Result<u16, Failure> {
    Ok(call(world.api(), Method::POST, zone, "/dnssec/confirm", Value::Null).await?.0)
}

#[test]
fn server_without_signatures_holds_the_ds_back() {
    run(async {
        let (world, zone) = start().await?;
        world.nameserver(2).omit_signatures(true);
        let world = later(world, 48 * HOUR).await?;
        let (shown, text) = (status(&world, &zone).await?, action(&world, &zone).await?);
        assert_eq!((&shown["state"], &shown["ds"]), (&json!("signing"), &json!([])));
        assert!(text.contains("ns2.world") && text.contains("without signatures"), "{text}");
        assert!(world.resolve(ZONE, RecordType::CDS).await?.is_empty());

        world.nameserver(2).omit_signatures(false);
        world
            .until("the wait for caches", async || {
                Ok(status(&world, &zone).await?["next_step"]["at"].is_string())
            })
            .await?;
        let world = later(world, 2 * HOUR).await?;
        let shown = status(&world, &zone).await?;
        assert!(shown["ds"][0].is_string() && shown["error"].is_null(), "{shown}");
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
        assert!(action(&world, &zone).await?.contains("does not answer"));

        // Caches got unsigned answers, so the time starts again.
        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.nameserver(2).omit_signatures(true);
        let world = later(world, HOUR).await?;
        world.nameserver(2).omit_signatures(false);
        world.advance(4 * SETTLE).await;
        let shown = status(&world, &zone).await?;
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
        assert_eq!(
            (status(&world, &zone).await?["ds"].take(), confirm(&world, &zone).await?),
            (json!([]), 409)
        );
        world.nameserver(1).omit_signatures(false);
        let world = later(world, HOUR).await?;
        assert_eq!(confirm(&world, &zone).await?, 200);
        Ok(())
    });
}

#[test]
fn audit_finds_a_server_that_stops_serving_signatures() {
    run(async {
        let (world, zone) = start().await?;
        let world = later(world, 2 * HOUR).await?;
        assert_eq!(confirm(&world, &zone).await?, 200);
        world.advance(SETTLE).await;
        let serial = || world.nameserver(2).serial(&ZONE.parse().unwrap());
        let before = serial();
        world.nameserver(2).omit_signatures(true);
        world.advance(AUDIT_INTERVAL + SETTLE).await;
        let error = status(&world, &zone).await?["error"].to_string();
        assert!(error.contains("ns2.world") && error.contains("without signatures"), "{error}");
        assert_ne!(serial(), before, "the server is made to transfer the zone again");

        world.nameserver(2).omit_signatures(false);
        world.advance(4 * SETTLE).await;
        assert_eq!(status(&world, &zone).await?["error"], Value::Null);
        Ok(())
    });
}

#[test]
fn rollover_is_refused_while_the_keys_wait_for_other_options() {
    run(async {
        let (world, zone) = start().await?;
        let api = world.api();
        call(api, Method::PUT, &zone, "/dnssec", json!({"enabled": true, "key_scheme": "split"})).await?;
        let mut world = later(world, 2 * HOUR).await?;
        for _ in 0..2 {
            world = later(world, 25 * HOUR).await?;
            confirm(&world, &zone).await?;
        }
        let world = later(world, 25 * HOUR).await?;
        assert_eq!(status(&world, &zone).await?["keys"].as_array().map(Vec::len), Some(2));
        switch(&world, &zone, false).await?;
        call(world.api(), Method::PUT, &zone, "/dnssec", json!({"enabled": true, "algorithm": "ed25519"}))
            .await?;
        let (code, _) =
            call(world.api(), Method::POST, &zone, "/dnssec/rollover", json!({"role": "zsk"})).await?;
        assert_eq!(code, 409);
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
        apply(world.store(), world.clock(), &pool_file::parse(file)?, Options::default()).await?;
        let api = world.api();
        let pool = api.json(Method::GET, "/v2/pools?name=plain", None).await?.1["pools"][0]["id"].take();
        let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL", "resource_id": pool});
        assert_eq!(api.json(Method::POST, "/v2/tsigkeys", Some(&key)).await?.0, 201);

        let (code, refusal) =
            call(api, Method::POST, &signed, "/tasks/pool_move", json!({"pool_id": pool})).await?;
        assert!(code == 409 && refusal.to_string().contains("cannot serve signed zones"), "{refusal}");

        let file = "[{name: default, attributes: {sign_new_zones: nsec}, targets: [{type: fake, options: {dnssec: false}}]}]";
        apply(world.store(), world.clock(), &pool_file::parse(file)?, Options::default()).await?;
        let zone = api.create_zone("plain.example.").await?.id;
        assert_eq!(status(&world, &zone).await?["state"], "unsigned");
        assert_eq!(switch(&world, &zone, true).await?.0, 409);
        Ok(())
    });
}
