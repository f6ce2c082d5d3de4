//! Tests of fairness between projects when refreshing secondary zones.

use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::fixtures;
use ordain_store::repo::{refreshes, zones};

use super::fixture::addr;
use super::*;
use crate::actors::worker::api::RefreshZone;

/// Creates `count` secondary zones in a project and requests their refresh.
async fn request_refreshes(fx: &Fixture, project: &str, count: usize, master: usize) {
    let now = fx.clock.now();
    let zone = |number| Zone {
        kind: ZoneKind::Secondary,
        project_id: Some(fixtures::project(project)),
        masters: vec![addr(master)],
        // Without this, the transfer would skip the SOA query.
        transferred_at: Some(now),
        ..fixtures::zone(&format!("zone{number}.{project}.example."))
    };
    let all: Vec<Zone> = (0..count).map(zone).collect();
    let storing = fx.store.transact(|tx| {
        let all = &all;
        Box::pin(async move {
            for zone in all {
                zones::insert(tx, zone, now).await?;
                refreshes::ask(tx, zone.id, false, now).await?;
            }
            Ok(())
        })
    });
    Result::<(), StoreError>::unwrap(storing.await);
    let worker = fx.transport.service_ref::<Worker>();
    for zone in &all {
        let request = RefreshZone { zone: zone.id, from: None };
        worker.call(&Cx::system(TIMEOUT), request).await.unwrap();
    }
}

#[test]
fn unresponsive_masters_do_not_block_other_projects() {
    run_paused(async {
        let fx = Fixture::new().await;
        let mut config = Settings::default().worker;
        config.xfr.max_running = 2;
        let _worker = fx.worker_with(config).await;
        let (silent, healthy) = (fx.server(8), fx.server(9));
        silent.behave(ServerBehaviour::Silent);
        request_refreshes(&fx, "slow", 1100, 8).await;
        let start = Instant::now();
        request_refreshes(&fx, "other", 1, 9).await;
        until(|| healthy.queries() > 0).await;
        assert!(start.elapsed() < Duration::from_secs(5), "{:?}", start.elapsed());
    });
}
