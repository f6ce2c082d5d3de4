//! The DS record is not ready while caches may hold unsigned answers under a TTL that the zone no longer has.

use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use serde_json::{Value, json};

use super::{HOUR, SETTLE, later, status, switch};
use crate::support::changes::delete;
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;

const WWW: &str = "www.example.org.";
const DAY: u32 = 86_400;

fn www(ttl: Option<u32>) -> Value {
    json!({"op": "upsert", "name": WWW, "type": "A", "ttl": ttl, "records": ["192.0.2.1"]})
}

async fn change(world: &World, zone: &str, change: Value) {
    world.api().in_zone(zone).post("/changesets", json!({"changes": [change]})).await.is(202);
}

/// Starts a world with a zone whose only long TTL is that of [`WWW`].
async fn with_long_ttl(spec: Spec) -> Result<(World, String), Failure> {
    let world = World::start(spec).await?;
    let zone = world.api().create_zone("example.org.").await?.id;
    change(&world, &zone, www(Some(DAY))).await;
    world.zone_becomes(&zone, "ACTIVE").await?;
    Ok((world, zone))
}

/// Asserts that the DS record of a zone that is being signed becomes ready in about this many hours.
pub(super) async fn ds_is_ready_after(world: World, zone: &str, hours: u32) -> Result<(), Failure> {
    let waits_for_caches = async || Ok(status(&world, zone).await["next_step"]["waits_for"] == "time");
    world.until("the wait for caches", waits_for_caches).await?;
    let world = later(world, (hours - 1) * HOUR).await?;
    assert_eq!(status(&world, zone).await["ds"], json!([]));
    let world = later(world, 2 * HOUR).await?;
    assert_eq!(status(&world, zone).await["state"], "signed");
    Ok(())
}

#[test]
fn ttl_of_a_changed_or_deleted_recordset_counts() {
    for lowering in [www(Some(60)), www(None), delete(WWW, "A")] {
        run(async {
            let (world, zone) = with_long_ttl(with_fewer_ticks()).await?;
            change(&world, &zone, lowering).await;
            switch(&world, &zone, true).await.is(200);
            ds_is_ready_after(world, &zone, 24).await
        });
    }
}

#[test]
fn earlier_default_ttl_and_negative_ttl_count() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        for ttl in [DAY, 300] {
            world.api().update_zone(&zone, &json!({ "ttl": ttl })).await?;
            world.api().in_zone(&zone).patch("/soa", json!({ "minimum": ttl })).await.is(202);
            world.zone_becomes(&zone, "ACTIVE").await?;
        }
        switch(&world, &zone, true).await.is(200);
        ds_is_ready_after(world, &zone, 24).await
    });
}

#[test]
fn time_since_the_change_is_deducted() {
    for (passed, left) in [(10, 14), (30, 1)] {
        run(async {
            let (world, zone) = with_long_ttl(with_fewer_ticks()).await?;
            world.api().update_zone(&zone, &json!({"ttl": 3000})).await?;
            change(&world, &zone, www(Some(60))).await;
            world.advance(4 * SETTLE).await;
            let world = later(world, passed * HOUR).await?;
            switch(&world, &zone, true).await.is(200);
            ds_is_ready_after(world, &zone, left).await
        });
    }
}

#[test]
fn time_does_not_count_while_a_server_lacks_the_change() {
    run(async {
        let spec =
            with_fewer_ticks().nameservers(2).configured(|config| config.worker.threshold_percentage = 50);
        let (world, zone) = with_long_ttl(spec).await?;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        change(&world, &zone, www(Some(60))).await;
        world.zone_becomes(&zone, "ACTIVE").await?;
        world.advance(4 * SETTLE).await;
        let world = later(world, 30 * HOUR).await?;
        world.nameserver(2).behave(ServerBehaviour::Normal);
        switch(&world, &zone, true).await.is(200);
        ds_is_ready_after(world, &zone, 24).await
    });
}
