//! `World::advance` suspends idle polls, which must not delay the work that they find.

use std::time::Duration;

use ordain::testing::{ServerBehaviour, Spec, Status, World, run};
use serde_json::json;
use tokio::time::sleep;

use crate::support::client::Client as _;

#[test]
fn secondary_zone_is_refreshed_on_time_during_an_advance() {
    check_refreshes(Spec::all_in_one());
}

#[test]
fn cluster_refreshes_on_time_too() {
    check_refreshes(Spec::cluster());
}

fn check_refreshes(spec: Spec) {
    run(async {
        let world = World::start(spec).await?;
        let master = world.master("192.0.2.10")?;
        let text =
            "$TTL 300\n@ SOA ns.example.net. admin.example.org. 1 60 10 9000 60\n@ NS ns.example.net.\n";
        master.serve("example.org.", text)?;
        let zone = json!({"name": "example.org.", "type": "SECONDARY", "masters": ["192.0.2.10"]});
        let id = world.api().post("/v2/zones", &zone).await.is(202).id();
        world.zone_reaches(&id, Status::Active).await?;

        let before = master.asked();
        let start = world.clock().now();
        world.advance(Duration::from_secs(330)).await;
        assert_eq!(world.clock().now().since(start), Duration::from_secs(330));
        let refreshes = master.asked() - before;
        assert!((4..=7).contains(&refreshes), "{refreshes} refreshes at an interval of a minute");
        Ok(())
    });
}

#[test]
fn zone_recovers_in_the_middle_of_an_advance() {
    run(async {
        let keys = "worker.propagation_timeout = \"10s\"\nproducer.recovery.retry_max = \"30s\"";
        let world = World::start(Spec::all_in_one().with_toml(keys)?.nameservers(1)).await?;
        world.nameserver(1).behave(ServerBehaviour::Silent);
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_reaches(&zone.id, Status::Error).await?;
        let meanwhile = async {
            sleep(Duration::from_secs(20)).await;
            world.nameserver(1).behave(ServerBehaviour::Normal);
            sleep(Duration::from_secs(120)).await;
            world.api().zone(&zone.id).await
        };
        let ((), seen) = tokio::join!(world.advance(Duration::from_secs(200)), meanwhile);
        assert!(seen?.is(Status::Active));
        Ok(())
    });
}
