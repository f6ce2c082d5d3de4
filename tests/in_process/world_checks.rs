//! The waits and queries of `ordain::testing` do not pass wrongly, and say why they fail.

use std::time::Duration;

use ordain::testing::{Method, Publishing, RecordType, ServerBehaviour, Spec, Status, World, run};
use serde_json::json;

const LIMIT: Duration = Duration::from_secs(20);

#[test]
fn waits_see_every_project_despite_a_rate_limit() {
    run(async {
        let spec = Spec::all_in_one().with_toml("api.rate_limit = 1\napi.rate_burst = 1")?;
        let world = World::start(spec.wait_limit(LIMIT)).await?;
        let shop = world.member_of("shop");
        let zone = shop.create_zone("example.org.").await?;
        world.zone_reaches(&zone.id, Status::Active).await?;
        let error = world.zone_reaches(&zone.id, Status::Deleted).await.unwrap_err().to_string();
        assert!(error.contains("after 20s; example.org. is ACTIVE"), "{error}");
        assert!(world.zone_vanishes("example.org.").await.is_err(), "a name is not an id");

        shop.delete_zone(&zone.id).await?;
        world.zone_reaches(&zone.id, Status::Deleted).await?;
        let error = world.zone_reaches(&zone.id, Status::Active).await.unwrap_err().to_string();
        assert!(error.contains("no project has a zone"), "{error}");
        Ok(())
    });
}

#[test]
fn failed_wait_gives_the_reason_of_the_zone() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1).wait_limit(LIMIT)).await?;
        world.nameserver(1).behave(ServerBehaviour::Refusing);
        let zone = world.api().create_zone("example.org.").await?;
        world.advance(Duration::from_secs(600)).await;
        let error = world.zone_reaches(&zone.id, Status::Active).await.unwrap_err().to_string();
        let shown = world.api().zone(&zone.id).await?;
        assert!(error.ends_with(shown.rest["status_reason"].as_str().unwrap()), "{error}");

        let error = world.until("nothing", std::future::pending).await.unwrap_err().to_string();
        assert!(error.contains("the check did not return"), "{error}");
        Ok(())
    });
}

#[test]
fn lookup_returns_large_answers_and_fails_outside_the_zones() {
    run(async {
        let world = World::start(Spec::all_in_one().wait_limit(LIMIT)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        let values = ["a", "b", "c"].map(|letter| letter.repeat(250));
        let values = values.each_ref().map(String::as_str);
        world.api().create_recordset(&zone.id, "example.org.", "TXT", &values).await?;
        world.zone_reaches(&zone.id, Status::Active).await?;
        assert_eq!(world.lookup("example.org.", RecordType::TXT).await?, values);
        assert_eq!(world.lookup("no.example.org.", RecordType::TXT).await?, [""; 0]);
        assert_eq!(world.resolve("exmaple.org.", RecordType::TXT).await?, [""; 0]);

        let is_cleaned_up = async || Ok(world.lookup("exmaple.org.", RecordType::TXT).await?.is_empty());
        let error = world.until("the clean-up", is_cleaned_up).await.unwrap_err().to_string();
        assert!(error.contains("after 20s; the name server serves no zone for exmaple.org."), "{error}");
        Ok(())
    });
}

#[test]
fn member_of_is_refused_in_a_world_with_tokens() {
    run(async {
        let mut world = World::start(Spec::held().with_toml("auth.strategy = 'token'")?).await?;
        world.sign_in("shop").await?;
        let zone = world.api().create_zone("example.org.").await?;
        let error = world.member_of("other").delete_zone(&zone.id).await.unwrap_err().to_string();
        assert!(error.contains("in a world with tokens"), "{error}");
        assert_eq!(world.api().zone(&zone.id).await?.action, "CREATE");
        Ok(())
    });
}

#[test]
fn member_of_works_under_tokens_unless_it_would_act_as_another_project() {
    run(async {
        let mut world = World::start(Spec::held().with_toml("auth.strategy = 'token'")?).await?;
        let anonymous = world.api().clone().caller("shop", "admin");
        assert_eq!(anonymous.json(Method::GET, "/v2/zones", None).await?.0, 401);

        let token = world.create_token("shop", "member").await?;
        let zone = world.member_of("shop").with("X-Auth-Token", &token).create_zone("example.org.").await?;
        world.sign_in("shop").await?;
        assert_eq!(world.member_of("shop").zone(&zone.id).await?.name, "example.org.");
        Ok(())
    });
}

#[test]
fn zone_vanishes_by_a_transfer_and_by_a_deletion_in_any_project() {
    run(async {
        let world = World::start(Spec::all_in_one().wait_limit(LIMIT)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_reaches(&zone.id, Status::Active).await?;
        assert!(world.zone_vanishes(&zone.id).await.is_err());

        let offers = format!("/v2/zones/{}/tasks/transfer_requests", zone.id);
        let (_, offer) = world.api().json(Method::POST, &offers, Some(&json!({}))).await?;
        let accept = json!({"zone_transfer_request_id": offer["id"], "key": offer["key"]});
        let shop = world.member_of("shop");
        shop.send(Method::POST, "/v2/zones/tasks/transfer_accepts", Some(&accept)).await?;
        world.zone_vanishes(&zone.id).await?;

        shop.delete_zone(&zone.id).await?;
        world.zone_vanishes(&zone.id).await?;
        assert!(shop.zone(&zone.id).await.is_err());
        Ok(())
    });
}

#[test]
fn strict_lookups_and_waits_do_not_pass_by_mistake() {
    run(async {
        let world = World::start(Spec::all_in_one().wait_limit(LIMIT)).await?;
        let shop = world.member_of("shop");
        let zone = shop.create_zone("example.org.").await?;
        let set = shop.create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        assert!(world.api().find_zone("example.org.").await?.is_none());
        assert!(world.all_projects().find_zone("example.org.").await?.is_some());

        assert_eq!(shop.lookup_recordset(&zone.id, "www.example.org", "a").await?.unwrap().id, set.id);
        assert!(shop.lookup_recordset(&zone.id, "www.example.org.", "AAAA").await?.is_none());
        for (name, kind, cause) in
            [("www", "A", "give the full name"), ("www.example.org.", "AAA", "no record type")]
        {
            let error = shop.lookup_recordset(&zone.id, name, kind).await.unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }

        world.zone_reaches(&set.id, Status::Deleted).await?;
        let error = world.await_zone(&set.id, Status::Deleted).await.unwrap_err().to_string();
        assert!(error.contains("no project has a zone"), "{error}");
        shop.delete_zone(&zone.id).await?;
        for _ in 0..2 {
            world.await_zone(&zone.id, Status::Deleted).await?;
        }
        Ok(())
    });
}

#[test]
fn cluster_on_the_paused_clock_holds_skips_and_resets() {
    run(async {
        let world = World::start(Spec::cluster()).await?;
        world.save_seed().await?;
        world.set_publishing(Publishing::Held).await?;
        let zone = world.api().create_zone("example.org.").await?;
        let before = world.clock().now();
        world.skip_time(Duration::from_secs(86_400)).await?;
        assert!(world.clock().now().since(before) >= Duration::from_secs(86_400));
        assert!(world.api().zone(&zone.id).await?.is(Status::Pending));

        let world = world.reset().await?;
        assert!(world.clock().now().since(before) < Duration::from_secs(86_400));
        let zone = world.api().create_zone("example.org.").await?;
        world.await_zone(&zone.id, Status::Active).await
    });
}

#[test]
fn reset_returns_the_fake_name_servers_to_the_seed() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.await_zone(&zone.id, Status::Active).await?;
        world.save_seed().await?;
        let server = world.nameserver(1);
        let seed = server.zones();

        world.skip_time(Duration::from_secs(86_400)).await?;
        let other = world.api().create_zone("example.net.").await?;
        world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.await_zone(&other.id, Status::Active).await?;
        world.await_zone(&zone.id, Status::Active).await?;
        server.lag(Duration::from_secs(86_400));
        world.nameserver(2).behave(ServerBehaviour::Refusing);

        let world = world.reset().await?;
        assert_eq!(server.zones(), seed);
        assert_eq!(world.nameserver(2).behaviour(), ServerBehaviour::Normal);
        world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.2"]).await?;
        world.await_zone(&zone.id, Status::Active).await?;
        assert_eq!(server.resolve("www.example.org.", RecordType::A)?, ["192.0.2.2"]);
        Ok(())
    });
}
