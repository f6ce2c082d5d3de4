//! Findings for a failing name server and an overdue backup, on a paused clock.

use std::time::Duration;

use ordain::testing::{ServerBehaviour, World, run};

use crate::support::client::Client as _;
use crate::support::idle::with_fewer_ticks;

const MINUTE: Duration = Duration::from_secs(60);

async fn problems(world: &World, check: &str) -> Vec<String> {
    let found = world.api().read("/v2/status/findings").await;
    let found = found["findings"].as_array().unwrap().iter().filter(|one| one["check"] == check);
    found.map(|one| one["problem"].as_str().unwrap().to_owned()).collect()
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
