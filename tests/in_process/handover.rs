//! A lone change is published in its own transaction, for the worker that asked central last.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::work::{PublishZones, Selection};
use ordain::actors::worker::api::PublishZone;
use ordain::domain::ids::{InstanceId, ZoneId};
use ordain::domain::zone::status::Outcome;
use ordain::store::repo::{claims, zones};
use ordain::testing::{Failure, Spec, World, run};
use ordain::transport::Cx;
use serde_json::json;
use tokio::time::timeout;

use crate::support::client::Client as _;

const SECOND: Duration = Duration::from_secs(1);

/// Returns an ACTIVE zone. No worker publishes, and the last that asked central is gone.
async fn quiet_zone(is_signed: bool) -> Result<(World, ZoneId), Failure> {
    let world = World::start(Spec::held()).await?;
    let zone =
        world.api().post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"})).await.id();
    if is_signed {
        world.api().put(&format!("/v2/zones/{zone}/dnssec"), json!({"enabled": true})).await.is(200);
    }
    let request = PublishZones {
        worker: InstanceId::random(),
        selection: Selection::One(zone.parse()?),
        batch_window: Duration::ZERO,
        claim_for: 60 * SECOND,
        cached_pools: Vec::new(),
    };
    // Signing runs on other threads, which a paused clock does not wait for.
    while !is_published(&world, zone.parse()?).await? {
        world.service::<Central>().call(&Cx::system(SECOND), request.clone()).await?;
    }
    world.service::<Central>().call(&Cx::system(SECOND), request).await?;
    world.report(&zone, Outcome::Propagated, Vec::new()).await?;
    Ok((world, zone.parse()?))
}

async fn is_published(world: &World, id: ZoneId) -> Result<bool, Failure> {
    let zone = world.store().read(|tx| Box::pin(zones::get_any(tx, id))).await?;
    Ok(!zone.ok_or("no zone")?.progress.is_unpublished())
}

async fn change(world: &World, zone: ZoneId, host: &str) {
    let set = json!({"name": format!("{host}.example.org."), "type": "A", "records": ["192.0.2.1"]});
    world.api().post(&format!("/v2/zones/{zone}/recordsets"), set).await.is(202);
}

#[test]
fn change_is_published_at_once_and_passed_on_if_its_worker_is_gone() {
    run(async {
        let (world, zone) = quiet_zone(false).await?;
        change(&world, zone, "first").await;
        assert!(is_published(&world, zone).await?);
        // The first wake-up was for the zone's creation.
        timeout(2 * SECOND, world.held_worker()?.answered::<PublishZone>(2)).await?;
        let now = world.clock().now();
        assert_eq!(world.store().read(|tx| Box::pin(claims::holder(tx, zone, now))).await?, None);

        world.report(&zone.to_string(), Outcome::Propagated, Vec::new()).await?;
        change(&world, zone, "second").await;
        assert!(!is_published(&world, zone).await?, "the worker that is gone gets no more zones");
        Ok(())
    });
}

#[test]
fn signed_zone_is_left_to_the_signer() {
    run(async {
        let (world, zone) = quiet_zone(true).await?;
        change(&world, zone, "first").await;
        assert!(!is_published(&world, zone).await?);
        Ok(())
    });
}
