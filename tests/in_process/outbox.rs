//! The outbox of notifications, while no broker takes them.

use std::collections::BTreeMap;
use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::outbox::EmitExists;
use ordain::testing::{Spec, World, run};
use ordain::transport::Cx;
use ordain_config::{BrokerUrl, NotificationDriver, TaskName};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_store::repo::outbox;
use ordain_store::{Store, StoreError};
use serde_json::Value;

async fn waiting(store: &Store) -> usize {
    let found: Result<_, StoreError> = store.read(|tx| Box::pin(outbox::first(tx, "info", 1000))).await;
    found.unwrap().len()
}

#[test]
fn notifications_are_off_by_default() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        assert_eq!(waiting(world.store()).await, 0);
        Ok(())
    });
}

#[test]
fn outbox_limits_do_not_block_changes() {
    run(async {
        let spec = Spec::all_in_one().configured(|config| {
            config.producer.enabled_tasks.retain(|task| *task != TaskName::PeriodicExists);
            config.notifications.driver = NotificationDriver::MessagingV2;
            // Nothing listens on this port.
            config.notifications.urls = vec![BrokerUrl::parse("amqp://127.0.0.1:1/%2f").unwrap()];
            config.notifications.outbox_length = 5;
            config.notifications.outbox_age = Duration::from_secs(600);
        });
        let world = World::start(spec).await?;
        for n in 0..10 {
            let zone = world.api().create_zone(&format!("z{n}.example.")).await?;
            world.zone_becomes(&zone.id, "ACTIVE").await?;
        }
        assert_eq!(waiting(world.store()).await, 6, "two per zone until the limit of five is reached");
        world.until("old notifications to expire", async || Ok(waiting(world.store()).await == 0)).await?;
        Ok(())
    });
}

#[test]
fn exists_event_is_emitted_once_per_period_across_failover() {
    run(async {
        let spec = Spec::all_in_one().configured(|config| {
            config.producer.enabled_tasks.retain(|task| *task != TaskName::PeriodicExists);
            config.notifications.driver = NotificationDriver::MessagingV2;
            // Nothing listens on this port.
            config.notifications.urls = vec![BrokerUrl::parse("amqp://127.0.0.1:1/%2f").unwrap()];
        });
        let world = World::start(spec).await?;
        for n in 0..8 {
            world.api().create_zone(&format!("z{n}.example.")).await?;
        }
        let before = waiting(world.store()).await;
        let central = world.service::<Central>();
        let (cx, first, last) = (Cx::system(Duration::from_secs(30)), Shard::FIRST, Shard::LAST);
        // Long after the zones were created. Periods that ended before their creation emit nothing.
        let then = 4_000_000_000;
        let tell = async |token: u64, end: i64, after| {
            let (leases, end) = (vec![ShardLease { first, last, token }], then + end);
            let message = EmitExists { leases, after, period: (end - 3600, end), limit: 3 };
            central.call(&cx, message).await
        };
        assert!(tell(4, -then + 7200, None).await.unwrap().is_some());
        assert_eq!(waiting(world.store()).await, before);
        // The first producer dies after one batch. The second restarts the period, and a third takes over before it
        // finishes.
        let after = tell(5, 7200, None).await.unwrap();
        assert!(after.is_some());
        let after = tell(6, 7200, None).await.unwrap();
        tell(6, 7200, after).await.unwrap();
        assert!(tell(5, 7200, after).await.is_err(), "a stale token must be rejected");
        for end in [7200, 7200, 10_800, 7200] {
            let mut after = None;
            loop {
                after = tell(7, end, after).await.unwrap();
                if after.is_none() {
                    break;
                }
            }
        }
        let found: Result<_, StoreError> =
            world.store().read(|tx| Box::pin(outbox::first(tx, "info", 1000))).await;
        let told: Vec<Value> =
            found.unwrap()[before..].iter().map(|one| serde_json::from_str(&one.body).unwrap()).collect();
        let mut times = BTreeMap::new();
        for message in &told {
            let payload = &message["payload"];
            let (name, end) = (&payload["name"], &payload["audit_period_ending"]);
            *times.entry(format!("{} {name} {end}", message["event_type"])).or_insert(0) += 1;
        }
        assert_eq!((times.len(), told.len()), (8 * 2 * 2, 8 * 2 * 2), "{times:#?}");
        Ok(())
    });
}
