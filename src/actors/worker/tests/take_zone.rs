//! Zones that a central of release 0.4.0 has published and claimed together with their change.

use super::fixture::Mounted;
use super::*;
use crate::actors::central::api::work::ClaimedZone;
use crate::actors::worker::api::take_zone::TakeZone;
use crate::domain::zone::Zone;

/// Claims a zone that was just created for the worker, and returns the message that tells it so.
async fn claim(fx: &Fixture, worker: &Mounted, zone: &Zone) -> TakeZone {
    let (ids, instance, now) = (&[zone.id], worker.service.core.instance, fx.clock.now());
    fx.store.transact(|tx| Box::pin(claims::hold(tx, ids, instance, now, now.plus(TIMEOUT)))).await.unwrap();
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
    TakeZone { zone, pool: (fx.pool.created_at, fx.pool.version) }
}

#[test]
fn claimed_zone_is_propagated_and_further_ones_are_declined() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        let zone = fx.create("example.org.").await;
        let (message, started) = (claim(&fx, &worker, &zone).await, Instant::now());
        assert!(!worker.service.handle(&Cx::system(TIMEOUT), message).await.unwrap());
        assert_eq!(fx.reported(&zone, 1).await, (1, Outcome::Propagated));
        assert_eq!(fx.server(0).serial(&zone.name), Some(zone.serial));
        assert!(started.elapsed() < Duration::from_secs(5), "the worker does not wait for its own claim");
    });
}

#[test]
fn late_message_does_not_bring_a_deleted_zone_back() {
    run_paused(async {
        let fx = Fixture::new().await;
        let worker = fx.worker().await;
        let zone = fx.create("example.org.").await;
        let late = claim(&fx, &worker, &zone).await;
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
