//! The problems that take minutes or days to arise, on a paused clock. `tests/status` has those of real servers.

use std::time::Duration;

use ordain::testing::{Failure, ServerBehaviour, World, run};
use ordain_config::TaskName;
use serde_json::json;

use crate::support::alias::{APEX, AliasZone, TARGET};
use crate::support::client::Client as _;
use crate::support::idle::with_fewer_ticks;

const MINUTE: Duration = Duration::from_secs(60);
const MASTER: &str = "192.0.2.10";

pub(crate) async fn problems(world: &World, check: &str) -> Vec<String> {
    let found = world.api().read("/v2/status/findings").await;
    let found = found["findings"].as_array().unwrap().iter().filter(|one| one["check"] == check);
    found.map(|one| one["problem"].as_str().unwrap().to_owned()).collect()
}

/// The checks of all findings.
pub(crate) async fn checks(world: &World) -> Vec<String> {
    let found = world.api().read("/v2/status/findings").await;
    found["findings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| one["check"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn silent_server_of_an_idle_pool_is_a_finding_within_two_minutes() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        world.zone_becomes(&zone, "ACTIVE").await?;

        // A restart of the server is no finding.
        world.nameserver(2).behave(ServerBehaviour::Silent);
        world.advance(MINUTE).await;
        assert!(problems(&world, "name server").await.is_empty());
        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.advance(MINUTE).await;

        world.nameserver(2).behave(ServerBehaviour::Silent);
        world.advance(MINUTE).await;
        assert!(problems(&world, "name server").await.is_empty());
        world.advance(MINUTE).await;
        let found = problems(&world, "name server").await;
        assert!(found.len() == 1 && found[0].contains("does not answer"), "{found:?}");
        let overview = world.api().read("/v2/status/propagation").await;
        let servers = &overview["pools"][0]["nameservers"];
        assert!(servers[0]["error"].is_null() && servers[1]["error"] == "does not answer", "{servers}");
        let status = world.api().read(&format!("/v2/zones/{zone}/nameservers/status")).await;
        let errors = status["nameservers"].as_array().unwrap().iter().filter_map(|one| one["error"].as_str());
        let errors = Vec::from_iter(errors);
        assert!(errors.len() == 1 && errors[0].ends_with("does not answer"), "{status}");

        let world = world.crash_for(Duration::from_secs(1)).await?;
        world.advance(MINUTE * 5).await;
        assert_eq!(problems(&world, "name server").await, found);
        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.advance(MINUTE / 2).await;
        assert!(problems(&world, "name server").await.is_empty());
        Ok(())
    });
}

#[test]
fn missing_backup_is_a_finding_only_if_backups_are_expected() {
    for (max_age, expected) in [(None, 0), (Some(MINUTE * 10), 1)] {
        run(async move {
            let spec = with_fewer_ticks().with_settings(|settings| settings.backup.max_age = max_age);
            let world = World::start(spec).await?;
            world.advance(MINUTE * 8).await;
            assert!(problems(&world, "backup").await.is_empty());
            // A restart does not begin the time again.
            let world = world.crash_for(Duration::from_secs(1)).await?;
            world.advance(MINUTE * 4).await;
            assert_eq!(problems(&world, "backup").await.len(), expected);
            Ok(())
        });
    }
}

#[test]
fn dead_server_accounts_for_its_zones_and_the_healthy_one_is_not_behind() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        world.zone_becomes(&zone, "ACTIVE").await?;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        for number in 0..30 {
            world
                .api()
                .create_recordset(&zone, &format!("h{number}.example.org."), "A", &["192.0.2.1"])
                .await?;
            world.advance(Duration::from_secs(7)).await;
        }
        let servers = &world.api().read("/v2/status/propagation").await["pools"][0]["nameservers"];
        assert!(servers[0]["zones_behind"] == 0 && servers[1]["zones_behind"] == 1, "{servers}");
        world.zone_becomes(&zone, "ERROR").await?;
        assert_eq!(checks(&world).await, ["name server"]);
        Ok(())
    });
}

#[test]
fn server_that_answers_with_old_data_is_a_finding_within_two_minutes() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        world.zone_becomes(&zone, "ACTIVE").await?;
        world.nameserver(2).lag(MINUTE * 3);
        world.api().create_recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.advance(MINUTE / 3).await;
        assert!(checks(&world).await.is_empty());
        world.advance(MINUTE).await;
        assert_eq!(checks(&world).await, ["propagation"]);
        let found = problems(&world, "propagation").await.concat();
        assert!(found.contains("ns2.world") && found.contains("still has serial"), "{found}");
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert!(checks(&world).await.is_empty());
        Ok(())
    });
}

/// Creates a secondary zone with this refresh, retry and expire, and waits for its first transfer.
async fn follow(world: &World, timers: &str) -> Result<String, Failure> {
    let text =
        format!("$TTL 300\n@ SOA ns.example.net. a.example.org. 1 {timers} 60\n@ NS ns.example.net.\n");
    world.master(MASTER)?.serve("example.org.", &text)?;
    let body = json!({"name": "example.org.", "type": "SECONDARY", "masters": [MASTER]});
    let zone = world.api().post("/v2/zones", &body).await.is(202).id();
    world.zone_becomes(&zone, "ACTIVE").await?;
    Ok(zone)
}

#[test]
fn secondary_zone_is_a_finding_while_it_is_still_served() {
    // Three failed attempts; three refresh intervals; a quarter of the expiry time.
    for (timers, seconds) in [("200 60 86400", 320), ("60 240 86400", 180), ("100 240 600", 150)] {
        run(async move {
            let world = World::start(with_fewer_ticks()).await?;
            let zone = follow(&world, timers).await?;
            world.master(MASTER)?.behave(ServerBehaviour::Refusing);
            world.advance(Duration::from_secs(seconds * 3 / 4)).await;
            assert!(checks(&world).await.is_empty(), "{timers}");
            world.advance(Duration::from_secs(seconds / 2)).await;
            assert_eq!(checks(&world).await, ["secondary zones"], "{timers}");
            assert_eq!(world.api().read(&format!("/v2/zones/{zone}")).await["status"], "ACTIVE");
            world.master(MASTER)?.behave(ServerBehaviour::Normal);
            world.until("the next retry", async || Ok(checks(&world).await.is_empty())).await
        });
    }
}

#[test]
fn refresh_that_no_producer_starts_is_overdue() {
    run(async {
        let spec = with_fewer_ticks().configured(|config| {
            config.producer.enabled_tasks.retain(|task| *task != TaskName::SecondaryRefresh);
        });
        let world = World::start(spec).await?;
        follow(&world, "60 60 86400").await?;
        world.advance(MINUTE * 7).await;
        assert_eq!(checks(&world).await, ["overdue"]);
        Ok(())
    });
}

#[test]
fn producer_without_recovery_is_a_finding() {
    run(async {
        let spec = with_fewer_ticks().configured(|config| {
            config.producer.enabled_tasks.retain(|task| *task != TaskName::Recovery);
        });
        let world = World::start(spec).await?;
        world.advance(MINUTE).await;
        let found = problems(&world, "task").await;
        assert!(found.len() == 1 && found[0].contains("the renewal of DNSSEC signatures"), "{found:?}");
        Ok(())
    });
}

#[test]
fn alias_is_a_finding_while_its_lookups_fail() {
    run(async {
        let site = AliasZone::start().await;
        site.alias(APEX, TARGET).await;
        site.world.resolver().behave(ServerBehaviour::Failing);
        site.world.until("the finding", async || Ok(checks(&site.world).await == ["aliases"])).await?;
        site.world.resolver().behave(ServerBehaviour::Normal);
        site.becomes(APEX, "resolved").await;
        assert!(checks(&site.world).await.is_empty());
        Ok(())
    });
}
