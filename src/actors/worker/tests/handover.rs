//! Zones that central has published and claimed together with their change.

use super::*;
use crate::actors::central::api::work::ClaimedZone;
use crate::actors::worker::api::handover::TakeZone;
use crate::domain::zone::Zone;

/// The message for a zone that was just created.
async fn message(fx: &Fixture, zone: &Zone) -> TakeZone {
    let id = zone.pool_id;
    let pool = fx.store.read(|tx| Box::pin(pools::get(tx, id))).await.unwrap().unwrap();
    let zone = ClaimedZone {
        id: zone.id,
        name: zone.name.clone(),
        pool_id: zone.pool_id,
        serial: zone.serial,
        progress: zone.progress,
        hard_delete: false,
        soa: None,
        changes: 0,
        since_last_publish: None,
    };
    TakeZone { zone, pool: (pool.created_at, pool.version) }
}

async fn is_claimed(fx: &Fixture, zone: &Zone) -> bool {
    let (id, now) = (zone.id, fx.clock.now());
    fx.store.read(|tx| Box::pin(claims::holder(tx, id, now))).await.unwrap().is_some()
}

#[test]
fn zone_is_propagated_without_a_request_once_its_pool_is_known() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        for (count, name, asks) in [(1, "first.example.", true), (2, "second.example.", false)] {
            let zone = fx.create(name).await;
            let is_idle = worker.service.handle(&Cx::system(TIMEOUT), message(&fx, &zone).await).await;
            assert!(is_idle.unwrap());
            timeout(TIMEOUT, fx.central.answered::<ReportZone>(count)).await.unwrap();
            assert_eq!(fx.server(0).serial(&zone.name), Some(zone.serial));
            // This test claims nothing, so a claim shows that the worker has asked.
            assert_eq!(is_claimed(&fx, &zone).await, asks, "{name}");
        }
    });
}

#[test]
fn late_message_does_not_bring_a_deleted_zone_back() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        let zone = fx.create("example.org.").await;
        let late = message(&fx, &zone).await;
        fx.delete(&zone).await;
        fx.nudge(&zone).await;
        assert_eq!(fx.report(&zone).await, (2, Outcome::Propagated));
        tokio::time::sleep(Duration::from_millis(500)).await;

        worker.service.handle(&Cx::system(TIMEOUT), late).await.unwrap();
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert!(!fx.server(0).has_zone(&zone.name));
        assert_eq!(fx.reports.lock().len(), 1);
    });
}

#[test]
fn busy_worker_says_so_and_still_propagates() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        fx.server(1).behave(ServerBehaviour::Silent);
        let mut replies = Vec::new();
        for name in ["a.example.", "b.example.", "c.example."] {
            let zone = fx.create(name).await;
            replies
                .push(worker.service.handle(&Cx::system(TIMEOUT), message(&fx, &zone).await).await.unwrap());
        }
        assert_eq!(replies, [true, true, false]);
        fx.server(1).behave(ServerBehaviour::Normal);
        timeout(TIMEOUT, fx.central.answered::<ReportZone>(3)).await.unwrap();
    });
}
